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

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// batch collects the results of several steps into one command.
type batch struct {
	p           *planner
	next        plan
	seen        map[uint32]seen
	names       []string          // in order of their first change
	writes      map[string][]byte // by record name; nil deletes
	persists    []failover.Action
	touched     map[string]bool // groups and resources whose records have changed
	guarded     map[string]bool // those whose configuration must not have changed
	size        int             // approximate size of writes in bytes
	steps       []traced
	now         time.Duration // cluster time
	wall        time.Time
	needsCommit bool // something has changed
	chained     bool // has chained actions
	strays      bool // has records that only planners of registry.RideThroughVersion understand
	large       bool // has records that only planners of registry.LargeClusterVersion understand
	clones      bool // has records of clones
}

// Size limits of a batch, below registry.MaxCommandBytes. Package failover limits the size of a
// step, but a cold start or the loss of a node with very many resources can still be large. Above
// trimHistoryAtBytes, past decisions are dropped from the records. See also overflow.go.
const (
	batchSoftLimitBytes = 1 << 20
	trimHistoryAtBytes  = 2 << 20
	trimmedHistoryLen   = 3 // decisions that a trimmed group keeps
)

// step runs failover.Step for the inputs and commits the results as one command.
func (p *planner) step(ctx context.Context, inputs []input) error {
	now, term, ok := p.e.db.ClusterNow()
	if !ok || term != p.term {
		return registry.ErrNotLeader
	}
	if p.plan.Overflow > 0 { // the state was loaded from records that lack a part of the last plan
		return cmp.Or(p.unpackOverflow(ctx), errReload)
	}
	b := newBatch(p, now)
	p.e.trace.begin(p.state)
	p.changeLog.begin(p.state)
	p.stepObserver.begin(p.state)
	events := make([]*failover.Event, len(inputs))
	for i := range inputs {
		events[i] = &inputs[i].event
	}
	failover.MarkBacklog(events)
	for i, in := range inputs {
		if i > 0 && b.size > batchSoftLimitBytes { // leave the rest to the next command
			rest := slices.DeleteFunc(slices.Clone(inputs[i:]), func(in input) bool { return in.name == "" })
			p.inputs, p.nodesStale = append(rest, p.inputs...), true // inputs without a record are derived again
			break
		}
		if err := b.stepInput(ctx, in); err != nil {
			return err
		}
	}
	if b.needsCommit { // otherwise the inputs changed only the in-memory state
		err := b.commit(ctx)
		if errors.Is(err, registry.ErrTooLarge) && (len(inputs) == 1 || p.oneAtATime) {
			err = b.tooLarge(ctx, err, inputs[len(inputs)-1])
		}
		if err != nil {
			return err
		}
		p.committed(b)
	}
	p.changeLog.flush(p.e.log)
	if p.e.recorder != nil {
		p.e.recorder.put(p.term, p.services.take())
	}
	p.e.trace.add(b.steps)
	return p.unpackOverflow(ctx)
}

// committed makes a batch the latest plan.
func (p *planner) committed(b *batch) {
	if p.e.recorder != nil {
		p.e.recorder.count(b.next.History - p.plan.History)
	}
	p.plan, p.seen, p.echo = b.next, b.seen, b.next.Version
	p.idleObserver.postpone()
}

func newBatch(p *planner, now time.Duration) *batch {
	b := &batch{p: p, next: p.plan, writes: map[string][]byte{}, touched: map[string]bool{}, guarded: map[string]bool{}, now: now, wall: p.e.wall()}
	b.next.Version++
	b.seen = maps.Clone(p.seen)
	return b
}

