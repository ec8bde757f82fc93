//go:build system || long

package compat

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/topology"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func TestUpgradeByRestart(t *testing.T) { upgradeByRestart(t, latestRelease()) }

func TestUpgradeByReload(t *testing.T) { upgradeByReload(t, latestRelease()) }

// upgradeByRestart stops each node while it runs the application, and starts it with the new
// binary. The leader goes first, so that nodes of both versions take part in elections.
func upgradeByRestart(t *testing.T, r release) {
	t.Helper()
	upgradeCluster(t, r, true, func(app *application, n *nodes.Node) {
		app.moveTo(t, n)
		check(t, n.Stop())
		app.runsOn(t, app.cluster.WaitElsewhere(t, group, n))
		check(t, n.Start())
	})
}

// upgradeByReload reloads each node while it runs the application, which must keep its process. The
// guardian and the resource hosts keep the old version. The leader goes last, so that it leads new
// nodes.
func upgradeByReload(t *testing.T, r release) {
	t.Helper()
	upgradeCluster(t, r, false, func(app *application, n *nodes.Node) {
		before := app.moveTo(t, n)
		out, err := n.Clusd("", "reload")
		check(t, err)
		app.cluster.WaitActive(t)
		if after := app.runsOn(t, n); after != before {
			t.Errorf("the reload of %s replaced process %s of the application by %s: %s", n, before, after, out)
		}
	})
}

// upgradeCluster upgrades three nodes one by one under a writing client. After each node, the
// application must move to every node and fail over from a node that is killed.
func upgradeCluster(t *testing.T, r release, leaderFirst bool, upgrade func(*application, *nodes.Node)) {
	t.Helper()
	c := r.start(t, 3)
	app, w := startApplication(t, c), startWriter(t, c)
	w.progress(t)
	for old := slices.Clone(c.Nodes); len(old) > 0; {
		leader := leaderOf(t, c)
		next := max(0, slices.IndexFunc(old, func(n *nodes.Node) bool { return (n.Name == leader) == leaderFirst }))
		n := old[next]
		old = slices.Delete(old, next, next+1)
		t.Logf("upgrading %s; the leader is %s", n, leader)

		r.wantRunning(t, n, true)
		check(t, n.Install(nodes.Clusd()))
		upgrade(app, n)
		c.WaitActive(t)
		r.wantRunning(t, n, false)
		w.progress(t)
		if r == firstRelease && len(old) > 0 {
			for _, err := range useNewFeatures(t, c, n) {
				if !errors.Is(err, win32.ErrClusterUpgradeIncompatible) {
					t.Errorf("a new feature beside %d old nodes: %v", len(old), err)
				}
			}
		}

		if r == latestRelease() && len(old) == 2 {
			recordBeside(t, c, n, old)
		}

		for _, to := range c.Nodes {
			app.moveTo(t, to)
		}
		victim := n
		if len(old) == 2 {
			victim = old[1] // the remaining majority needs one node of each version
		}
		app.moveTo(t, victim)
		check(t, victim.Kill())
		app.runsOn(t, c.WaitElsewhere(t, group, victim))
		w.progress(t)
		check(t, victim.Start())
		c.WaitActive(t)
	}
	w.stop()
	w.verify(t, c)
	check(t, errors.Join(useNewFeatures(t, c, c.Nodes[0])...))
}

// useNewFeatures asks a node for objects that the first release would ignore, and returns the
// result for each.
func useNewFeatures(t *testing.T, c *nodes.Cluster, n *nodes.Node) (results []error) {
	t.Helper()
	for code, change := range map[uint32]any{
		control.ChangeTopology.Code: topology.Change{Rules: []topology.RuleEdit{{Verb: topology.Create, Name: "apart", Type: topology.DifferentNode}}},
		control.ChangeClone.Code:    clones.Change{Verb: clones.Create, Name: "agent", Type: "Generic Application"},
	} {
		in, err := json.Marshal(change)
		check(t, err)
		results = append(results, withClient(t.Context(), c, n, func(cl *client.Client) error {
			_, failed := cl.Cluster().Control(code, in)
			return failed
		}))
	}
	return results
}

// leaderOf returns the name of the leader, or "" during an election.
func leaderOf(t *testing.T, c *nodes.Cluster) string {
	t.Helper()
	for _, replica := range statusOf(t, c.Nodes[0]).Copies {
		if replica.Role == "leader" {
			return replica.Name
		}
	}
	return ""
}
