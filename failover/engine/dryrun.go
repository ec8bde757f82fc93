package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/forecast"
	"clusd/internal/api/reason"
)

// DryRun is a private copy of the database with a planner of its own. It takes the same updates and
// requests as the cluster, and then tells their effects. It is not safe for concurrent use.
type DryRun struct {
	draft      *clusdb.Draft
	planner    *planner // has the loader and the state; it never commits
	forecaster *failover.Forecaster
	failure    error // once set, the copy is of no further use

	// What the cluster was like at the start.
	votes       quorum.Quorum
	unprotected map[string]forecast.Unprotected

	pending  pendingChanges
	units    unitForecast
	unstored unstored
	requests int
	early    map[string]bool // the objects whose request was refused because of pending work
	replies  map[string]reply
	lost     []uint32           // the nodes that have failed in the dry run
	noQuorum *forecast.Forecast // set if quorum went with one of them
}

// BeginDryRun copies the cluster as it is now. It does not check access.
func (e *Engine) BeginDryRun(ctx context.Context) (*DryRun, error) {
	m, err := e.mirrors.take(ctx)
	if err != nil {
		return nil, err
	}
	d := &DryRun{replies: map[string]reply{}, early: map[string]bool{}}
	if err = d.guard(ctx, func() error { return d.copyCluster(ctx, e, m) }); err != nil {
		e.mirrors.put(nil) // it may be half updated
		return nil, err
	}
	e.mirrors.put(m)
	return d, nil
}

func (d *DryRun) copyCluster(ctx context.Context, e *Engine, m *mirror) error {
	err := e.db.View(ctx, func(tx *registry.Tx) error {
		err := m.update(tx)
		if err != nil {
			return err
		}
		if d.pending, err = newPendingChanges(tx, &m.live); err != nil {
			return err
		}
		d.units = newUnitForecast(m.inspector.Config(), &m.live)
		d.draft = e.db.NewDraft(tx)
		return e.preparePrediction(tx, m)
	})
	if err != nil {
		return err
	}
	losses, err := m.predictLosses(ctx)
	if err != nil {
		return err
	}
	d.unprotected = m.inspector.Unprotected(losses)
	wall := e.wall()
	d.forecaster = m.inspector.Forecaster(wall.Hour()*60 + wall.Minute())
	d.forecaster.OnStep = d.noteStep
	d.planner = &planner{e: e, loader: m.loader.clone(), state: d.forecaster.State}
	d.votes, err = d.draft.Quorum()
	return err
}

// guard runs a part of the dry run that plans. A bug in the planner must not end the node.
func (d *DryRun) guard(ctx context.Context, fn func() error) (err error) {
	if d.failure != nil {
		return d.failure
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("dry run: %w: %v", errDecide, r)
		}
		d.failure = err
	}()
	if d.forecaster != nil {
		d.forecaster.Enough = func() bool { return ctx.Err() != nil }
	}
	return cmp.Or(fn(), ctx.Err())
}

func (d *DryRun) noteStep(actions []failover.Action) {
	d.unstored.add(d.planner.state, actions)
	for i := range actions {
		if a := &actions[i]; a.Kind == failover.ActionReply {
			d.replies[a.Request] = replyOf(a)
		}
	}
}

// Local runs fn on the copy. The latest decisions may be missing.
func (d *DryRun) Local(fn func(tx *registry.Tx) error) error { return d.draft.Local(fn) }

// View runs fn on the copy.
func (d *DryRun) View(ctx context.Context, fn func(tx *registry.Tx) error) error {
	if err := d.guard(ctx, d.store); err != nil {
		return err
	}
	return d.draft.Local(fn)
}

// Update changes the copy, and lets its planner respond.
func (d *DryRun) Update(ctx context.Context, _ registry.Who, fn func(tx *registry.Tx) error) error {
	if err := d.guard(ctx, d.store); err != nil {
		return err
	}
	if err := d.draft.Update(fn); err != nil {
		return err
	}
	return d.guard(ctx, func() error {
		err := errors.Join(d.reload(), d.dropEvicted())
		d.forecaster.Settle(func() bool { return false })
		return err
	})
}

// reload passes the changes of the copy to its planner.
func (d *DryRun) reload() error {
	p := d.planner
	return d.draft.Local(func(tx *registry.Tx) error {
		if err := d.noteChanges(tx, p.loader.index); err != nil {
			return err
		}
		change, err := p.loader.update(tx, 0)
		if err != nil {
			return err
		}
		if change.Config != nil {
			d.configure(change)
		}
		attributes, err := readAttributes(tx, p.state.AttributeNames())
		if !maps.EqualFunc(attributes, p.state.Config.Attributes, maps.Equal) {
			d.forecaster.Step(failover.Event{Kind: failover.EventAttributes, Attributes: attributes})
		}
		return err
	})
}

func (d *DryRun) configure(e failover.Event) {
	now := &d.planner.state.Config.Cluster
	e.Config.Cluster.Strays, e.Config.Cluster.RuleMoves = now.Strays, now.RuleMoves
	e.Config.Cluster.StopBudget, e.Config.Cluster.Migrations = now.StopBudget, now.Migrations
	d.forecaster.Step(e)
}

