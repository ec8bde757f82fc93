package guard

import (
	"context"

	"clusd/resmon/scope"
)

// stopLeft stops what the journal of an earlier guardian holds, and whatever is in its scopes.
func (g *guardian) stopLeft(entries []Entry) ([]Result, error) {
	active := map[string]bool{}
	g.mu.Lock()
	for _, e := range entries {
		if e.Bare && g.root.Cgroup != "" { // others are proved by their Terminate; without control groups the scope itself is found by its mark
			e.lost, _ = g.root.Scope(e.ID, nil) // of what has no valid id nothing runs
		}
		g.entries[e.ID] = &e
	}
	if g.Held.Incarnation != 0 {
		g.fenceInTime()
	}
	g.mu.Unlock()
	for _, e := range entries {
		if s, err := g.root.Scope(e.ID, nil); err == nil {
			empty, err := s.Empty()
			active[e.ID] = err != nil || !empty
		}
	}
	results := g.stopAll("left by an earlier guardian", Now()+int64(freshTime))
	g.killHelpers(entries)
	var running []string
	for _, r := range results {
		if !r.Proved {
			running = append(running, r.ID)
		}
	}
	// The journal comes before the scope, so nothing else should be here but what has only looked at a resource. That may hang at a disk for as long as
	// that is dead. Its control group tells that it is of no resource of the journal; without one nothing does.
	limit := freshTime
	if g.root.Cgroup != "" {
		limit = hungTime
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit) // of its own: stopAll may have taken as long
	defer cancel()
	if err := g.root.KillRest(ctx, running...); err != nil {
		if g.root.Cgroup == "" {
			return nil, err
		}
		g.log("warn", "programs that have looked at resources do not end", map[string]string{"error": err.Error()})
	}
	for i, r := range results {
		if r.Proved && active[r.ID] {
			results[i].Reason = "processes of it were still running"
		}
	}
	return results, nil
}

// killHelpers kills what types that are proved by their Terminate have started outside of their control groups, by su for example: it may go on to
// start what was stopped. No disk waits for a look that hangs.
func (g *guardian) killHelpers(entries []Entry) {
	var scopes []*scope.Scope
	for _, e := range entries {
		if s, err := g.root.Scope(e.ID, nil); err == nil && !e.Bare && g.root.Cgroup != "" { // without them KillRest looks for marks
			scopes = append(scopes, s)
		}
	}
	if len(scopes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), hungTime)
	defer cancel()
	if err := g.killLost(ctx, scopes...); err != nil {
		g.log("warn", "it is not known whether programs that have left the control groups of their resources have ended", map[string]string{"error": err.Error()})
	}
}
