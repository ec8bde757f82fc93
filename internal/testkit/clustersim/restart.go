package clustersim

import (
	"context"
	"maps"
	"slices"
	"time"

	"clusd/internal/host/guardrules"
	"clusd/resmon"
	"clusd/resmon/guard"
)

// This file models the guests and disks that outlast the death of clusd. The model thaws whatever
// an Online names, so only the planner and the executor keep it safe.

// frozen lists the resources that wait for a thaw.
func (g *guardian) frozen() (list []resmon.Frozen) {
	for _, id := range slices.Sorted(maps.Keys(g.journal)) {
		if e := g.journal[id]; e.State == guardrules.Waiting {
			list = append(list, resmon.Frozen{ID: id, Group: e.Group, Incarnation: e.Incarnation})
		}
	}
	return list
}

// freezeGuests freezes the groups that wait for the next clusd.
func (g *guardian) freezeGuests() {
	s := g.situation()
	s.CanSuspend = !g.detached
	groups := guardrules.WaitForRestart(s)
	if len(groups) == 0 || !g.work(time.Duration(g.lease.Budget/4)) {
		return
	}
	g.suspend(groups, g.lease.Incarnation)
	for _, id := range slices.Concat(groups...) {
		if e := g.journal[id]; e != nil && e.State == guardrules.Suspended {
			e.State, e.since = guardrules.Waiting, g.now()
			e.Limit = e.since + int64(guardrules.RestartWait)
		}
	}
}

// awaitRestart reports whether the next clusd has taken over while guests were frozen.
func (g *guardian) awaitRestart(reports bool) bool {
	end := int64(0)
	for _, f := range g.frozen() {
		end = max(end, g.journal[f.ID].Limit)
	}
	if end == 0 || g.detached {
		return false
	}
	if reports {
		g.m.w.spawn(func() { g.report(g.reporter.Stopped) })
	}
	g.awaits = true
	g.m.changed.Broadcast()
	g.m.awaitUntil(func() int64 { return end }, func() bool { return g.dead || g.detached || !g.awaits })
	restarted := !g.awaits
	g.awaits = false
	return restarted
}

// guestMayWait reports whether a guest waits for the next clusd, or may still be frozen for that.
func (g *guardian) guestMayWait() bool {
	for _, e := range g.journal {
		undecided := e.Part == guardrules.Guest && e.State == guardrules.Running
		if undecided || e.State == guardrules.Waiting && g.now() < e.Limit {
			return !g.detached
		}
	}
	return false
}

// inherit takes over the guardian of a dead clusd, if that keeps guests frozen.
func (mon *monitor) inherit() bool {
	g := mon.m.guardian
	decided := func() bool {
		for _, f := range g.frozen() {
			if e := g.journal[f.ID]; g.now() < e.Limit {
				e.Limit = e.since + int64(guard.DefaultSuspendLimit)
			}
		}
		return g.awaits || !g.guestMayWait()
	}
	if g == nil || !mon.awaitEarlier(g, decided) {
		return false
	}
	if g.dead || !g.awaits {
		return false
	}
	g.silence()
	g.reports, g.silence = context.WithCancel(context.Background())
	g.awaits, g.over, g.orphaned = false, false, false
	g.lease.Until = 0
	g.actedAt, g.review = g.lease.ActAt(), false
	g.monitor, mon.guardian = mon, g
	mon.frozenAt = time.Now()
	mon.m.changed.Broadcast()
	return true
}

// whileFrozen runs a command that thaws the resource, or that leaves a frozen one alone.
func (s *slot) whileFrozen(ctx context.Context, c resmon.Command) (e resmon.Event, done bool) {
	switch frozen := s.entry() != nil && s.entry().State == guardrules.Waiting; {
	case c.Thaw != nil && frozen && s.thaw(ctx, c):
		return resmon.Event{Kind: resmon.Onlined, Facts: factsOf(c.Resource)}, true
	case c.Thaw != nil:
		s.terminate()
		return resmon.Event{Kind: resmon.OnlineFailed, Reason: "this node has not kept it frozen", Proved: true}, true
	case frozen && c.Kind == resmon.Check:
		return resmon.Event{Kind: resmon.Stopped, Proved: true}, true
	case frozen && c.Kind == resmon.Configure:
		return resmon.Event{Kind: resmon.Configured}, true
	}
	return e, false
}

// thaw hands a frozen resource to the new incarnation, and reports whether it runs again.
func (s *slot) thaw(ctx context.Context, c resmon.Command) bool {
	e, p := s.entry(), s.m.programs[s.id]
	if p == nil || s.journal(c.Resource, c.Number) != nil {
		return false
	}
	if s.entry() != e || e.State != guardrules.Waiting {
		return false
	}
	s.mon.guardian.allowThaw(e, c.Thaw.To)
	s.runCommand(ctx, p)
	s.online = ctx.Err() == nil && s.m.programs[s.id] == p
	s.number = c.Number
	return s.online
}

func (g *guardian) allowThaw(e *entry, incarnation uint64) {
	e.State, e.Incarnation = guardrules.Suspended, incarnation
	g.review = true
	g.m.changed.Broadcast()
}

// thawUnasked is the mutant ThawsUnasked.
func (mon *monitor) thawUnasked() {
	if g := mon.guardian; g != nil && mon.m.w.mutant == ThawsUnasked {
		for _, f := range g.frozen() {
			g.allowThaw(g.journal[f.ID], mon.lease.Incarnation)
		}
	}
}
