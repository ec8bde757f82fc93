package clustersim

import (
	"context"
	"errors"
	"time"

	"clusd/clusdb"
	"clusd/internal/host/guardrules"
	"clusd/resmon"
	"clusd/resmon/types"
)

// monitor models resmon.Monitor. Its exported methods take the lock.
type monitor struct {
	p       *process
	m       *machine
	events  chan resmon.Event
	queue   []resmon.Event
	cluster types.Cluster // answers the agent of the clone

	guardian *guardian // nil while it is being replaced
	lease    guardrules.Lease
	slots    map[string]*slot
	leaving  bool // no more commands are run
	frozenAt time.Time
	relays   map[relayEnd]bool // the open ones
}

// guardianStartTime limits how long a new guardian needs until it answers.
const guardianStartTime = 60 * time.Millisecond

func newMonitor(p *process) *monitor {
	mon := &monitor{p: p, m: p.m, events: make(chan resmon.Event), slots: map[string]*slot{}, relays: map[relayEnd]bool{}}
	mon.lease.Budget = int64(p.db.Constants().Stop)
	p.monitor = mon
	p.m.w.spawn(mon.deliverEvents)
	p.m.w.spawn(mon.watchGuardian)
	return mon
}

// awaitActive waits until done returns true while clusd is not paused. It returns false if clusd
// has died.
func (mon *monitor) awaitActive(done func() bool) bool {
	mon.m.await(func() bool { return mon.p.dead || !mon.p.paused && done() })
	return !mon.p.dead
}

// awaitGuardian waits until a guardian answers, and has written its journal.
func (mon *monitor) awaitGuardian() bool {
	return mon.awaitActive(func() bool { return mon.guardian != nil && mon.guardian.answers() && !mon.m.disk.stalled })
}

// awaitEarlier waits until done returns true, or until the guardian of an earlier clusd has exited.
// It kills that guardian if it hangs.
func (mon *monitor) awaitEarlier(g *guardian, done func() bool) bool {
	for mon.awaitActive(func() bool { return g.dead || g.hung || done() }) && g.hung && !g.dead {
		g.killIfHung(time.Duration(mon.lease.Budget), func() bool { return mon.p.dead || mon.p.paused })
	}
	return !mon.p.dead
}

// adopt takes over the guardian and the resources of the previous process, if they are still there.
func (mon *monitor) adopt() bool {
	g := mon.m.guardian
	if g == nil || !mon.awaitEarlier(g, g.answers) || g.dead || g.over || g.killing {
		return false
	}
	g.monitor, g.detached, mon.guardian = mon, false, g
	for id, e := range g.journal {
		s := mon.slot(id)
		s.online, s.adopted, s.number, s.last = true, true, e.number, e.number
		if mon.m.programs[id] == nil {
			s.fail("it had stopped when clusd was replaced")
		}
	}
	return true
}

// startAfresh takes over a guardian that keeps guests frozen. It has any other one stop everything,
// and starts a new one.
func (mon *monitor) startAfresh() {
	mon.guardian = nil
	clear(mon.slots)
	if mon.inherit() {
		return
	}
	if g := mon.m.guardian; g != nil && mon.awaitEarlier(g, g.answers) {
		g.monitor, g.over, g.detached = nil, true, true
		g.silence()
		mon.m.changed.Broadcast()
		mon.awaitEarlier(g, func() bool { return false })
	}
	mon.newGuardian()
}

func (mon *monitor) newGuardian() {
	mon.m.w.sleep(mon.m.w.upTo(guardianStartTime))
	if mon.p.awaitDisk(); !mon.p.dead {
		mon.guardian = startGuardian(mon)
		mon.sendLease()
		mon.m.changed.Broadcast()
	}
}

// watchGuardian replaces a guardian that has died, and kills one that accepts no lease.
func (mon *monitor) watchGuardian() {
	for mon.awaitActive(func() bool { return mon.guardian != nil && !mon.guardian.answers() }) {
		g := mon.guardian
		reason := "the guardian has died"
		if !g.dead {
			if reason = mon.judgeHung(g); reason == "" {
				continue
			}
			g.exit()
		}
		if mon.guardian == g {
			mon.replaceGuardian(reason)
		}
	}
}

// judgeHung returns why a hung guardian is killed, or "" if it has continued or died first.
func (mon *monitor) judgeHung(g *guardian) string {
	over := func() bool { return mon.p.dead || mon.p.paused || mon.guardian != g || g.dead || !g.hung }
	unanswered := int64(never) // since when a lease has waited
	for {
		now := mon.m.clock.now()
		if mon.lease.Until != g.lease.Until {
			unanswered = min(unanswered, now)
		}
		if now-unanswered >= 8*mon.lease.Budget {
			return "the guardian was killed: it did not accept a lease in time"
		}
		if mon.needsGuardian(g) {
			if !mon.m.awaitFor(time.Duration(mon.lease.Patience()), over) && mon.needsGuardian(g) {
				return "the guardian was killed: it did not answer at the end of the run lease"
			}
		}
		if mon.m.awaitFor(time.Duration(mon.lease.NextCheck(now)-now), over) {
			return ""
		}
	}
}

func (mon *monitor) needsGuardian(g *guardian) bool {
	for _, e := range g.journal {
		if mon.lease.NeedsGuardian(e.Resource, mon.m.clock.now(), g.actedAt == mon.lease.ActAt()) {
			return true
		}
	}
	return false
}