// stepInput runs failover.Step for an input, unless it is a duplicate, and adds the results to the
// batch.
func (b *batch) stepInput(ctx context.Context, in input) error {
	if in.name != "" {
		b.set(in.name, nil)
		b.needsCommit = true
	}
	e := in.event
	if in.num > 0 && b.repeated(e, in.num) {
		return nil
	}
	if in.from != 0 {
		b.needsCommit = true // the node waits for a plan that acknowledges it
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
	b.p.changeLog.observe(b.p.state, e, actions)
	if b.p.e.recorder == nil {
		return b.take(e, actions)
	}
	b.p.services.observe(stepFacts{state: b.p.state, event: e, actions: actions, wall: b.wall, lastHeard: b.p.e.db.LastHeard})
	return b.takeObserved(e, actions)
}

// errDecide indicates a bug in package failover.
var errDecide = errors.New("failover planning failed")

// decide calls failover.Step and turns a panic into an error. The panic would otherwise crash each
// leader in turn.
func (p *planner) decide(e failover.Event) (actions []failover.Action, err error) {
	defer func() {
		if r := recover(); r != nil {
			e.Config = nil // too long to log, and available in the database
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

// reject deletes an input that cannot be processed, so that it does not block the others. The
// planner must then reload its state.
func (p *planner) reject(ctx context.Context, in input) error {
	p.e.directReports.forget(in.from)
	if in.name == "" {
		return nil
	}
	return p.e.db.Commit(ctx, registry.Who{Call: planCall}, func(tx *registry.Tx) error {
		err := errors.Join(tx.RequireTerm(p.term), tx.SetVolatile(in.name, nil))
		if err == nil && in.event.Request != nil {
			err = put(tx, repliesAt+in.event.Request.ID, reply{Code: codeInternal})
		}
		return err
	})
}

// tooLarge handles an input whose plan exceeds the command size. A request with a buffer is
// refused. For any other input, the buffers of earlier requests are dropped, if there are any. The
// buffer of a delayed request is copied to every member of the group, and is the only unbounded
// part of a plan.
func (b *batch) tooLarge(ctx context.Context, err error, in input) error {
	largest := slices.MaxFunc(b.names, func(a, c string) int { return cmp.Compare(len(b.writes[a]), len(b.writes[c])) })
	err = fmt.Errorf("%w: %d bytes, %d of them in the record %s", err, b.size, len(b.writes[largest]), largest)
	if r := in.event.Request; r == nil || r.Input == nil {
		if dropped, failed := b.dropBuffers(ctx); dropped || failed != nil {
			b.p.e.log.Error().Err(err).Msg("dropped client input buffers because the plan is too large")
			return errors.Join(err, failed)
		}
	}
	return errors.Join(err, b.p.reject(ctx, in))
}

// dropBuffers removes request buffers from the committed records of the objects that the batch
// touches. It reports whether there were any.
func (b *batch) dropBuffers(ctx context.Context) (bool, error) {
	dropped := false
	err := b.p.e.db.Commit(ctx, registry.Who{Call: planCall}, func(tx *registry.Tx) error {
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
		dropped = len(changed) > 0
		errs := []error{tx.RequireTerm(b.p.term)}
		for name, v := range changed {
			errs = append(errs, put(tx, name, v))
		}
		return errors.Join(errs...)
	})
	return dropped, err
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

// take adds the changed records and the actions of a step to the batch.
func (b *batch) take(e failover.Event, actions []failover.Action) error {
	p := b.p
	c := p.state.Changed
	p.weighing.note(p.state, e)
	b.needsCommit = b.needsCommit || len(actions) > 0 || c.Cluster
	errs := []error{
		records(b, groupsAt, c.Groups, p.state.Live.Groups),
		records(b, resourcesAt, c.Resources, p.state.Live.Resources),
		records(b, clonesAt, c.Clones, p.state.Live.Clones),
	}
	for name := range c.Clones {
		b.clones = b.clones || p.state.Live.Clones[name] != nil
	}
	if e.Kind != failover.EventConfig || slices.ContainsFunc(actions, hasEffect) {
		maps.Copy(b.guarded, c.Groups)
		maps.Copy(b.guarded, c.Resources)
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
		b.needsCommit = true
	}
	if e.Kind == failover.EventNodeDown {
		for name := range p.cleanup[e.Incarnation] {
			b.set(name, nil)
		}
		delete(p.cleanup, e.Incarnation)
		b.set(fenceRecord(failover.Place{Node: e.Node, Incarnation: e.Incarnation}), nil)
	}
	for _, a := range actions {
		errs = append(errs, b.action(a))
	}
	return errors.Join(errs...)
}

// hasEffect reports whether an action does more than bookkeeping. A configuration step without such
// an action may be committed although its objects have changed again, as they do while a client
// sets up a new group. The next step corrects its records.
func hasEffect(a failover.Action) bool {
	return a.Kind != failover.ActionMoved && a.Kind != failover.ActionNote && a.Kind != failover.ActionClose
}

// trimHistory drops past decisions from group and resource records to shrink the batch. Step does
// not depend on them.
func (b *batch) trimHistory() error {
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
		if !b.touched[id] || len(g.Why) <= trimmedHistoryLen {
			continue
		}
		g.Why = g.Why[:trimmedHistoryLen:trimmedHistoryLen]
		if err := b.json(groupRecord(id), g); err != nil {
			return err
		}
	}
	return nil
}

func records[V any](b *batch, at string, changed map[string]bool, live map[string]*V) error {
	for id := range changed {
		b.needsCommit = true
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

// forget deletes the record of a finished action.
func (b *batch) forget(resource string) {
	if b.p.orders[resource] {
		b.set(actionRecord(resource), nil)
		delete(b.p.orders, resource)
	}
}

// action adds one action to the batch.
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
			return b.json(repliesAt+a.Request, replyOf(&a))
		}
	case failover.ActionMoved, failover.ActionNote:
		return b.history(a)
	}
	return nil
}

// listens reports whether an incarnation is up, and so can read its reply.
func (b *batch) listens(inc uint64) bool {
	for _, n := range b.p.state.Live.Nodes {
		if n.Up && n.Incarnation == inc {
			return true
		}
	}
	return false
}

func (b *batch) history(a failover.Action) error { return b.addEntry(b.entry(a)) }

func (b *batch) entry(a failover.Action) Entry {
	return newEntry(&b.p.state.Config, b.p.e.db.NodeID(), b.wall, b.now, a)
}

func (b *batch) addEntry(e Entry) error {
	name := historyRecord(b.next.History)
	b.next.History++
	return b.json(name, e)
}

// commit commits the batch as one command.
func (b *batch) commit(ctx context.Context) error {
	p := b.p
	if b.size > trimHistoryAtBytes {
		if err := b.trimHistory(); err != nil {
			return err
		}
	}
	if err := errors.Join(b.storeSeen(), b.packOverflow()); err != nil {
		return err
	}
	b.next.Now, b.next.Cluster = p.state.Now, p.state.Live.Cluster
	if err := b.json(planRecord, b.next); err != nil {
		return err
	}
	if err := p.e.at(beforeCommit); err != nil {
		return err
	}
	if err := p.e.db.Commit(ctx, registry.Who{Call: planCall}, b.write); err != nil {
		return err
	}
	return p.e.at(afterCommit)
}

// requireLatest makes a command fail unless this planner leads and knows the latest plan.
func (p *planner) requireLatest(tx *registry.Tx) error {
	if err := tx.RequireTerm(p.term); err != nil {
		return err
	}
	was, err := view[plan](tx, planRecord)
	if err != nil {
		return err
	}
	if was != nil && was.Version != p.plan.Version || was == nil && p.plan.Version != 0 {
		return fmt.Errorf("%w: plan version", errReload)
	}
	return nil
}

// write is the transaction of the command. It fails if the data that the plan is based on has
// changed.
func (b *batch) write(tx *registry.Tx) error {
	if err := b.p.requireLatest(tx); err != nil {
		return err
	}
	if err := b.current(tx); err != nil {
		return err
	}
	for _, a := range b.persists {
		if err := b.p.persist(tx, a); err != nil {
			return err
		}
	}
	if b.chained {
		tx.Requires(registry.ChainsVersion)
	}
	if b.strays {
		tx.Requires(registry.RideThroughVersion)
	}
	if b.large {
		tx.Requires(registry.LargeClusterVersion)
	}
	if b.clones {
		tx.Requires(registry.AffinityVersion)
	}
	for _, name := range b.names {
		if err := tx.SetVolatile(name, b.writes[name]); err != nil {
			return err
		}
	}
	return tx.AdvanceClusterTime(b.now)
}

// current checks that the configuration of the guarded objects is the one that was planned with.
// Reading their keys makes a later change conflict.
func (b *batch) current(tx *registry.Tx) error {
	for id := range b.guarded {
		key, ok := b.p.loader.keys[id]
		if !ok {
			continue // deleted: nothing will start it
		}
		info, err := tx.Key(key)
		if errors.Is(err, registry.ErrKeyDeleted) {
			return fmt.Errorf("%w: %s was deleted", errReload, id)
		}
		if err != nil {
			return err
		}
		if info.Changed == b.p.loader.known[key] {
			continue
		}
		same, err := b.p.same(tx, info)
		if err != nil {
			return err
		}
		if !same {
			return fmt.Errorf("%w: %s was changed", errReload, id)
		}
	}
	return nil
}

// same reports whether a changed object still has the same failover configuration. A script that
// keeps writing descriptions must not delay the plan for a lost node.
func (p *planner) same(tx *registry.Tx, now registry.KeyInfo) (bool, error) {
	was := p.loader.seen[now.ID]
	if was == nil || was.changed != p.loader.known[now.ID] { // a plan has written to it since it was read
		return false, nil
	}
	class := schema.ClassGroup
	if was.resource != nil {
		class = schema.ClassResource
	}
	is, err := p.loader.object(tx, class, registry.SubKey{ID: now.ID, Name: now.Name, Changed: now.Changed})
	if err != nil {
		return false, err
	}
	is.changed = was.changed
	return reflect.DeepEqual(is, was), nil
}

// persist writes the registry value of an ActionPersist.
func (p *planner) persist(tx *registry.Tx, a failover.Action) error {
	if a.Name == failover.ValueMaintenance && a.Value == failover.MaintenanceOwn {
		tx.Requires(registry.MaintenanceVersion)
	}
	var path string
	switch {
	case a.Lineage != nil:
		return persistLineage(tx, p.state.Config.Clones[a.Clone], a.Lineage)
	case a.Resource != "":
		path = schema.KeyResources + `\` + a.Resource
	case a.Group != "":
		path = schema.KeyGroups + `\` + a.Group
	case a.Node != failover.NodeNone:
		path = schema.KeyNodes + `\` + strconv.FormatUint(uint64(a.Node), 10)
	default:
		return tx.SetDWord(registry.Root, a.Name, a.Value)
	}
	key, err := tx.OpenKey(registry.Root, path)
	if errors.Is(err, registry.ErrNotFound) {
		return fmt.Errorf("%w: %s was deleted", errReload, path)
	}
	if err != nil {
		return err
	}
	return tx.SetDWord(key, a.Name, a.Value)
}
