package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/control"
	"clusd/resmon"
)

// request commits a request and waits for its reply.
func (e *Engine) request(ctx context.Context, who registry.Who, r failover.Request) (p reply, err error) {
	r.Who = who.User
	if r.Kind == failover.RequestLeaveNode && r.Node == e.node && e.recorder != nil {
		e.recorder.node.leaving.Store(true) // even if the request finds no quorum
	}
	data, err := e.exchange(ctx, who, repliesAt, 0, func(tx *registry.Tx, id string) error {
		r.ID = id
		return errors.Join(asked(tx, &r), put(tx, requestsAt+id, r))
	})
	if err != nil {
		return p, err
	}
	err = decode(repliesAt, data, &p)
	return p, err
}

// asked records the request in the history of the objects that it concerns.
func asked(tx *registry.Tx, r *failover.Request) error {
	paths := []string{schema.KeyNodes + `\` + strconv.FormatUint(uint64(r.Node), 10)}
	if r.Object != "" {
		paths = append([]string{schema.KeyGroups + `\` + r.Object, schema.KeyResources + `\` + r.Object}, paths...)
	}
	found := false
	for _, path := range paths {
		key, err := tx.OpenKey(registry.Root, path)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err = errors.Join(err, tx.Asked(key)); err != nil {
			return err
		}
		found = true
	}
	if !found {
		return tx.Asked(registry.Root)
	}
	return nil
}

// exchange commits write with a new id, and waits for the answer record with that id under the
// prefix at. It returns once the answer is visible on every node. from is the answering
// incarnation, or 0 for the planner. If that or the local incarnation ends, the error is
// clusdb.ErrOutcomeUnknown.
func (e *Engine) exchange(
	ctx context.Context, who registry.Who, at string, from uint64, write func(tx *registry.Tx, id string) error,
) ([]byte, error) {
	inc, _ := e.db.RunLease()
	id := numbered("", inc, e.numbers.Add(1))
	got := e.waiting.expect(at+id, from)
	spent := e.waiting.takeSpent()
	err := e.db.Commit(ctx, who, func(tx *registry.Tx) error {
		for _, name := range spent {
			if err := tx.SetVolatile(name, nil); err != nil {
				return err
			}
		}
		return write(tx, id)
	})
	if err != nil {
		e.waiting.forget(at + id)
		e.waiting.spend(spent...) // the next exchange deletes them
		return nil, err
	}
	select {
	case a := <-got:
		if a.err != nil {
			return nil, a.err
		}
		return a.data, e.db.Settled(ctx)
	case <-ctx.Done():
		e.waiting.forget(at + id)
		return nil, errors.Join(clusdb.ErrOutcomeUnknown, ctx.Err())
	case <-e.db.Done():
		return nil, errors.Join(clusdb.ErrOutcomeUnknown, clusdb.ErrClosed)
	}
}

// controlCall is a control code on its way to another node.
type controlCall struct {
	Node        uint32 `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	Resource    string `json:"resource,omitempty"`
	Type        string `json:"type,omitempty"`
	Code        uint32 `json:"code"`
	In          []byte `json:"in,omitempty"`
	Sealed      bool   `json:"sealed,omitempty"` // In is encrypted
}

// sealedInput names the encrypted input of a controlCall.
const sealedInput = "control"

// store writes the call as a record. The log of the database keeps that on every node's disk.
func (c controlCall) store(tx *registry.Tx, record string) (err error) {
	if row, _ := control.Find(c.Code); row.Secret {
		if c.In, err = tx.SealSecret(sealedInput, c.In); err != nil {
			return err
		}
		c.Sealed = true
	}
	return put(tx, record, c)
}

// controlAnswer is the result of a controlCall.
type controlAnswer struct {
	Out    []byte `json:"out,omitempty"`
	Status uint32 `json:"status"`
	Error  string `json:"error,omitempty"`
}

// control finds the target node and sends it the control code.
func (e *Engine) control(ctx context.Context, c controlCall) ([]byte, uint32, error) {
	if c.Node == 0 && c.Resource == "" {
		c.Node = e.node
	}
	err := e.db.View(ctx, func(tx *registry.Tx) error {
		if c.Node == 0 {
			r, err := peek[failover.ResourceLive](tx, resourceRecord(c.Resource))
			if err != nil || r == nil {
				return errors.Join(err, ErrNoOwner)
			}
			g, err := peek[failover.GroupLive](tx, groupRecord(r.Group))
			if err != nil || g == nil {
				return errors.Join(err, ErrNoOwner)
			}
			c.Node = g.Owner
		}
		return c.find(tx)
	})
	if err != nil {
		return nil, 0, err
	}
	if c.Node == e.node {
		return e.controlHere(ctx, c)
	}
	record := ""
	data, err := e.exchange(ctx, registry.Who{Call: "control"}, answersAt, c.Incarnation, func(tx *registry.Tx, id string) error {
		record = controlRecord(c.Node, id)
		was := c.Incarnation
		if down := c.find(tx); down != nil || c.Incarnation != was { // it went down before the wait was registered
			return cmp.Or(down, ErrNoOwner)
		}
		return c.store(tx, record)
	})
	if err != nil {
		if record != "" {
			e.waiting.spend(record)
		}
		return nil, 0, err
	}
	var a controlAnswer
	if err = decode(answersAt, data, &a); err == nil && a.Error != "" {
		err = errors.New(a.Error)
	}
	return a.Out, a.Status, err
}

// find sets the incarnation of the target node. It returns ErrNoOwner if the node is not up.
func (c *controlCall) find(tx *registry.Tx) error {
	nodes, err := tx.NodeStates()
	i := slices.IndexFunc(nodes, func(n registry.NodeState) bool { return n.Node == c.Node && n.Up })
	if i < 0 {
		return errors.Join(err, ErrNoOwner)
	}
	c.Incarnation = nodes[i].Incarnation
	return nil
}

func (e *Engine) controlHere(ctx context.Context, c controlCall) ([]byte, uint32, error) {
	r := resmon.ControlRequest{Code: c.Code, In: c.In, Resource: resmon.Resource{Type: c.Type}}
	if c.Sealed {
		err := e.db.Local(func(tx *registry.Tx) (err error) {
			r.In, err = tx.OpenSecret(sealedInput, c.In)
			return err
		})
		if err != nil {
			return nil, 0, err
		}
	}
	if c.Resource != "" {
		err := e.db.Local(func(tx *registry.Tx) (err error) {
			r.Resource, err = loadResource(tx, c.Resource, &nodeInfo{node: e.node})
			return err
		})
		if err != nil {
			return nil, 0, err
		}
	}
	return e.mon.Control(ctx, r)
}

// maxAnswerPause limits the backoff between attempts to commit an answer. A node may be partitioned
// for days.
const maxAnswerPause = time.Second

// answer carries out a control code that another node sent.
func (e *Engine) answer(ctx context.Context, id string, c controlCall) {
	var a controlAnswer
	var err error
	if a.Out, a.Status, err = e.controlHere(ctx, c); err != nil {
		a.Error = err.Error()
	}
	said, pause := "", retryPause
	for inc, _ := e.db.RunLease(); inc == c.Incarnation && ctx.Err() == nil; inc, _ = e.db.RunLease() {
		err = e.db.Commit(ctx, registry.Who{Call: "control"}, func(tx *registry.Tx) error {
			nodes, failed := tx.NodeStates()
			if slices.ContainsFunc(nodes, func(n registry.NodeState) bool { return n.Up && n.Incarnation == incarnationOf(id, "") }) {
				failed = put(tx, answersAt+id, a) // only a live requester would delete the record
			}
			return errors.Join(failed, tx.SetVolatile(controlRecord(e.node, id), nil))
		})
		if err == nil {
			return
		}
		if err.Error() != said {
			said = err.Error()
			e.log.Warn().Err(err).Str("resource", c.Resource).Msg("failed to commit the answer to a control code, retrying")
		}
		if errors.Is(err, registry.ErrTooLarge) {
			a = controlAnswer{Error: "the answer is too large"}
		}
		wait(ctx, pause)
		pause = min(2*pause, maxAnswerPause)
	}
}
