package clustersim

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/internal/host/guardrules"
	"clusd/resmon/guard"
)

// guardian models the process of package guard. It carries out the real decisions on programs.
type guardian struct {
	m        *machine
	monitor  *monitor // nil while no clusd is attached
	reporter *clusdb.Reporter
	reports  context.Context // ends when a new clusd takes over, or the guardian exits
	silence  context.CancelFunc

	lastMonitor *monitor // of the clusd that has died; it stands for what the resource hosts know

	lease   guardrules.Lease
	actedAt int64             // the ActAt for which the alarm has fired
	review  bool              // the loop must decide again
	journal map[string]*entry // by resource ID

	hung     bool
	dead     bool
	detached bool // clusd is being reloaded
	killing  bool
	over     bool // it stops everything, and then exits
	orphaned bool // because its clusd has died
	awaits   bool // it keeps guests frozen, and the next clusd may take it over
}

// entry is a resource that may run.
type entry struct {
	guardrules.Resource
	number uint64 // of its Online
	since  int64  // when it was frozen
	reason string // why it is killed
}

const (
	leaseEnds  = "the run lease ends"
	reportTime = 10 * time.Second
)

func startGuardian(mon *monitor) *guardian {
	m := mon.m
	g := &guardian{m: m, monitor: mon, journal: map[string]*entry{}}
	g.reports, g.silence = context.WithCancel(context.Background())
	m.guardian = g
	m.w.spawn(g.loop)
	return g
}

// answers reports whether a request gets a reply now.
func (g *guardian) answers() bool { return !g.hung && !g.dead }

// work takes a random part of limit, and longer while the guardian hangs. It returns false if the
// guardian has died meanwhile.
func (g *guardian) work(limit time.Duration) bool {
	g.m.w.sleep(g.m.w.upTo(limit))
	g.m.await(func() bool { return g.dead || !g.hung })
	return !g.dead
}

func (g *guardian) now() int64 {
	if g.m.w.mutant == LateGuardian {
		return g.m.clock.now() - int64(g.m.w.Lease())
	}
	return g.m.clock.now()
}

// alarm returns when the loop must wake up, on the machine's clock.
func (g *guardian) alarm() int64 {
	at := int64(never)
	if g.actedAt != g.lease.ActAt() {
		at = g.lease.ActAt()
	}
	for _, e := range g.journal {
		if e.State == guardrules.Suspended || e.State == guardrules.Waiting {
			at = min(at, e.Limit)
		}
	}
	if at == never {
		return at
	}
	return at + g.m.clock.now() - g.now()
}

func (g *guardian) loop() {
	for {
		g.m.awaitUntil(g.alarm, func() bool { return g.dead || g.review || g.over })
		if !g.work(time.Millisecond) {
			return
		}
		if g.over {
			if g.end() {
				continue
			}
			return
		}
		g.review = false
		g.act()
	}
}

// setLease takes a lease from clusd.
func (g *guardian) setLease(l guardrules.Lease) {
	old := g.lease
	var changed bool
	if g.lease, changed = old.Update(l.Incarnation, l.Until, l.Budget, g.now()); changed {
		g.review = g.review || old.Ending(g.now()) || l.Incarnation != old.Incarnation
		g.m.changed.Broadcast()
	}
}

func (g *guardian) situation() guardrules.Situation {
	s := guardrules.Situation{Now: g.now(), Lease: g.lease, CanSuspend: !g.detached && !g.over, Killing: g.killing, Barred: g.over}
	for _, id := range slices.Sorted(maps.Keys(g.journal)) {
		s.Resources = append(s.Resources, g.journal[id].Resource)
	}
	return s
}

// act carries out one decision. Freezing and killing each take up to a quarter of the stop budget.
func (g *guardian) act() {
	plan := guardrules.Decide(g.situation())
	if g.m.w.mutant == ThawsExpired {
		plan.Resume = slices.AppendSeq(plan.Resume, maps.Keys(plan.Expired))
		plan.Expired = nil
	}
	for id, reason := range plan.Expired {
		g.journal[id].State, g.journal[id].reason = guardrules.Killing, reason
	}
	for _, id := range plan.Resume {
		g.journal[id].State = guardrules.Running
		g.m.freeze(id, false)
	}
	g.monitor.resumed(plan.Resume)
	if plan.Ending {
		g.actedAt = g.lease.ActAt()
		incarnation := g.lease.Incarnation
		g.beginCleanStops(plan.CleanStops)
		if !g.work(time.Duration(g.lease.Budget / 4)) {
			return
		}
		g.suspend(plan.Suspend, incarnation)
		g.condemn(leaseEnds, guardrules.Running)
	}
	g.kill()
	if plan.Ending && g.detached { // the reload has taken too long
		g.over, g.orphaned = true, true
	}
}

// suspend freezes the groups whose programs have all been started, and have nothing in flight.
func (g *guardian) suspend(groups [][]string, incarnation uint64) {
	for _, ids := range groups {
		if slices.ContainsFunc(ids, func(id string) bool { return g.journal[id] == nil || g.m.programs[id] == nil || !g.drain(id) }) {
			continue
		}
		for _, id := range ids {
			e := g.journal[id]
			e.State, e.Incarnation, e.Limit = guardrules.Suspended, incarnation, g.now()+int64(guard.DefaultSuspendLimit)
			g.m.freeze(id, true)
		}
		g.monitor.suspended(ids)
	}
}

