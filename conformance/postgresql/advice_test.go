//go:build long

package postgresql

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
)

// watchCreation returns the findings about the database that status shows until ctx ends.
func (c *cluster) watchCreation(ctx context.Context) (seen []health.Problem) {
	for ; ctx.Err() == nil; nodes.Sleep(ctx, 50*time.Millisecond) {
		out, _ := c.Output(rig.CheckTimeout, "", "status", "-o", "json") // it fails if there is a problem
		var status struct{ Findings []health.Problem }
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			c.tb.Errorf("%v: %s", err, out)
		}
		seen = append(seen, slices.DeleteFunc(status.Findings, func(p health.Problem) bool { return !strings.HasPrefix(p.Object.Name, name) })...)
	}
	return seen
}

// The creation of a database is only a note, and the commands of later findings work as printed.
func TestAdvice(t *testing.T) {
	c := form(t, options{quarantine: true})
	var seen []health.Problem
	var watcher sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() { seen = c.watchCreation(ctx) })
	c.create()
	cancel()
	watcher.Wait()
	other := func(p health.Problem) bool { return p.Kind != health.BeingCreated || p.Advice != health.Advice{} }
	if len(seen) == 0 || slices.ContainsFunc(seen, other) {
		t.Errorf("%d findings during the creation, among them %q", len(seen), health.Lines(slices.DeleteFunc(seen, func(p health.Problem) bool { return !other(p) })))
	}
	c.serve()

	c.must("postgres", "set", name, "max_connections=60")
	c.follow("restart-pending", "--yes")

	c.must("clone", "set", name, "Allow=198.51.100.0/24")
	c.follow("network-not-allowed")
	c.await(func() error { return c.query(floating, "SELECT 1") })

	_, standbys := c.roles()
	c.must("cluster", "set", "QuarantineThreshold=1")
	c.must("group", "create", "Manual")
	c.must("resource", "create", "Sleeper", "--group", "Manual", "--type", "Generic Application", "CommandLine=/bin/sleep 7777")
	c.must("group", "move", "Manual", standbys[0].Name, "--yes", "--wait")
	c.must("group", "online", "Manual", "--wait")
	c.must("group", "set", "Manual", "Priority=0")
	c.check(standbys[0].Service.PowerOff())
	c.follow("group-offline")
	c.check(standbys[0].Service.Start())
	c.follow("node-quarantined")
	c.check(c.awaitWhole())

	c.must("clone", "set", name, "Durability=strict")
	_, standbys = c.roles()
	for _, m := range standbys {
		c.must("group", "offline", clones.InstanceName(name, m.Name), "--yes", "--wait")
	}
	c.follow("commits-wait")
	c.commit()
}
