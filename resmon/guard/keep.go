package guard

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/resmon/link"
)

// LeaseOver is in the reason of what is refused, and so of events, because nothing may be started at that moment. It is no fault of
// a resource.
const LeaseOver = "the run lease is over, or about to be"

// errLeaseOver refuses what must not begin any more.
var errLeaseOver = errors.New(LeaseOver)

// setLease takes a new end of the run lease. An end of 0 says that the incarnation is over. When leases become much shorter, the new ones
// end before the last long one for a while: that keeps its end, but not its stop budget, which would be over before a lease counts again. A
// longer budget waits for the longer lease: the time that is left of this one may be less.
func (g *guardian) setLease(l Lease) error {
	g.mu.Lock()
	shrinks := l.Until == g.lease.Until && l.StopBudget != 0 && l.StopBudget < g.StopBudget
	if l.Incarnation == g.lease.Incarnation && l.Until <= g.lease.Until && l.Until != 0 && !shrinks {
		g.mu.Unlock()
		return nil
	}
	lapsed := Now() >= g.lease.Until-g.StopBudget || l.Incarnation != g.lease.Incarnation
	if g.lease = l; l.Until != 0 {
		g.lastUntil = l.Until
	} else {
		g.lastUntil = min(g.lastUntil, Now())
	}
	if l.StopBudget != 0 {
		// Leases may have become shorter, and clusd not know it yet: by what it says, everything would be stopped at once.
		g.StopBudget = min(l.StopBudget, max(int64(DefaultStop), (l.Until-Now())/2))
	}
	begin := l.Until - g.StopBudget
	g.mu.Unlock()
	if lapsed {
		g.review()
	}
	return g.alarm.set(begin)
}

// prolong takes a lease of a clusd that has no answer to its greeting yet. It says how long what an earlier guardian has left may run and write; the first
// that begins anything here comes after the answer.
func (g *guardian) prolong(l Lease) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if l.Until == 0 { // other nodes may have the disks by now
		l.Until = Now() // since 0 is here that none was told
		go g.cut()
	}
	g.lease.Until = l.Until
	if len(g.entries) > 0 { // else stopLeft does so, when it has read what is left
		g.fenceInTime()
	}
}

// start enters a resource in the journal. Only then may clusd have it brought online.
func (g *guardian) start(e Entry) error {
	return g.enter(e.ID, func(old *Entry) (Entry, error) {
		if old != nil {
			e.Things = old.Things
		}
		return e, nil
	})
}

// enter replaces the entry of a resource, nil if there is none, in the journal and then here. The disk may take long, and neither leases
// nor their end wait for it; so it may be too late by then.
func (g *guardian) enter(id string, change func(old *Entry) (Entry, error)) error {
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
		err = errStopping // and has ended that
	}
	if err == nil && g.groupSpared(e.Group) && (old == nil || old.Number != e.Number || old.StopTime != e.StopTime) {
		err = errLeaseOver // for this group it still is
	}
	if err == nil {
		if old != nil && old.Number != e.Number { // a new run
			delete(g.holds, id)
		}
		g.entries[id] = &e
	}
	there := g.entries[id] != nil
	g.mu.Unlock()
	if err == nil && old == nil {
		g.shortenWatchdog()
	}
	if err != nil && !there { // nobody will say that it has stopped
		err = errors.Join(err, g.journal.remove(id))
	}
	return err
}

// mayBegin says why nothing may begin any more. g.mu is held.
func (g *guardian) mayBegin() error {
	switch {
	case g.stopping, g.over:
		return errStopping
	case g.retrying, Now() >= g.lease.Until-g.StopBudget:
		return errLeaseOver
	}
	return nil
}

func (g *guardian) forget(id string) error {
	g.mu.Lock()
	held := (!g.stopping || g.spared(id)) && g.drop(id) // a purge looks at its own entries anyway
	g.mu.Unlock()
	if held {
		_ = g.thaw(id) // it is empty, so nothing waits for this
	}
	return g.unlist(id)
}

// unlist takes a resource out of the journal if it is stopped, and has not been started again since.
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

// fromHost handles a request of a host.
func (g *guardian) fromHost(h *host, m link.Message) {
	var t Thing
	err := m.Decode(&t)
	if m.Op != OpThing {
		err = fmt.Errorf("unknown message %q", m.Op)
	}
	if err == nil {
		err = g.register(t)
	}
	h.link.Reply(m, nil, err)
}

// register enters a thing in the journal, under its resource.
func (g *guardian) register(t Thing) error {
	if _, ok := removers[t.Kind]; !ok {
		return fmt.Errorf("the guardian cannot remove a thing of the kind %q", t.Kind)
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

// findHost returns the host of a name, started if there is none.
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

// runHost starts a host and forgets it when it has ended.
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

// killHost kills a host and returns when it is dead.
func (g *guardian) killHost(which HostReply) error {
	g.mu.Lock()
	h := g.hosts[which.Name]
	g.mu.Unlock()
	if h == nil {
		return nil
	}
	<-h.ready
	if h.err != nil || h.host.Process != which.Process {
		return nil // another one by now
	}
	g.reaper.kill(which.Process)
	select {
	case <-h.host.gone:
		return nil
	case <-time.After(hungTime):
		g.mu.Lock()
		if g.hosts[which.Name] == h { // the next of that name is another process
			delete(g.hosts, which.Name)
		}
		g.mu.Unlock()
		return fmt.Errorf("process %d does not end when killed", which.Process)
	}
}
