//go:build system || long

package faults

import (
	"context"
	"fmt"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
)

// expectNoOverlap checks that the group never ran on two nodes, and logs the shortest gap.
func expectNoOverlap(tb testing.TB, g *beats.Group) {
	tb.Helper()
	gap, runs, err := g.ShortestGap()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Logf("shortest gap of %d runs %s", runs, gap)
	if gap <= 0 {
		tb.Fatalf("two nodes ran a resource at the same time, for %s", -gap)
	}
}

// awaitStopped waits until no application of the group has written a beat for longer than a lease.
func awaitStopped(ctx context.Context, g *beats.Group) error {
	return nodes.Poll(ctx, nodes.Patience, func() error {
		before, err := lastBeat(g)
		if err != nil {
			return err
		}
		nodes.Sleep(ctx, beyondLease)
		after, err := lastBeat(g)
		if err == nil && after != before {
			err = fmt.Errorf("%s still runs", g.Name)
		}
		return err
	})
}

// lastBeat returns the time of the group's latest beat, in nanoseconds of CLOCK_BOOTTIME.
func lastBeat(g *beats.Group) (last int64, err error) {
	for _, file := range g.Files {
		list, err := beats.Runs(file)
		if err != nil {
			return 0, err
		}
		for _, s := range list {
			last = max(last, s.Last)
		}
	}
	return last, nil
}

// startInOrder starts the nodes one by one, each when the previous one answers `clusd status`. It
// starts the last node only when the others serve clients.
func (c *cluster) startInOrder(ctx context.Context, order []int) error {
	for i, at := range order {
		n := c.Nodes[at]
		if err := n.Start(); err != nil {
			return err
		}
		err := n.AwaitStatus(ctx)
		for _, before := range order[:i+1] {
			if err == nil && i == len(order)-2 {
				err = c.Nodes[before].Ready(ctx)
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	return nil
}