// condemn marks the entries in the given states for the next forced stop.
func (g *guardian) condemn(reason string, states ...guardrules.State) {
	for _, e := range g.journal {
		if slices.Contains(states, e.State) {
			e.State, e.reason = guardrules.Killing, reason
		}
	}
}

// kill is the forced stop.
func (g *guardian) kill() {
	var ids, spared []string
	reason := ""
	for _, id := range slices.Sorted(maps.Keys(g.journal)) {
		if e := g.journal[id]; e.State == guardrules.Killing {
			ids, reason = append(ids, id), e.reason
		} else {
			spared = append(spared, id)
		}
	}
	if len(ids) == 0 {
		return
	}
	g.killing = true
	g.monitor.halting(reason, spared)
	if !g.work(time.Duration(g.lease.Budget / 4)) {
		return
	}
	for _, id := range ids {
		g.m.endProgram(id, reason)
		delete(g.journal, id)
	}
	g.killing = false
	g.monitor.halted(reason, ids)
	g.m.changed.Broadcast()
}

// beginCleanStops asks groups to stop. One in three uses up its time and is killed.
func (g *guardian) beginCleanStops(stops []guardrules.CleanStop) {
	for _, stop := range stops {
		var entries []*entry
		for _, id := range stop.IDs {
			g.journal[id].State, g.journal[id].Limit = guardrules.Stopping, stop.End
			entries = append(entries, g.journal[id])
		}
		allowed := time.Duration(stop.End - g.lease.Budget - g.now())
		needed := g.m.w.upTo(allowed * 3 / 2)
		g.m.w.spawn(func() {
			if g.m.awaitFor(min(needed, allowed), func() bool { return g.dead }) {
				return
			}
			for _, e := range entries {
				if needed < allowed && g.journal[e.ID] == e {
					g.m.endProgram(e.ID, "it has stopped cleanly")
				}
				e.State, e.reason = guardrules.Killing, leaseEnds
			}
			g.review = true
			g.m.changed.Broadcast()
		})
	}
}

var errLeaseOver = errors.New(guard.LeaseOver)

// enter adds a resource to the journal, or updates its entry.
func (g *guardian) enter(e *entry) error {
	old := g.journal[e.ID]
	switch {
	case g.killing || g.over:
		return errors.New("everything is being stopped")
	case g.lease.Ending(g.now()):
		return errLeaseOver
	case old != nil && old.State == guardrules.Waiting:
		old.number = e.number
		return nil
	case old != nil && old.number == e.number && old.StopTime == e.StopTime:
		old.Group = e.Group
		return nil
	}
	for _, other := range g.journal {
		if other.Group == e.Group && (other.State == guardrules.Suspended || other.State == guardrules.Stopping) {
			return errLeaseOver
		}
	}
	g.journal[e.ID] = e
	return nil
}

// clusdDied is called when the link to clusd has closed.
func (g *guardian) clusdDied() {
	g.monitor, g.lastMonitor = nil, g.monitor
	if !g.over {
		g.over, g.orphaned = true, true
	}
}

// end stops everything and exits. After the death of clusd it tells the other nodes. It returns
// true instead if the next clusd has taken it over.
func (g *guardian) end() (restarted bool) {
	reason, reports := "clusd stops", g.orphaned && g.reporter != nil && g.lease.Incarnation != 0
	if reports {
		reason = "clusd has died"
		g.m.w.spawn(func() { g.report(g.reporter.ServerDead) })
	}
	g.freezeGuests()
	g.beginCleanStops(guardrules.CleanStops(g.situation()))
	g.condemn(reason, guardrules.Running, guardrules.Suspended)
	for g.kill(); len(g.journal) > len(g.frozen()) && !g.dead; g.kill() {
		g.m.await(func() bool { return g.dead || g.review })
		g.review = false
	}
	if g.awaitRestart(reports) {
		return true
	}
	g.condemn(reason, guardrules.Waiting)
	g.kill()
	if reports && g.work(time.Millisecond) {
		g.report(g.reporter.Stopped)
	}
	if g.work(time.Millisecond) {
		g.exit()
	}
	return false
}

func (g *guardian) report(send func(context.Context, uint64) error) {
	ctx, cancel := context.WithTimeout(g.reports, reportTime)
	defer cancel()
	incarnation := g.lease.Incarnation
	g.m.w.unlocked(func() { _ = send(ctx, incarnation) }) // without a report the others wait for the lease
}

// killIfHung kills the guardian if it hangs for all of the patience of a watcher that stays active.
func (g *guardian) killIfHung(patience time.Duration, inactive func() bool) {
	if !g.m.awaitFor(patience, func() bool { return g.dead || !g.hung || inactive() }) {
		g.m.logf("the guardian of the previous process does not answer, so it is killed")
		g.exit()
	}
}

// exit ends the process. The resource hosts see that, and stop their programs.
func (g *guardian) exit() {
	g.dead, g.m.guardian = true, nil
	g.silence()
	g.m.endPrograms("the guardian has died")
	g.m.changed.Broadcast()
}
