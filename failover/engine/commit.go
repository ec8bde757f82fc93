package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/failover"
)

// batch is the command that a few steps amount to.
type batch struct {
	p        *planner
	next     plan
	names    []string          // in order of their first change
	writes   map[string][]byte // by record; nil: deleted
	persists []failover.Action
	touched  map[string]bool // groups and resources whose configuration must not have changed
	size     int             // octets of writes, roughly
	steps    []traced
	now      time.Duration // cluster time
	wall     time.Time
	worth    bool // to be committed at all
	chained  bool // has actions that follow others
	strays   bool // has records that only planners of clusdb.RideThroughVersion understand
}

// Sizes of commands, in octets; the database takes clusdb.MaxCommandBytes. A step is one command. Package failover bounds how much one
// changes, but the death of a node with very many resources can still be large: from full on, decisions of the past are left out.
const (
	roomy = 1 << 20
	full  = 2 << 20
	past  = 3 // decisions that a group keeps then
)

// step deals with inputs, as one command.
func (p *planner) step(ctx context.Context, inputs []input) error {
	now, term, ok := p.e.db.ClusterNow()
	if !ok || term != p.term {
		return clusdb.ErrNotLeader
	}
	b := newBatch(p, now)
	p.e.trace.begin(p.state)
	for i, in := range inputs {
		if i > 0 && b.size > roomy { // the rest is for the next command
			rest := slices.DeleteFunc(slices.Clone(inputs[i:]), func(in input) bool { return in.name == "" })
			p.inputs, p.nodesStale = append(rest, p.inputs...), true // the others are found again
			break
		}
		if err := b.deal(ctx, in); err != nil {
			return err
		}
	}
	if b.worth { // else the state has taken them all the same
		err := b.commit(ctx)
		if errors.Is(err, clusdb.ErrTooLarge) && (len(inputs) == 1 || p.oneAtATime) {
			err = b.tooLarge(ctx, err, inputs[len(inputs)-1])
		}
		if err != nil {
			return err
		}
		p.plan, p.echo = b.next, b.next.Version
	}
	p.e.trace.add(b.steps)
	return nil
}

func newBatch(p *planner, now time.Duration) *batch {
	b := &batch{p: p, next: p.plan, writes: map[string][]byte{}, touched: map[string]bool{}, now: now, wall: p.e.wall()}
	b.next.Version++
	b.next.Seen = map[uint32]seen{}
	maps.Copy(b.next.Seen, p.plan.Seen)
	return b
}

// deal has an input decided on, unless it was already, and notes what follows from it.
func (b *batch) deal(ctx context.Context, in input) error {
	if in.name != "" {
		b.set(in.name, nil)
		b.worth = true
	}
	e := in.event
	if in.num > 0 && b.repeated(e, in.num) {
		return nil
	}
	if in.from != 0 {
		b.worth = true // the node waits for a plan that has seen it
		for id, s := range in.states {
			if err := b.json(statusRecord(id), s); err != nil {
				return err
			}
		}
	}
	e.At, e.Local = b.now, b.wall.Hour()*60+b.wall.Minute()
	actions, err := b.p.decide(e)
	if err != nil {
		return errors.Join(err, b.p.reject(ctx, in))
	}
	b.steps = append(b.steps, traced{Event: e, Actions: actions})
	return b.take(e, actions)
}

// errDecide is a mistake in package failover.
var errDecide = errors.New("a decision failed")

// decide is Step. A panic there would otherwise end the leader, and then the next one.
func (p *planner) decide(e failover.Event) (actions []failover.Action, err error) {
	defer func() {
		if r := recover(); r != nil {
			e.Config = nil // it is long, and in the database
			err = fmt.Errorf("%w: %s: %v\n%s", errDecide, describe(e), r, debug.Stack())
		}
	}()
	if err = p.e.at(onStep); err != nil {
		return nil, err
	}
	return failover.Step(p.state, e), nil
}

// codeInternal is ERROR_INTERNAL_ERROR.
const codeInternal = 1359

// reject removes a record that cannot be dealt with, so that the others are. The state is of no use any more.
func (p *planner) reject(ctx context.Context, in input) error {
	p.e.hearsay.forget(in.from)
	if in.name == "" {
		return nil
	}
	return p.e.db.Commit(ctx, clusdb.Who{Call: planCall}, func(tx *clusdb.Tx) error {
		err := errors.Join(tx.RequireTerm(p.term), tx.SetVolatile(in.name, nil))
		if err == nil && in.event.Request != nil {
			err = put(tx, repliesAt+in.event.Request.ID, reply{Code: codeInternal})
		}
		return err
	})
}

// tooLarge deals with an input whose plan no command takes. A request that has a buffer is refused. With others it is the buffers of earlier ones that go:
// that of a request which was accepted, and had to wait, is given to each member of the group later, and nothing else in a plan is without bounds.
func (b *batch) tooLarge(ctx context.Context, err error, in input) error {
	most := slices.MaxFunc(b.names, func(a, c string) int { return cmp.Compare(len(b.writes[a]), len(b.writes[c])) })
	err = fmt.Errorf("%w: %d octets, %d of them in the record %s", err, b.size, len(b.writes[most]), most)
	if r := in.event.Request; r == nil || r.Input == nil {
		if lighter, failed := b.lighten(ctx); lighter || failed != nil {
			b.p.e.log.Error().Err(err).Msg("what clients have sent along for resources is left out")
			return errors.Join(err, failed)
		}
	}
	return errors.Join(err, b.p.reject(ctx, in))
}

