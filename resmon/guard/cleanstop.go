package guard

import (
	"context"
	"fmt"
	"time"

	"clusd/internal/host/guardrules"
	"clusd/resmon/pb"
)

// beginCleanStops takes groups offline in the ordinary way. g.mu is held.
func (g *guardian) beginCleanStops(stops []guardrules.CleanStop, reason string) {
	for _, stop := range stops {
		group, end := g.entriesOf(stop.IDs), stop.End
		ctx, abort := context.WithCancel(context.Background())
		for _, e := range group {
			g.setHold(e, hold{state: guardrules.Stopping, end: end, abort: abort}, g.runLease())
		}
		if g.clusd != nil {
			_ = g.clusd.Notify(OpCleanStop, Held{Reason: reason, IDs: idsOf(group), Within: int64(remaining(end))}) // a lost clusd is noticed elsewhere
		}
		force := end - g.StopBudget
		g.cleanStops++
		go func() {
			defer abort()
			g.stopCleanly(ctx, group, force, end)
		}()
	}
}

// stopCleanly takes a group offline, dependents first, and terminates what still runs at the instant
// force. Then it dooms the group, so that the loop proves it stopped by the instant end.
func (g *guardian) stopCleanly(ctx context.Context, group []Entry, force, end int64) {
	time.AfterFunc(remaining(end), g.fence) // first, since anything may hang
	time.AfterFunc(remaining(end)-shutdownAhead, g.shutDownMounts)
	fields := map[string]string{"group": group[0].Group, "time": remaining(force).Round(time.Millisecond).String()}
	g.log("warn", "stopping a group cleanly", fields)
	soft, cancel := context.WithTimeout(ctx, remaining(force))
	defer cancel()
	hard, cancel := context.WithTimeout(ctx, remaining(force+(end-force)/2))
	defer cancel()
	err := dependentsFirst(soft, group, func(e Entry) error {
		// SETTLE waits for an Online in progress and bars one that is late. Offline needs a higher number.
		err := g.callHost(soft, e, pb.Verb_SETTLE, e.Number)
		if err == nil {
			err = g.callHost(soft, e, pb.Verb_OFFLINE, e.Number+1)
		}
		if err != nil {
			err = fmt.Errorf("resource %s: %w", e.ID, err)
			g.strike(e)
		}
		proved := err == nil || g.callHost(hard, e, pb.Verb_TERMINATE, e.Number) == nil
		g.mu.Lock()
		defer g.mu.Unlock()
		if h := g.holds[e.ID]; h != nil {
			h.proved = proved
		}
		return err
	})
	if err != nil {
		g.log("warn", "a group did not stop cleanly, so it is killed", map[string]string{"group": group[0].Group, "error": err.Error()})
	}
	g.mu.Lock()
	for _, e := range group {
		if h := g.holds[e.ID]; h != nil {
			h.doom("")
		}
	}
	g.cleanStops--
	g.mu.Unlock()
	g.review()
}

// stopGently prepares the end of the guardian. It stops the groups that have a stop time cleanly and
// all others by force, and returns when the clean stops have ended. stopAll must follow.
func (g *guardian) stopGently(reason string) {
	g.mu.Lock()
	g.beginCleanStops(guardrules.CleanStops(g.situation()), reason)
	for _, h := range g.holds {
		if h.state == guardrules.Suspended {
			h.doom("")
		}
	}
	g.mu.Unlock()
	for stopped := 0; ; time.Sleep(10 * time.Millisecond) {
		g.mu.Lock()
		running := g.cleanStops
		g.mu.Unlock()
		if running == 0 {
			return
		}
		if running != stopped { // at first, and whenever a clean stop has ended
			stopped = running
			g.stopUnspared(reason, g.deadline())
		}
	}
}
