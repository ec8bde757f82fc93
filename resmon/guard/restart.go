package guard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"clusd/internal/host/guardrules"
	"clusd/resmon/link"
)

// This file keeps guests frozen after clusd has died, and hands them to the next clusd. That one
// has a new incarnation, so no lease resumes them. Only OpThaw does.

var (
	errNothingWaits = errors.New("no guest waits for the next clusd")
	errNotWaiting   = errors.New("it is not frozen any more")
)

// restart is the request of a new clusd to take the guardian over.
type restart struct {
	link     *link.Conn
	settings Settings
	welcome  chan *Welcome // receives nil for a refusal
}

// waiting reports whether a resource is frozen until OpThaw. g.mu is held.
func (g *guardian) waiting(id string) bool {
	h := g.holds[id]
	return h != nil && h.state == guardrules.Waiting
}

// waitingResources lists the resources that are frozen until OpThaw. g.mu is held.
func (g *guardian) waitingResources() (list []Frozen) {
	for _, e := range sorted(g.entries) {
		if g.waiting(e.ID) {
			list = append(list, Frozen{ID: e.ID, Group: e.Group, Incarnation: g.holds[e.ID].incarnation})
		}
	}
	return list
}

// waitEnd returns when the last waiting resource must be killed, or 0 if none waits.
func (g *guardian) waitEnd() (end int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, h := range g.holds {
		if g.waiting(id) {
			end = max(end, h.end)
		}
	}
	return end
}

// freezeGuests freezes the groups that wait for the next clusd. It takes at most one stop budget,
// because all other groups are stopped only afterwards.
func (g *guardian) freezeGuests() {
	deadline := g.deadline()
	g.mu.Lock()
	s := g.situation()
	s.CanSuspend = g.canFreeze()
	var groups [][]Entry
	for _, ids := range guardrules.WaitForRestart(s) {
		groups = append(groups, g.entriesOf(ids))
	}
	g.turn++
	turn := g.turn
	deadline = min(deadline, Now()+2*g.StopBudget)
	limit := min(guardrules.RestartWait, time.Duration(g.SuspendLimit))
	g.mu.Unlock()
	frozen := g.freeze(groups, freezing{state: guardrules.Waiting, limit: limit, ranUnder: s.Lease, turn: turn}, deadline)
	if len(frozen) > 0 {
		g.log("warn", "froze guests until clusd has restarted", map[string]string{"resources": fmt.Sprint(len(frozen)), "limit": limit.String()})
	}
}

// stopAwake is stopAll, but spares the waiting resources.
func (g *guardian) stopAwake(reason string, deadline int64) []Result {
	g.mu.Lock()
	for id, h := range g.holds {
		if !g.waiting(id) {
			h.doom("")
		}
	}
	g.mu.Unlock()
	return g.stopDoomed(reason, deadline)
}

// awaitRestart tells the other nodes that nothing runs here, and waits for the next clusd. It
// reports whether that has taken over. Otherwise the caller kills the waiting resources.
func (g *guardian) awaitRestart(ctx context.Context) bool {
	ctx, cancel := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer cancel()
	reporting.Go(func() { g.reportStopped(ctx) })
	select {
	case r := <-g.restarts:
		w := g.admit(r)
		r.welcome <- w
		return w != nil
	case <-time.After(remaining(g.waitEnd())):
	case <-ctx.Done(): // a clusd has sent OpStop
	}
	return false
}

// admit attaches a new clusd, or returns nil. The dead one's lease counts as ended, so nothing
// starts before a new incarnation has one.
func (g *guardian) admit(r restart) *Welcome {
	g.mu.Lock()
	g.lease.Until = 0
	g.over = g.detached
	g.extendWaits()
	for id, h := range g.holds {
		if g.waiting(id) {
			time.AfterFunc(remaining(h.end), g.review)
		}
	}
	frozen := g.waitingResources()
	g.mu.Unlock()
	w, err := g.hello(r.link, r.settings)
	if err != nil {
		g.mu.Lock()
		g.over = true
		g.mu.Unlock()
		return nil
	}
	w.Frozen = frozen
	return w
}

// extendWaits lets resources wait for as long as in any suspension. That is for a new clusd, which
// kills what the cluster does not want. g.mu is held.
func (g *guardian) extendWaits() {
	for id, h := range g.holds {
		if g.waiting(id) && Now() < h.end {
			h.end = h.began + g.SuspendLimit
		}
	}
}

// succeed handles OpSucceed. The loop may still be freezing the guests, or stopping other groups.
func (g *guardian) succeed(l *link.Conn, s Settings) (*Welcome, error) {
	r := restart{link: l, settings: s, welcome: make(chan *Welcome, 1)}
	for g.guestMayWait() {
		g.mu.Lock()
		g.extendWaits()
		g.mu.Unlock()
		select {
		case g.restarts <- r:
			if w := <-r.welcome; w != nil {
				return w, nil
			}
			return nil, errNothingWaits
		case <-l.Done():
			return nil, link.ErrClosed
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil, errNothingWaits
}

// guestMayWait reports whether a guest waits for the next clusd, or may still be frozen for that.
func (g *guardian) guestMayWait() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, e := range g.entries {
		undecided := e.Part == guardrules.Guest && g.holds[id] == nil
		if undecided || g.waiting(id) && Now() < g.holds[id].end {
			return g.canFreeze()
		}
	}
	return false
}

// allowThaw turns a waiting resource into a suspended one of the new incarnation. The loop then
// resumes it under a lease of that incarnation, or kills it.
func (g *guardian) allowThaw(t Thaw) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.holds[t.ID]
	if !g.waiting(t.ID) || h.incarnation != t.From {
		return errNotWaiting
	}
	h.state = guardrules.Suspended
	h.incarnation = t.To
	g.review()
	return nil
}