// lighten removes the buffers of requests from the committed records of what the batch has touched, and says whether there were any.
func (b *batch) lighten(ctx context.Context) (bool, error) {
	lighter := false
	err := b.p.e.db.Commit(ctx, clusdb.Who{Call: planCall}, func(tx *clusdb.Tx) error {
		changed := map[string]any{}
		for id := range b.touched {
			g, badGroup := peek[failover.GroupLive](tx, groupRecord(id))
			r, badResource := peek[failover.ResourceLive](tx, resourceRecord(id))
			if bad := errors.Join(badGroup, badResource); bad != nil {
				return bad
			}
			if g != nil && g.Queued != nil && g.Queued.Input != nil {
				g.Queued.Input, changed[groupRecord(id)] = nil, g
			}
			if g != nil && g.Move != nil && g.Move.Input != nil {
				g.Move.Input, changed[groupRecord(id)] = nil, g
			}
			if r != nil && r.Input != nil {
				r.Input, changed[resourceRecord(id)] = nil, r
			}
		}
		lighter = len(changed) > 0
		errs := []error{tx.RequireTerm(b.p.term)}
		for name, v := range changed {
			errs = append(errs, put(tx, name, v))
		}
		return errors.Join(errs...)
	})
	return lighter, err
}

// repeated says whether a report was stepped already, and notes that it is now.
func (b *batch) repeated(e failover.Event, number uint64) bool {
	s := b.next.Seen[e.Node]
	if e.Incarnation < s.Incarnation || e.Incarnation == s.Incarnation && number <= s.Number {
		return true
	}
	b.next.Seen[e.Node] = seen{e.Incarnation, number}
	return false
}

func (b *batch) set(name string, data []byte) {
	if _, ok := b.writes[name]; !ok {
		b.names = append(b.names, name)
	}
	b.size += len(data) - len(b.writes[name])
	b.writes[name] = data
}

func (b *batch) json(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("volatile record %s: %w", name, err)
	}
	b.set(name, data)
	return nil
}

// take notes what a step has changed and wants.
func (b *batch) take(e failover.Event, actions []failover.Action) error {
	p := b.p
	c := p.state.Changed
	b.worth = b.worth || len(actions) > 0 || c.Cluster
	errs := []error{
		records(b, groupsAt, c.Groups, p.state.Live.Groups),
		records(b, resourcesAt, c.Resources, p.state.Live.Resources),
	}
	if c.Cluster {
		errs = append(errs, b.halt())
	}
	for id := range c.Resources {
		l := p.state.Live.Resources[id]
		if l == nil || l.Op == nil {
			b.forget(id)
		}
		b.strays = b.strays || l != nil && p.state.Config.Cluster.Strays && (len(l.Strays) > 0 || l.StopWait != 0)
	}
	for id := range c.Nodes {
		if l := p.state.Live.Nodes[id]; l != nil {
			errs = append(errs, b.json(nodeRecord(id), l))
		} else {
			b.set(nodeRecord(id), nil)
		}
		b.worth = true
	}
	if e.Kind == failover.EventNodeDown {
		for name := range p.spares[e.Incarnation] {
			b.set(name, nil)
		}
		delete(p.spares, e.Incarnation)
		b.set(fenceRecord(failover.Place{Node: e.Node, Incarnation: e.Incarnation}), nil)
	}
	for _, a := range actions {
		errs = append(errs, b.action(a))
	}
	return errors.Join(errs...)
}

// forgetPast makes the records of groups and resources small. No decision depends on what it drops.
func (b *batch) forgetPast() error {
	for id, r := range b.p.state.Live.Resources {
		if b.writes[resourceRecord(id)] == nil || r.Why == nil {
			continue
		}
		r.Why = nil
		if err := b.json(resourceRecord(id), r); err != nil {
			return err
		}
	}
	for id, g := range b.p.state.Live.Groups {
		if !b.touched[id] || len(g.Why) <= past {
			continue
		}
		g.Why = g.Why[:past:past]
		if err := b.json(groupRecord(id), g); err != nil {
			return err
		}
	}
	return nil
}

func records[V any](b *batch, at string, changed map[string]bool, live map[string]*V) error {
	for id := range changed {
		b.worth = true
		b.touched[id] = true
		l := live[id]
		if l == nil {
			b.set(at+id, nil)
			continue
		}
		if err := b.json(at+id, l); err != nil {
			return err
		}
	}
	return nil
}

// forget deletes the record of an action that is over.
func (b *batch) forget(resource string) {
	if b.p.orders[resource] {
		b.set(actionRecord(resource), nil)
		delete(b.p.orders, resource)
	}
}

