package guard

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/internal/host/guardrules"
	"clusd/resmon/link"
)

// LeaseOver is the text by which a guardian without Welcome.Refusals says that the run lease does
// not allow a start. Releases have sent it, so it must not be reworded.
const LeaseOver = "the run lease is over, or about to be"

// errLeaseOver refuses a start without a valid lease.
var errLeaseOver = errors.New(LeaseOver)

// runLease returns the lease with the budget that is in effect. g.mu is held.
func (g *guardian) runLease() guardrules.Lease {
	return guardrules.Lease{Incarnation: g.lease.Incarnation, Until: g.lease.Until, Last: g.lastUntil, Budget: g.StopBudget}
}

// setLease applies a new end of the run lease. An end of 0 means that the incarnation has ended.
func (g *guardian) setLease(l Lease) error {
	g.mu.Lock()
	old, now := g.runLease(), Now()
	next, changed := old.Update(l.Incarnation, l.Until, l.StopBudget, now)
	if changed {
		g.lease, g.lastUntil, g.StopBudget = l, next.Last, next.Budget
	}
	g.mu.Unlock()
	if !changed {
		return nil
	}
	if old.Ending(now) || next.Incarnation != old.Incarnation {
		g.review()
	}
	return g.alarm.set(next.ActAt())
}

// prolong applies a lease that arrives before the hello has been answered. Such a lease only says
// how long an earlier guardian's leftovers may run and write. Starting a resource needs a lease
// that arrives after the answer.
func (g *guardian) prolong(l Lease) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l.Until == 0 { // other nodes may own the disks by now
		l.Until = Now() // here, 0 would mean that no lease was received
		go g.shutDownMounts()
	}
	g.lease.Until = l.Until
	if len(g.entries) > 0 { // otherwise stopLeft does this, once it has read the leftovers
		g.fenceInTime()
	}
}

// start adds a resource to the journal. clusd may bring it online only after that.
func (g *guardian) start(e Entry) error {
	return g.enter(e.ID, func(old *Entry) (Entry, error) {
		if old != nil {
			e.Things = old.Things
		}
		return e, nil
	})
}

// enter replaces a resource's entry with the result of change, first in the journal and then in
// memory. old is nil if there is no entry. The disk may be slow, and lease handling does not wait
// for it, so enter checks again after the write.
func (g *guardian) enter(id string, change func(old *Entry) (Entry, error)) (err error) {
	defer func() {
		if errors.Is(err, errLeaseOver) { // a host's request reaches clusd only as the text of an error
			g.notify(OpRefused, Held{Reason: LeaseOver, IDs: []string{id}})
		}
	}()
	g.writes.Lock()
	defer g.writes.Unlock()
	g.mu.Lock()
	old, err := g.entries[id], g.mayBegin()
	g.mu.Unlock()
	if err != nil {
		return err
	}
	e, err := change(old)
	if err == nil {
		err = g.journal.put(e)
	}
	if err != nil {
		return err
	}
	g.mu.Lock()
	if err = g.mayBegin(); err == nil && g.entries[id] != old {
		err = errStopping // a forced stop removed the entry meanwhile
	}
	if err == nil && g.groupSpared(e.Group) && (old == nil || old.Number != e.Number || old.StopTime != e.StopTime) {
		err = errLeaseOver // this group has not been resumed yet
	}
	if err == nil {
		if old != nil && old.Number != e.Number && !g.waiting(id) { // a new run
			delete(g.holds, id)
		}
		g.entries[id] = &e
	}
	there := g.entries[id] != nil
	g.mu.Unlock()
	if err == nil && old == nil {
		g.shortenWatchdog()
	}
	if err != nil && !there { // no OpForget will follow
		err = errors.Join(err, g.journal.remove(id))
	}
	return err
}

// mayBegin returns an error if nothing may be started now. g.mu is held.
func (g *guardian) mayBegin() error {
	switch {
	case g.stopping, g.over:
		return errStopping
	case g.retrying, g.runLease().Ending(Now()):
		return errLeaseOver
	}
	return nil
}

func (g *guardian) forget(id string) error {
	g.mu.Lock()
	held := (!g.stopping || g.spared(id)) && g.drop(id) // a purge handles its own entries
	g.mu.Unlock()
	if held {
		_ = g.thaw(id) // it is empty, so nothing waits for this
	}
	return g.unlist(id)
}

// unlist removes a stopped resource from the journal, unless it has been started again.
func (g *guardian) unlist(id string) error {
	g.writes.Lock()
	defer g.writes.Unlock()
	g.mu.Lock()
	_, there := g.entries[id]
	g.mu.Unlock()
	if there {
		return nil
	}
	return g.journal.remove(id)
}

// fromHost handles a request from a host.
func (g *guardian) fromHost(h *host, m link.Message) {
	var t Thing
	err := m.Decode(&t)
	switch {
	case m.Op != OpThing && m.Op != OpOutside:
		err = fmt.Errorf("unknown message %q", m.Op)
	case err != nil:
	case m.Op == OpOutside:
		g.noteOutside(t.Resource)
	default:
		err = g.register(t)
	}
	h.link.Reply(m, nil, err)
}

// register adds an address, mount or loop device to its resource's journal entry.
func (g *guardian) register(t Thing) error {
	if _, ok := removers[t.Kind]; !ok {
		return fmt.Errorf("the guardian cannot remove an object of kind %q", t.Kind)
	}
	return g.enter(t.Resource, func(old *Entry) (Entry, error) {
		if old == nil {
			return Entry{}, errStopping
		}
		e := *old
		if !slices.Contains(e.Things, t) {
			e.Things = append(slices.Clip(e.Things), t)
		}
		return e, nil
	})
}

// findHost returns the named host, starting it if needed.
func (g *guardian) findHost(name string) (*HostReply, error) {
	g.mu.Lock()
	if g.stopping || g.over {
		g.mu.Unlock()
		return nil, errStopping
	}
	h := g.hosts[name]
	if h == nil {
		h = &hosting{ready: make(chan struct{})}
		g.hosts[name] = h
		go g.runHost(name, h)
	}
	g.mu.Unlock()
	<-h.ready
	if h.err != nil {
		return nil, h.err
	}
	return &h.host.HostReply, nil
}

// runHost starts a host and forgets it when it exits.
func (g *guardian) runHost(name string, h *hosting) {
	h.host, h.err = g.startHost(name)
	close(h.ready)
	if h.err == nil {
		<-h.host.gone
	}
	g.mu.Lock()
	if g.hosts[name] == h {
		delete(g.hosts, name)
	}
	g.mu.Unlock()
	if h.err == nil {
		g.notify(OpExited, Exited{h.host.HostReply, h.host.reason})
	}
}

// killHost kills a host and waits until it is dead.
func (g *guardian) killHost(which HostReply) error {
	g.mu.Lock()
	h := g.hosts[which.Name]
	g.mu.Unlock()
	if h == nil {
		return nil
	}
	<-h.ready
	if h.err != nil || h.host.Process != which.Process {
		return nil // already replaced
	}
	g.reaper.kill(which.Process)
	select {
	case <-h.host.gone:
		return nil
	case <-time.After(hungTime):
		g.mu.Lock()
		if g.hosts[which.Name] == h { // let a new process take the name
			delete(g.hosts, which.Name)
		}
		g.mu.Unlock()
		return fmt.Errorf("process %d does not end when killed", which.Process)
	}
}