// dropEvicted stops the evicted nodes and deletes their instances, as the leader would.
func (d *DryRun) dropEvicted() error {
	p := d.planner
	for id, l := range p.state.Live.Nodes {
		if l.Up && p.state.Config.Nodes[id] == nil {
			d.forecaster.Step(failover.Event{Kind: failover.EventNodeDown, Node: id, Incarnation: l.Incarnation, Clean: true})
		}
	}
	evicted := func(node uint32) bool { return p.state.Config.Nodes[node] == nil }
	for _, c := range slices.Collect(maps.Values(p.state.Config.Clones)) {
		if !slices.ContainsFunc(slices.Collect(maps.Keys(c.Instances)), evicted) {
			continue
		}
		reconcile := func(tx *registry.Tx) error { return p.reconcile(tx, c.Name) }
		if err := errors.Join(d.store(), d.draft.Update(reconcile), d.reload()); err != nil {
			return err
		}
	}
	return nil
}

// DoExplained is Engine.DoExplained for the copy. The actions that the request causes have
// succeeded when it returns. A request that repeats one that came too early finds the copy at rest,
// as a client that waits would.
func (d *DryRun) DoExplained(ctx context.Context, who registry.Who, r failover.Request) (code uint32, cause string, next reason.Step, err error) {
	d.requests++
	r.ID, r.Who = "dry-run-"+strconv.Itoa(d.requests), who.User
	unanswered := func() bool {
		_, answered := d.replies[r.ID]
		return !answered
	}
	err = d.guard(ctx, func() error {
		if d.early[r.Object] {
			d.forecaster.Settle(func() bool { return false })
		}
		d.forecaster.Step(failover.Event{Kind: failover.EventRequest, Request: &r})
		if d.replies[r.ID].Code == failover.CodeInvalidState {
			d.early[r.Object] = true
			return nil
		}
		d.forecaster.Settle(unanswered)
		return nil
	})
	if err == nil && unanswered() {
		return failover.CodeTimeout, "the request would not finish within an hour: look for a resource that cannot be stopped", next, nil
	}
	p := d.replies[r.ID]
	return p.Code, p.Text, p.Next, err
}

// LoseNode lets a node fail. A fenced node is known to write to no disk any more.
func (d *DryRun) LoseNode(ctx context.Context, node uint32, fenced bool) error {
	return d.guard(ctx, func() error {
		l := d.planner.state.Live.Nodes[node]
		if l == nil {
			return nil
		}
		if l.Up && !d.votes.SurvivesDown(node) {
			d.noQuorum = forecast.New()
			d.noQuorum.LoseQuorum(d.forecaster.RunningGroups())
		}
		d.lost = append(d.lost, node)
		return d.draft.Local(func(tx *registry.Tx) error {
			writes, err := d.planner.writes(tx, failover.Place{Node: node, Incarnation: l.Incarnation})
			d.forecaster.Step(failover.Event{Kind: failover.EventNodeDown, Node: node, Incarnation: l.Incarnation, Expired: true, Writes: writes})
			if fenced {
				d.forecaster.Step(failover.Event{Kind: failover.EventFenced, Node: node, Incarnation: l.Incarnation})
			}
			return err
		})
	})
}

// Forecast ends the dry run, and returns its effects.
func (d *DryRun) Forecast(ctx context.Context) (f *failover.Forecast, err error) {
	err = d.guard(ctx, func() error {
		f = d.forecaster.Forecast()
		if d.noQuorum != nil {
			f.Summary = d.noQuorum
			return nil
		}
		d.addPending(f.Summary)
		return errors.Join(d.failIncomplete(f), d.addUnprotected(ctx, f.Summary), d.addVotes(f.Summary), d.addUnits(ctx, f))
	})
	d.failure = errors.New("the dry run has ended")
	return f, err
}

// addUnprotected adds the groups that survive a failure now, and would not afterwards.
func (d *DryRun) addUnprotected(ctx context.Context, f *forecast.Forecast) error {
	if len(d.votes.Votes) == 1 { // a cluster of one node has no protection to lose
		return nil
	}
	limit, late := time.Now().Add(lossBudget), false
	around := failover.Surroundings{LacksType: d.planner.lacksType, Enough: func() bool {
		late = late || ctx.Err() != nil || time.Now().After(limit)
		return late
	}}
	err := d.draft.Local(func(tx *registry.Tx) (failed error) {
		around.Writes, failed = d.planner.unfencedWrites(tx)
		return failed
	})
	if err != nil {
		return err
	}
	inspector := d.forecaster.Inspector()
	found := inspector.Unprotected(inspector.Losses(around))
	for id := range d.unprotected {
		delete(found, id)
	}
	f.SetUnprotected(slices.SortedFunc(maps.Values(found), func(a, b forecast.Unprotected) int { return cmp.Compare(a.Group, b.Group) }))
	if late {
		f.Warnings = append(f.Warnings, "Further groups may lose their protection: the prediction took too long.")
	}
	return nil
}

// addVotes warns if quorum would come to depend on a node.
func (d *DryRun) addVotes(f *forecast.Forecast) error {
	votes, err := d.draft.Quorum()
	if err != nil {
		return err
	}
	for i := range votes.Votes {
		if v := &votes.Votes[i]; slices.Contains(d.lost, v.Node) {
			v.Up, v.Live = false, false
		}
	}
	before, after := d.votes.Settled(), votes.Settled()
	if slices.ContainsFunc(after.Votes, func(v quorum.Vote) bool { return before.SurvivesDown(v.Node) && !after.SurvivesDown(v.Node) }) {
		f.Warnings = append(f.Warnings, "Afterwards the cluster "+after.NextFailure()+".")
	}
	return nil
}
