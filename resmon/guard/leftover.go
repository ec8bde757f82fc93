package guard

import (
	"context"

	"clusd/resmon/scope"
)

// stopLeft stops the resources in an earlier guardian's journal, and all processes in its scopes.
func (g *guardian) stopLeft(entries []Entry) ([]Result, error) {
	active := map[string]bool{}
	g.mu.Lock()
	for _, e := range entries {
		// Other types are proved by Terminate; without cgroups, the scope already works by tag.
		if e.Bare && g.root.Cgroup != "" {
			e.lost, _ = g.root.Scope(e.ID, nil) // an invalid ID has no processes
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
	// A resource is in the journal before it starts, so any other process here can only be a probe.
	// A probe may hang for as long as its disk is dead. Its cgroup shows that it belongs to no
	// resource in the journal; without cgroups that cannot be shown, so it is an error.
	limit := freshTime
	if g.root.Cgroup != "" {
		limit = hungTime
	}
	// A new timeout: stopAll may have used up its own.
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := g.root.KillRest(ctx, running...); err != nil {
		if g.root.Cgroup == "" {
			return nil, err
		}
		g.log("warn", "leftover probe processes did not exit", map[string]string{"error": err.Error()})
	}
	for i, r := range results {
		if r.Proved && active[r.ID] {
			results[i].Reason = "processes of it were still running"
		}
	}
	return results, nil
}

// killHelpers kills processes that uncontained types started outside their cgroups, for example
// with su. Such a process could restart a stopped resource. It runs after stopAll, so that a hung
// scan cannot delay releasing a disk.
func (g *guardian) killHelpers(entries []Entry) {
	var scopes []*scope.Scope
	for _, e := range entries {
		// Without cgroups, KillRest searches by tag.
		if s, err := g.root.Scope(e.ID, nil); err == nil && !e.Bare && g.root.Cgroup != "" {
			scopes = append(scopes, s)
		}
	}
	if len(scopes) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), hungTime)
	defer cancel()
	if err := g.killLost(ctx, scopes...); err != nil {
		g.log("warn", "cannot confirm that processes that left their resource's control group have exited", map[string]string{"error": err.Error()})
	}
}
