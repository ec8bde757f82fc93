//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// ownerFault is a failure of the node that owns a group.
type ownerFault struct {
	name   string
	leader bool // move the group to the leader first
	begin  func(ctx context.Context, c *cluster, n *nodes.Node) error
	end    func(ctx context.Context, c *cluster, n *nodes.Node) error
	stays  bool // the group may stay on the failed node
}

// beyondLease is longer than a run lease.
const beyondLease = 2500 * time.Millisecond

func ownerFaults() []ownerFault {
	restart := func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.Start() }
	heal := func(_ context.Context, c *cluster, _ *nodes.Node) error { return c.Network.Heal() }
	disturb := func(kind faultKind, amount int) func(context.Context, *cluster, *nodes.Node) error {
		return func(_ context.Context, c *cluster, n *nodes.Node) error {
			return c.disturb(fault{kind: kind, node: n.Index, amount: amount})
		}
	}
	return []ownerFault{
		{"kill -9 of clusd", false, func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.Kill() }, restart, true},
		{"kill -9 of the leader's clusd", true, func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.Kill() }, restart, true},
		{"kill -9 of everything on a node", false, func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.KillAll() }, restart, false},
		{"kill -9 of everything on the leader", true, func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.KillAll() }, restart, false},
		{"SIGSTOP for longer than the lease", false, func(ctx context.Context, _ *cluster, n *nodes.Node) error {
			err := n.Pause()
			nodes.Sleep(ctx, beyondLease)
			return err
		}, func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.Resume() }, false},
		{
			"cable cut", false, func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.Host.SetLinks(false) },
			func(_ context.Context, _ *cluster, n *nodes.Node) error { return n.Host.SetLinks(true) }, false,
		},
		{"one-way loss: incoming packets", false, disturb(dropIncoming, 0), heal, true},
		{"one-way loss: outgoing packets", false, disturb(dropOutgoing, 0), heal, true},
		{"partition of the leader", true, disturb(partition, 1), heal, false},
	}
}

// A group survives the failure of its node, also if that is the leader. It never runs twice, it
// comes online again, and no acknowledged write is lost.
func TestFailover(t *testing.T) {
	seed := newSeed(t)
	c := start(t, nodes.FaultOptions{Disks: true})
	g := beats.NewGroup(t, c.Cluster, "failover")
	ctx := t.Context()
	for round := range soak.Rounds(t, 1, 50) {
		for i, tr := range ownerFaults() {
			l := startLoad(t, c, fmt.Sprintf("failover %d %d", round, i), seed+uint64(100*round+i))
			if err := l.more(ctx, 20); err != nil {
				t.Fatal(err)
			}
			took, err := c.failOver(ctx, g, tr)
			if err != nil {
				t.Fatalf("%s: %v", tr.name, err)
			}
			if err = l.more(ctx, 20); err != nil {
				t.Fatal(err)
			}
			gap, runs, err := g.ShortestGap()
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s: out for %s; %s; shortest gap of %d runs so far %s", tr.name, took, summary(l.check(t)), runs, gap)
			if gap <= 0 {
				t.Errorf("%s: two nodes ran a resource at the same time, for %s", tr.name, -gap)
			}
			if t.Failed() {
				return
			}
		}
	}
}

// failOver injects one fault, heals it and waits until the cluster has recovered. It returns the
// group's outage.
func (c *cluster) failOver(ctx context.Context, g *beats.Group, tr ownerFault) (time.Duration, error) {
	n, err := c.victim(ctx, g, tr.leader)
	if err != nil {
		return 0, err
	}
	since := beats.BootTime()
	if err = tr.begin(ctx, c, n); err != nil {
		return 0, err
	}
	var others []*nodes.Node
	for _, o := range c.Nodes {
		if o != n {
			others = append(others, o)
		}
	}
	took := time.Duration(0)
	if !tr.stays {
		took, err = g.AwaitRestart(ctx, since)
		if err == nil {
			_, err = g.AwaitOnline(ctx, others...)
		}
	} else {
		nodes.Sleep(ctx, beyondLease)
	}
	if err != nil {
		return 0, fmt.Errorf("%s, on %s: %w", tr.name, n.Name, err)
	}
	if err = errors.Join(tr.end(ctx, c, n), c.Ready(ctx)); err != nil {
		return 0, err
	}
	_, err = g.AwaitOnline(ctx, c.Nodes...)
	if from, to, oerr := g.Outage(since); oerr == nil {
		took = time.Duration(to - max(from, since))
	}
	return took, err
}

// victim waits until all three votes count, and returns the group's owner. If leader is set, it
// first moves the group to the leader.
func (c *cluster) victim(ctx context.Context, g *beats.Group, leader bool) (n *nodes.Node, err error) {
	err = nodes.Poll(ctx, nodes.Patience, func() error {
		n, err = g.AwaitOnline(ctx, c.Nodes...)
		if err == nil && leader {
			n, err = c.Leader(ctx)
		}
		if err == nil && leader {
			err = g.Move(ctx, n)
		}
		if err == nil {
			err = c.ThreeVotes(ctx)
		}
		if err != nil {
			return err
		}
		// The owner may have lost its lease, and the group, during the wait for the votes.
		owner, lost := g.AwaitOnline(ctx, c.Nodes...)
		if lost == nil && owner != n {
			lost = fmt.Errorf("%s has moved from %s to %s", g.Name, n.Name, owner.Name)
		}
		return lost
	})
	return n, err
}
