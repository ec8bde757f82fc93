package clusdb

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// call is a proposed command whose caller waits for the outcome.
type call struct {
	id         registry.RequestID
	data       []byte
	forwarded  bool // from another node; no local caller waits
	useReserve bool // may use the space reserve; the caller does not wait for other nodes
	result     chan answer
	outcome    registry.Outcome // set while the call is in calls.done

	// Owned by the raft goroutine.
	sent bool   // may already be in a log
	term uint64 // term in which this node appended it as leader, or 0
	age  int    // ticks since it was submitted
}

type answer struct {
	registry.Outcome
	err error
}

// calls holds the calls in progress by request number. A process never uses a number twice.
type calls struct {
	mu     sync.Mutex // protects the following
	open   map[uint64]*call
	next   uint64 // next request number
	floor  uint64 // no open call has a lower number
	closed bool
	done   []*call // applied, and waiting for the stable index
}

func (cs *calls) init() { cs.open, cs.next, cs.floor = make(map[uint64]*call), 1, 1 }

// nextNumber is the number of the next command.
func (cs *calls) nextNumber() uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.next
}

// resume continues the numbering of a previous process at next.
func (cs *calls) resume(next uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.next, cs.floor = next, next
}

// start numbers a command and registers its call.
func (cs *calls) start(c *pb.Command) (*call, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return nil, ErrClosed
	}
	c.Number = cs.next
	cs.next++
	c.Floor = cs.floor
	data, err := proto.Marshal(c)
	if err != nil {
		return nil, err
	}
	k := &call{id: registry.RequestID{Incarnation: c.Incarnation, Number: c.Number}, data: data, result: make(chan answer, 1)}
	cs.open[c.Number] = k
	return k, nil
}

// finish answers the call of an outcome, if it belongs to this process.
func (cs *calls) finish(o registry.Outcome, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if k := cs.find(o); k != nil {
		cs.close(k, answer{o, err})
	}
}

// find returns the open call of an outcome, or nil.
func (cs *calls) find(o registry.Outcome) *call {
	if k := cs.open[o.ID.Number]; k != nil && k.id == o.ID {
		return k
	}
	return nil
}

func (cs *calls) close(k *call, a answer) {
	cs.forget(k)
	k.result <- a
}

func (cs *calls) forget(k *call) {
	delete(cs.open, k.id.Number)
	for cs.floor < cs.next && cs.open[cs.floor] == nil {
		cs.floor++
	}
}

// applied delivers outcomes. A successful call whose caller waits for the stable index is held
// until complete, so that the caller is woken only once.
func (cs *calls) applied(outcomes []registry.Outcome, stable *progress) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	upTo := stable.load() // read under the lock, so that no call misses complete
	for _, o := range outcomes {
		switch k := cs.find(o); {
		case k == nil:
		case k.useReserve || o.Result.Code != pb.Code_CODE_OK || o.Index <= upTo:
			cs.close(k, answer{Outcome: o})
		default:
			k.outcome = o
			cs.forget(k)
			cs.done = append(cs.done, k)
		}
	}
}

// complete answers the held calls whose index is at most upTo.
func (cs *calls) complete(upTo uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.done = slices.DeleteFunc(cs.done, func(k *call) bool {
		if k.outcome.Index > upTo {
			return false
		}
		k.result <- answer{Outcome: k.outcome}
		return true
	})
}

// failIncarnation fails the open calls of a revoked incarnation. They had no effect, unless a
// snapshot skipped their entries.
func (cs *calls) failIncarnation(incarnation uint64, err error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.open {
		if k.id.Incarnation == incarnation {
			cs.close(k, answer{err: err})
		}
	}
}

// resolveFromSnapshot answers calls from the sessions in a snapshot, which may have skipped their
// entries.
func (cs *calls) resolveFromSnapshot(sessions map[uint64]*registry.Session) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, k := range cs.open {
		s := sessions[k.id.Incarnation]
		if s == nil {
			cs.close(k, answer{err: ErrOutcomeUnknown})
			continue
		}
		if d := s.Outcomes[k.id.Number]; d != nil {
			cs.close(k, answer{Outcome: registry.Outcome{ID: k.id, Index: d.Index, Result: d.Result}})
		}
	}
}

// waiting reports whether any call is unanswered.
func (cs *calls) waiting() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.open)+len(cs.done) > 0
}

// stale ages the calls by one tick and returns those to submit again. With now it returns all that
// this node has not appended in the current term.
func (cs *calls) stale(leading bool, term uint64, now bool) []*call {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	var again []*call
	for _, k := range cs.open {
		if !k.sent {
			continue // the caller can still cancel it without effect
		}
		if leading && k.term == term {
			continue // in our log
		}
		if k.age++; now || k.age >= electionTicks || leading && k.term != 0 {
			again = append(again, k)
		}
	}
	return again
}

// abort answers all calls: their outcome is unknown.
func (cs *calls) abort() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.closed = true
	for _, k := range cs.done {
		k.result <- answer{Outcome: k.outcome} // the caller's wait for the stable index then fails
	}
	cs.done = nil
	for id, k := range cs.open {
		delete(cs.open, id)
		k.result <- answer{err: fmt.Errorf("%w: %w", ErrOutcomeUnknown, ErrClosed)}
	}
}

// prepare encodes a command and registers its call. The caller then passes the call to propose.
func (db *DB) prepare(c *pb.Command) (*call, error) {
	known := db.members.Load().Version
	if c.Version = registry.RequiredVersion(c, known); c.Version > known {
		return nil, ErrOldNodes
	}
	k, err := db.calls.start(c)
	if err == nil && len(k.data) > registry.MaxCommandBytes+(64<<10) {
		db.calls.finish(registry.Outcome{ID: k.id}, nil)
		return nil, registry.ErrTooLarge
	}
	return k, err
}

// propose returns a call to the raft goroutine and waits for its outcome.
func (db *DB) propose(ctx context.Context, k *call) (registry.Outcome, error) {
	select {
	case db.node.prop <- k:
	case a := <-k.result: // aborted
		return a.Outcome, a.err
	case <-ctx.Done():
		db.calls.finish(registry.Outcome{ID: k.id}, nil)
		return registry.Outcome{}, ctx.Err()
	}
	select {
	case a := <-k.result:
		return a.Outcome, a.err
	case <-ctx.Done():
		return registry.Outcome{}, fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
	}
}

// onForwarded proposes a command that another node has forwarded. That node reads the outcome from
// the log.
func (db *DB) onForwarded(command []byte) {
	c, err := registry.DecodeCommand(command)
	if err != nil {
		db.log.Warn().Err(err).Msg("dropped a command forwarded by another node")
		return
	}
	select {
	case db.node.prop <- &call{data: command, forwarded: true, useReserve: registry.DecodeWho(c.Who).IsAnonymous()}:
	case <-db.done:
	}
}

// newID returns a key ID that was never used: the ordinal of the incarnation and a counter.
func (db *DB) newID() registry.KeyID {
	return registry.KeyID(db.ordinal.Load()<<40 | db.lastKey.Add(1))
}