func (mon *monitor) replaceGuardian(reason string) {
	mon.m.logf("%s", reason)
	mon.guardian = nil
	mon.halting(reason, nil)
	for _, s := range mon.slots {
		s.halt(reason)
	}
	mon.emit(resmon.Event{Kind: resmon.Guardian, Reason: reason})
	mon.newGuardian()
	mon.halted(reason, nil)
}

// sendLease gives the newest lease to the guardian, if clusd and the guardian both run.
func (mon *monitor) sendLease() {
	if mon.m.w.mutant == LeaseOnDisk && mon.m.disk.stalled {
		return
	}
	if g := mon.guardian; g != nil && g.answers() && !mon.p.paused && !mon.p.dead && mon.lease.Incarnation != 0 {
		g.setLease(mon.lease)
	}
}

// tellPeers lets the guardian report to the other nodes. A real node does that whenever they change.
func (mon *monitor) tellPeers() {
	if mon.guardian == nil {
		return
	}
	info, _ := mon.p.db.GuardianInfo() // reads only atomic values
	if r, err := clusdb.NewReporter(info); err == nil {
		r.Dial = mon.m.w.network.Dialer(mon.m.host())
		mon.guardian.reporter = r
	}
}

// stop stops all resources and ends the guardian.
func (mon *monitor) stop() {
	mon.leaving = true
	for mon.awaitActive(func() bool { return mon.guardian != nil && mon.guardian.answers() }) {
		g := mon.guardian
		g.over, g.detached = true, true
		mon.m.changed.Broadcast()
		if mon.awaitActive(func() bool { return g.dead || len(g.journal) == 0 }); !g.dead {
			mon.guardian = nil
			return
		}
	}
}

// detach leaves the resources running for the next process.
func (mon *monitor) detach() error {
	mon.leaving = true
	ready := func() bool { return mon.p.dead || !mon.p.paused && mon.guardian != nil && mon.guardian.answers() }
	if !mon.m.awaitFor(settleTimeout, ready) || mon.p.dead {
		return errors.New("the guardian does not answer")
	}
	mon.tellPeers()
	mon.sendLease()
	mon.guardian.monitor, mon.guardian.detached, mon.guardian = nil, true, nil
	return nil
}

// emit queues an event. A nil monitor stands for a guardian without clusd, and drops it.
func (mon *monitor) emit(e resmon.Event) {
	if mon != nil {
		mon.queue = append(mon.queue, e)
		mon.m.changed.Broadcast()
	}
}

func (mon *monitor) deliverEvents() {
	for mon.awaitActive(func() bool { return len(mon.queue) > 0 }) {
		e := mon.queue[0]
		mon.queue = mon.queue[1:]
		mon.m.w.unlocked(func() {
			select {
			case mon.events <- e:
			case <-mon.p.life.Done():
			}
		})
	}
}

func (mon *monitor) suspended(ids []string) {
	if mon != nil {
		mon.frozenAt = time.Now()
		mon.emit(resmon.Event{Kind: resmon.Suspended, Resources: ids, Reason: leaseEnds})
	}
}

func (mon *monitor) resumed(ids []string) {
	if mon != nil && len(ids) > 0 {
		mon.emit(resmon.Event{Kind: resmon.Resumed, Resources: ids, Duration: time.Since(mon.frozenAt)})
	}
}

func (mon *monitor) halting(reason string, spared []string) {
	mon.emit(resmon.Event{Kind: resmon.Halting, Reason: reason, Spared: spared})
}

func (mon *monitor) halted(reason string, ids []string) {
	if mon == nil {
		return
	}
	for _, id := range ids {
		mon.slot(id).halt(reason)
	}
	mon.emit(resmon.Event{Kind: resmon.Halted, Reason: reason})
}

// Lease implements engine.Monitor.
func (mon *monitor) Lease(incarnation uint64, until int64) {
	budget := mon.p.db.Constants().Stop
	mon.m.w.locked(func() {
		if l := &mon.lease; incarnation != l.Incarnation || until > l.Until || until == 0 {
			l.Incarnation, l.Until, l.Budget = incarnation, until, int64(budget)
			mon.sendLease()
			mon.thawUnasked()
			mon.m.changed.Broadcast()
		}
	})
}

// Do implements engine.Monitor.
func (mon *monitor) Do(c resmon.Command) { mon.m.w.locked(func() { mon.slot(c.Resource.ID).take(c) }) }

// Events implements engine.Monitor.
func (mon *monitor) Events() <-chan resmon.Event { return mon.events }

// Control implements engine.Monitor. It answers the notices of the clone, and describes a guest.
func (*monitor) Control(context.Context, resmon.ControlRequest) ([]byte, uint32, error) {
	time.Sleep(5 * time.Millisecond)
	return []byte("{}"), 0, nil
}

// Status implements engine.Monitor.
func (mon *monitor) Status() resmon.Status {
	s := resmon.Status{Unfenced: true}
	mon.m.w.locked(func() {
		if mon.guardian != nil {
			s.Guardian, s.Frozen = 1, mon.guardian.frozen()
		}
	})
	return s
}

// UseCluster implements types.ClusterUser.
func (mon *monitor) UseCluster(c types.Cluster) { mon.m.w.locked(func() { mon.cluster = c }) }
