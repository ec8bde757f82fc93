package guard

import (
	"context"
	"maps"
	"slices"
	"time"

	"clusd/internal/host/guardrules"
)

// hold records what the guardian does with a journal entry whose run lease has ended. An entry
// without a hold runs under the lease. A hold ends when the entry is resumed or proved stopped.
type hold struct {
	state       guardrules.State
	incarnation uint64 // whose lease it ran under
	frozen      bool   // not stopped, but none of it is running
	end         int64  // end of the suspension limit or the stop time, or 0

	began     int64 // when the hold was set
	leaseEnd  int64 // the end of the lease at that time
	stoppedAt int64 // when a stop that went on has succeeded, or 0

	reason   string             // why it was doomed, if that is not the end of the lease
	proved   bool               // its host has proved it stopped at the end of a clean stop
	reported bool               // clusd knows that it is doomed
	abort    context.CancelFunc // ends a clean stop early
}

// due returns the time by which a resource must have stopped, and whether it is running. g.mu is
// held.
func (g *guardian) due(id string) (at int64, runs bool) {
	if h := g.holds[id]; h != nil {
		return max(g.lease.Until, h.end), !h.frozen
	}
	return g.lease.Until, true
}

// spared reports whether a resource is suspended, waiting or stopping cleanly. g.mu is held.
func (g *guardian) spared(id string) bool {
	h := g.holds[id]
	return h != nil && h.state != guardrules.Killing
}

// unspared returns the entries that the end of the lease stops by force. g.mu is held.
func (g *guardian) unspared() []Entry {
	return slices.DeleteFunc(sorted(g.entries), func(e Entry) bool { return g.spared(e.ID) })
}

// setHold gives an entry a hold, unless it was stopped or replaced meanwhile. ranUnder is the lease
// at the time of the decision. g.mu is held.
func (g *guardian) setHold(e Entry, h hold, ranUnder guardrules.Lease) bool {
	if now := g.entries[e.ID]; now == nil || now.Number != e.Number || g.holds[e.ID] != nil {
		return false
	}
	if g.holds == nil {
		g.holds = map[string]*hold{}
	}
	h.incarnation = ranUnder.Incarnation
	h.began = Now()
	h.leaseEnd = ranUnder.Last
	g.holds[e.ID] = &h
	return true
}

// doom ends a suspension or a clean stop: the resource will be stopped by force.
func (h *hold) doom(reason string) {
	if h.state == guardrules.Killing {
		return
	}
	h.state, h.reason = guardrules.Killing, reason
	if h.abort != nil {
		h.abort()
	}
}

// doomAll ends all suspensions and clean stops. g.mu is held.
func (g *guardian) doomAll() {
	for _, h := range g.holds {
		h.doom("")
	}
}

// drop removes an entry that is proved stopped. It reports whether the entry had a hold, in which
// case its control group may still be frozen. g.mu is held.
func (g *guardian) drop(id string) (held bool) {
	held = g.holds[id] != nil
	if held {
		g.noteIfLate(id, g.holds[id])
	}
	delete(g.outside, id)
	delete(g.entries, id)
	delete(g.holds, id)
	return held
}

// situation describes the lease and the journal for the rules. g.mu is held.
func (g *guardian) situation() guardrules.Situation {
	s := guardrules.Situation{
		Now: Now(), Lease: g.runLease(), Killing: g.stopping, Barred: g.over || g.retrying,
		CanSuspend: g.canFreeze() && !g.over,
	}
	for _, e := range sorted(g.entries) {
		r := guardrules.Resource{ID: e.ID, Group: e.Group, Suspendable: e.suspendable(), Part: e.Part, StopTime: e.StopTime}
		if h := g.holds[e.ID]; h != nil {
			r.State, r.Incarnation, r.Limit = h.state, h.incarnation, h.end
		}
		s.Resources = append(s.Resources, r)
	}
	return s
}

// entriesOf returns copies of the entries with the given IDs. g.mu is held.
func (g *guardian) entriesOf(ids []string) []Entry {
	entries := make([]Entry, len(ids))
	for i, id := range ids {
		entries[i] = *g.entries[id]
	}
	return entries
}

// groupSpared reports whether a resource of a group is suspended or stopping cleanly. g.mu is held.
func (g *guardian) groupSpared(group string) bool {
	for id, h := range g.holds {
		if h.state != guardrules.Killing && !g.waiting(id) && g.entries[id].Group == group {
			return true
		}
	}
	return false
}

// review makes the loop check the lease and the holds again.
func (g *guardian) review() {
	select {
	case g.reviews <- struct{}{}:
	default:
	}
}

// leaseEnds carries out what the rules decide for the resources. It returns when to try again, or
// nil if no resource is left running.
func (g *guardian) leaseEnds() (again <-chan time.Time) {
	g.mu.Lock()
	var plan guardrules.Plan
	if g.ready {
		plan = guardrules.Decide(g.situation())
	}
	detached := g.detached && !g.over // after OpStop, stopAndQuit ends the guardian
	for id, reason := range plan.Expired {
		g.holds[id].doom(reason)
	}
	for _, id := range plan.Resume {
		delete(g.holds, id)
	}
	g.beginCleanStops(plan.CleanStops, leaseOver)
	resumed, groups := g.entriesOf(plan.Resume), make([][]Entry, len(plan.Suspend))
	for i, ids := range plan.Suspend {
		groups[i] = g.entriesOf(ids)
	}
	g.turn++
	turn, ranUnder := g.turn, g.runLease()
	g.mu.Unlock()
	if !plan.Ending {
		g.handOver()
		g.resume(resumed, turn)
		return nil
	}
	deadline := g.deadline()
	g.suspend(groups, ranUnder, turn, deadline)
	g.mu.Lock()
	running, reason := len(g.unspared()) > 0, g.doomReason()
	g.mu.Unlock()
	if running && slices.ContainsFunc(g.stopUnspared(reason, deadline), unproved) {
		again = time.After(endAgain)
	}
	if detached {
		g.left <- nil
	}
	return again
}

// doomReason returns why resources are being stopped by force. g.mu is held.
func (g *guardian) doomReason() string {
	for _, h := range g.holds {
		if h.state == guardrules.Killing && !h.reported && h.reason != "" {
			return h.reason
		}
	}
	return leaseOver
}

// handOver leaves doomed resources to clusd, which terminates them. That is enough under a valid
// lease, and it keeps the loop free for the end of that lease.
func (g *guardian) handOver() {
	g.mu.Lock()
	defer g.mu.Unlock()
	ended := Ended{Reason: g.doomReason()}
	ending := ForcedStop{Ending: Ending{Reason: ended.Reason}, SparedHosts: slices.Collect(maps.Keys(g.hosts))}
	for id := range g.entries {
		if h := g.holds[id]; h != nil && h.state == guardrules.Killing && !h.reported {
			h.reported = true
			ended.Results = append(ended.Results, Result{ID: id, Reason: ended.Reason})
		} else {
			ending.Spared = append(ending.Spared, id)
		}
	}
	if len(ended.Results) > 0 && g.clusd != nil && !g.stopping {
		_ = g.clusd.Notify(OpEnding, ending) // a lost clusd is noticed elsewhere
		_ = g.clusd.Notify(OpEnded, ended)
	}
}
