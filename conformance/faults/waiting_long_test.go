//go:build long

package faults

import (
	"os"
	"path/filepath"
	"testing"

	"clusd/conformance/nodes"
)

// All nodes lose power while they are marked for a snapshot. The last one needs no command.
func TestAllNodesMarked(t *testing.T) {
	c := start(t, nodes.FaultOptions{Services: true, Timing: "standard"})
	freeze := func(n *nodes.Node) error { return runAdvice(n, "clusd backup freeze") }
	noError(t, c.ThreeVotes(t.Context()), c.each((*nodes.Node).Crash), c.each(freeze))
	awaitAllNodes(t, c, "restored from a snapshot")
	noError(t, c.Ready(t.Context()))
}

// A node whose disk was set back waits, and its command brings it back.
func TestOutdatedNodeWaits(t *testing.T) {
	c := start(t, nodes.FaultOptions{Timing: "standard"})
	ctx, n := t.Context(), c.Next(c.WaitLeader(t))
	db, old := filepath.Join(n.StateDir(), "db"), filepath.Join(n.Dir, "old")
	noError(t, c.ThreeVotes(ctx), n.Stop(), nodes.Command("", "cp", "-a", "--sparse=always", db, old), n.Start(), n.Ready(ctx))
	noError(t, n.Stop(), os.RemoveAll(db), os.Rename(old, db), n.Start())
	if followAdvice(t, n, "is outdated") {
		t.Error("a node needs --latest beside a quorum")
	}
	noError(t, n.Ready(ctx))
}
