//go:build long

package bench

import (
	"errors"
	"slices"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// BenchmarkDown measures the time from a node's failure until another node reports it Down.
func BenchmarkDown(b *testing.B) {
	for _, how := range []struct {
		name   string
		inject func(c *nodes.Cluster, n *nodes.Node) error
	}{
		{"kill", func(_ *nodes.Cluster, n *nodes.Node) error { return n.Kill() }},
		{"stop", func(_ *nodes.Cluster, n *nodes.Node) error { return n.Pause() }},
		{"cable", func(c *nodes.Cluster, n *nodes.Node) error {
			return errors.Join(c.Network.PartitionOn(n.Host, 0), c.Network.PartitionOn(n.Host, 1))
		}},
	} {
		for _, leader := range []bool{false, true} {
			name := how.name + "/follower"
			if leader {
				name = how.name + "/leader"
			}
			b.Run(name, func(b *testing.B) {
				c := nodes.StartForFaults(b, nodes.FaultOptions{Disks: true})
				var took []time.Duration
				for b.Loop() {
					took = append(took, timeUntilDown(b, c, leader, how.inject))
				}
				for len(took) < minKills {
					took = append(took, timeUntilDown(b, c, leader, how.inject))
				}
				reportWindows(b, took)
			})
		}
	}
}

// timeUntilDown makes the leader or a follower fail, and returns the time until it is reported
// Down. It then restores the cluster.
func timeUntilDown(b *testing.B, c *nodes.Cluster, leader bool, inject func(*nodes.Cluster, *nodes.Node) error) time.Duration {
	b.Helper()
	first := c.WaitLeader(b)
	victim := first
	if !leader {
		victim = c.Next(first)
	}
	ask := c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodes.Node) bool { return n != victim && n != first })]
	ask.WaitNodeState(b, victim, rawrpc.NodeUp)
	c.WaitVoters(b, ask)
	began := time.Now()
	if err := inject(c, victim); err != nil {
		b.Fatal(err)
	}
	ask.WaitNodeState(b, victim, rawrpc.NodeDown)
	took := time.Since(began)
	if err := c.Network.Heal(); err != nil {
		b.Fatal(err)
	}
	if victim.Running() {
		if err := victim.Resume(); err != nil {
			b.Fatal(err)
		}
	}
	victim.Disconnect()
	if err := victim.Revive(b.Context()); err != nil {
		b.Fatal(err)
	}
	ask.WaitNodeState(b, victim, rawrpc.NodeUp)
	return took
}
