package guard

import (
	"context"
	"maps"
	"slices"
	"time"
)

// fate is what the guardian does with a resource whose run lease has ended.
type fate uint8

const (
	doomed       fate = iota // stopped by force, and never resumed
	suspended                // frozen until the same incarnation has a lease again
	stoppingSoft             // taken offline gracefully, within its stop time
)

// hold records the fate of a journal entry. An entry without a hold runs under the lease. A hold
// ends when the entry is resumed or proved stopped.
type hold struct {
	fate        fate
	incarnation uint64 // whose lease it ran under
	frozen      bool   // not stopped, but none of it is running
	end         int64  // end of the suspension limit or the stop time, or 0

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

// spared reports whether a resource is suspended or stopping cleanly. g.mu is held.
func (g *guardian) spared(id string) bool {
	h := g.holds[id]
	return h != nil && h.fate != doomed
}

// unspared returns the entries that the end of the lease stops by force. g.mu is held.
func (g *guardian) unspared() []Entry {
	return slices.DeleteFunc(sorted(g.entries), func(e Entry) bool { return g.spared(e.ID) })
}

// setHold gives an entry a hold, unless it was stopped or replaced meanwhile. g.mu is held.
func (g *guardian) setHold(e Entry, h hold) bool {
	if now := g.entries[e.ID]; now == nil || now.Number != e.Number || g.holds[e.ID] != nil {
		return false
	}
	if g.holds == nil {
		g.holds = map[string]*hold{}
	}
	h.incarnation = g.lease.Incarnation
	g.holds[e.ID] = &h
	return true
}

// doom ends a suspension or a clean stop: the resource will be stopped by force.
func (h *hold) doom(reason string) {
	if h.fate == doomed {
		return
	}
	h.fate, h.reason = doomed, reason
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
	delete(g.entries, id)
	delete(g.holds, id)
	return held
}

// runningGroups returns the entries of each group of which no resource has a hold. g.mu is held.
func (g *guardian) runningGroups() [][]Entry {
	groups := map[string][]Entry{}
	for _, e := range sorted(g.entries) {
		groups[e.Group] = append(groups[e.Group], e)
	}
	delete(groups, "") // entries from a clusd that does not send groups
	for id := range g.holds {
		delete(groups, g.entries[id].Group)
	}
	return slices.Collect(maps.Values(groups))
}

// groupSpared reports whether a resource of a group is suspended or stopping cleanly. g.mu is held.
func (g *guardian) groupSpared(group string) bool {
	for id, h := range g.holds {
		if h.fate != doomed && g.entries[id].Group == group {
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

// leaseEnds decides what becomes of the resources: it suspends or stops them if the run lease is
// about to end, and resumes them if it is valid again. It returns when to try again, or nil if no
// resource is left running.
func (g *guardian) leaseEnds() (again <-chan time.Time) {
	g.mu.Lock()
	due := g.ready && g.lease.Until-g.StopBudget <= Now()
	detached := g.detached && !g.over // after OpStop, stopAndQuit ends the guardian
	g.expireSuspensions()
	g.mu.Unlock()
	if !due {
		g.handOver()
		g.resume()
		return nil
	}
	deadline := g.deadline()
	g.beginCleanStops(leaseOver)
	if !detached { // without a clusd no lease can come
		g.suspend(deadline)
	}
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
		if h.fate == doomed && !h.reported && h.reason != "" {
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
		if h := g.holds[id]; h != nil && h.fate == doomed && !h.reported {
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
