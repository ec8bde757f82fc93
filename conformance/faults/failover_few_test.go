//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// Two nodes and a witness survive the failure of either node, and of the witness.
func TestFailoverTwoNodesAndWitness(t *testing.T) {
	c := start(t, nodes.FaultOptions{Nodes: 2, Witness: true})
	g := beats.NewGroup(t, c.Cluster, "witnessed")
	ctx := t.Context()
	all := ownerFaults()
	wanted := []string{"kill -9 of everything on a node", "kill -9 of everything on the leader", "cable cut"}
	if soak.Wanted() {
		wanted = nil
		for _, tr := range all {
			wanted = append(wanted, tr.name)
		}
	}
	for range soak.Rounds(t, 1, 50) {
		for _, tr := range all {
			if !slices.Contains(wanted, tr.name) {
				continue
			}
			took, err := c.failOver(ctx, g, tr)
			if err != nil {
				t.Fatalf("%s: %v", tr.name, err)
			}
			t.Logf("%s: out for %s", tr.name, took)
			expectNoOverlap(t, g)
		}
		unlessStalled(t, func() error { return c.withoutWitness(ctx, g) })
	}
}

// withoutWitness kills and restarts the witness, and returns an error unless the group kept running.
func (c *cluster) withoutWitness(ctx context.Context, g *beats.Group) error {
	if err := c.redundant(ctx); err != nil {
		return err
	}
	_, before, err := g.ShortestGap()
	if err = errors.Join(err, c.Witness.KillAll()); err != nil {
		return err
	}
	nodes.Sleep(ctx, beyondLease)
	_, offline := g.AwaitOnline(ctx, c.Nodes...)
	_, after, err := g.ShortestGap()
	if err == nil && after != before {
		err = fmt.Errorf("the loss of the witness has restarted %d applications", after-before)
	}
	return errors.Join(offline, err, c.Witness.Start())
}

// A node that has lost all others runs nothing until an administrator forces quorum on it. The
// other nodes rejoin its cluster when they return.
func TestFailoverForced(t *testing.T) {
	c := start(t, nodes.FaultOptions{})
	g := beats.NewGroup(t, c.Cluster, "forced")
	ctx := t.Context()
	for round := range soak.Rounds(t, 1, 20) {
		survivor := c.Nodes[round%len(c.Nodes)]
		if err := g.Move(ctx, survivor); err != nil {
			t.Fatal(err)
		}
		// Pause both nodes first so that they fail together. If they failed one after the other,
		// the first one's vote would be dropped and the survivor could keep the quorum.
		err := c.ThreeVotes(ctx)
		for _, lose := range []func(*nodes.Node) error{(*nodes.Node).Pause, (*nodes.Node).KillAll} {
			for _, n := range c.Nodes {
				if n != survivor {
					err = errors.Join(err, lose(n))
				}
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		// Without a majority the node must stop its resources and must not restart them.
		if err = awaitStopped(ctx, g); err != nil {
			t.Fatal(err)
		}
		err = errors.Join(survivor.KillAll(), survivor.StartWith("run", "--force-quorum", "--confirm", survivor.Name), survivor.Ready(ctx))
		if err != nil {
			t.Fatal(err)
		}
		owner, err := g.AwaitOnline(ctx, survivor)
		if err != nil || owner != survivor {
			t.Fatalf("alone: %v on %v", err, owner)
		}
		for _, n := range c.Nodes {
			if n != survivor {
				if err = n.Start(); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err = c.Ready(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err = g.AwaitOnline(ctx, c.Nodes...); err != nil {
			t.Fatal(err)
		}
		expectNoOverlap(t, g)
	}
}

// After all nodes were off, the group comes online again, whether they start together or in any
// order.
func TestFailoverColdStart(t *testing.T) {
	c := start(t, nodes.FaultOptions{})
	g := beats.NewGroup(t, c.Cluster, "cold")
	ctx := t.Context()
	orders := [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}, {0, 2, 1}, {1, 2, 0}, {2, 0, 1}}
	for round := range soak.Rounds(t, 1, 8) {
		for i := range soak.Count(2, len(orders)+1) {
			// Two nodes can restart the cluster without the third only if all three had votes.
			err := errors.Join(c.ThreeVotes(ctx), c.each((*nodes.Node).KillAll))
			if err != nil {
				t.Fatal(err)
			}
			name := "together"
			if i == 0 {
				err = c.each((*nodes.Node).Start)
			} else {
				order := orders[(i+round)%len(orders)]
				name = fmt.Sprint("in the order ", order)
				err = c.startInOrder(ctx, order)
			}
			if err = errors.Join(err, c.Ready(ctx)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if _, err = g.AwaitOnline(ctx, c.Nodes...); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			expectNoOverlap(t, g)
		}
	}
}