// action notes one action.
func (b *batch) action(a failover.Action) error {
	switch a.Kind {
	case failover.ActionOnline, failover.ActionOffline, failover.ActionTerminate:
		b.p.orders[a.Resource] = true
		b.chained = b.chained || a.After != nil
		return b.json(actionRecord(a.Resource), a)
	case failover.ActionClose:
		b.forget(a.Resource)
		b.set(statusRecord(a.Resource), nil)
	case failover.ActionFence:
		return errors.Join(b.json(fenceRecord(a.Place), a), b.history(a))
	case failover.ActionPersist:
		b.persists = append(b.persists, a)
	case failover.ActionReply:
		if b.listens(incarnationOf(a.Request, "")) {
			return b.json(repliesAt+a.Request, reply{Code: a.Code})
		}
	case failover.ActionMoved, failover.ActionNote:
		return b.history(a)
	}
	return nil
}

// listens says whether an incarnation is there to read its reply.
func (b *batch) listens(inc uint64) bool {
	for _, n := range b.p.state.Live.Nodes {
		if n.Up && n.Incarnation == inc {
			return true
		}
	}
	return false
}

func (b *batch) history(a failover.Action) error {
	name := historyRecord(b.next.History)
	b.next.History++
	return b.json(name, Entry{Time: b.wall, At: b.now, Action: a})
}

// commit makes a command of it.
func (b *batch) commit(ctx context.Context) error {
	p := b.p
	if b.size > full {
		if err := b.forgetPast(); err != nil {
			return err
		}
	}
	b.next.Now, b.next.Cluster = p.state.Now, p.state.Live.Cluster
	if err := b.json(planRecord, b.next); err != nil {
		return err
	}
	if err := p.e.at(beforeCommit); err != nil {
		return err
	}
	if err := p.e.db.Commit(ctx, clusdb.Who{Call: planCall}, b.write); err != nil {
		return err
	}
	return p.e.at(afterCommit)
}

// write is the transaction of the command. It fails when something that the plan builds on has changed.
func (b *batch) write(tx *clusdb.Tx) error {
	p := b.p
	if err := tx.RequireTerm(p.term); err != nil {
		return err
	}
	was, err := view[plan](tx, planRecord)
	if err != nil {
		return err
	}
	if was != nil && was.Version != p.plan.Version || was == nil && p.plan.Version != 0 {
		return fmt.Errorf("%w: plan version", errAnew)
	}
	if err := b.current(tx); err != nil {
		return err
	}
	for _, a := range b.persists {
		if err := b.persist(tx, a); err != nil {
			return err
		}
	}
	if b.chained {
		tx.Requires(clusdb.ChainsVersion)
	}
	if b.strays {
		tx.Requires(clusdb.RideThroughVersion)
	}
	for _, name := range b.names {
		if err := tx.SetVolatile(name, b.writes[name]); err != nil {
			return err
		}
	}
	return tx.AdvanceClusterTime(b.now)
}

// current checks that the registry has of the touched objects what the plan was made with, and lets a later change conflict.
func (b *batch) current(tx *clusdb.Tx) error {
	for id := range b.touched {
		key, ok := b.p.keys[id]
		if !ok {
			continue // deleted: nothing will start it
		}
		info, err := tx.Key(key)
		if errors.Is(err, clusdb.ErrKeyDeleted) {
			return fmt.Errorf("%w: %s was deleted", errAnew, id)
		}
		if err != nil {
			return err
		}
		if info.Changed == b.p.known[key] {
			continue
		}
		same, err := b.p.same(tx, info)
		if err != nil {
			return err
		}
		if !same {
			return fmt.Errorf("%w: %s was changed", errAnew, id)
		}
	}
	return nil
}

// same says whether a changed object is to failover what it was. A script that writes descriptions must not hold up the plan for a lost node.
func (p *planner) same(tx *clusdb.Tx, now clusdb.KeyInfo) (bool, error) {
	was := p.loader.seen[now.ID]
	if was == nil || was.changed != p.known[now.ID] { // a plan has written to it since it was read
		return false, nil
	}
	class := clusdb.ClassGroup
	if was.resource != nil {
		class = clusdb.ClassResource
	}
	is, err := p.loader.object(tx, class, clusdb.SubKey{ID: now.ID, Name: now.Name, Changed: now.Changed})
	if err != nil {
		return false, err
	}
	is.changed = was.changed
	return reflect.DeepEqual(is, was), nil
}

// persist writes a value of the registry.
func (b *batch) persist(tx *clusdb.Tx, a failover.Action) error {
	var path string
	switch {
	case a.Resource != "":
		path = clusdb.KeyResources + `\` + a.Resource
	case a.Group != "":
		path = clusdb.KeyGroups + `\` + a.Group
	default:
		path = clusdb.KeyNodes + `\` + strconv.FormatUint(uint64(a.Node), 10)
	}
	key, err := tx.OpenKey(clusdb.Root, path)
	if errors.Is(err, clusdb.ErrNotFound) {
		return fmt.Errorf("%w: %s was deleted", errAnew, path)
	}
	if err != nil {
		return err
	}
	return tx.SetDWord(key, a.Name, a.Value)
}
