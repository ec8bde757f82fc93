//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// TestDiskStall freezes the file systems of the databases for 6 s while a client writes, with a
// lease of 1 s. The applications run throughout, and none is restarted or moved.
func TestDiskStall(t *testing.T) {
	const stall = 6 * time.Second
	c := start(t, nodes.FaultOptions{Disks: true})
	g := beats.NewGroup(t, c.Cluster, "stall")
	ctx := t.Context()
	for _, all := range []bool{true, false} {
		leader := c.WaitLeader(t)
		if err := g.Move(ctx, leader); err != nil {
			t.Fatal(err)
		}
		_, before, err := g.ShortestGap()
		if err != nil {
			t.Fatal(err)
		}
		frozen, asked := []*nodes.Node{leader}, c.Next(leader)
		if all {
			frozen = c.Nodes
		}
		written, stop := keepWriting(ctx, asked)
		t.Cleanup(stop)
		moreWrites := func() error {
			want := written.Load() + 3
			return nodes.Poll(ctx, nodes.Patience, func() error {
				if written.Load() < want {
					return errors.New("no write completes")
				}
				return nil
			})
		}
		if err = moreWrites(); err != nil {
			t.Fatal(err)
		}
		err = whileFrozen(frozen, func() error {
			nodes.Sleep(ctx, time.Second)
			early := written.Load()
			nodes.Sleep(ctx, stall-time.Second)
			if berr := stillBeats(ctx, g); berr != nil {
				return berr
			}
			if !all {
				// Another node leads. Each of the others names the disk, and so does the node itself.
				named := nodes.Each(c.Nodes, func(n *nodes.Node) error { return n.AwaitProblem(ctx, "disk stalled: "+leader.Name) })
				return errors.Join(named, moreWrites())
			}
			if n := written.Load() - early; n > 0 {
				return fmt.Errorf("%d writes completed without a disk", n)
			}
			return nil
		})
		if err = errors.Join(err, moreWrites()); err != nil {
			t.Fatalf("%d disks frozen: %v", len(frozen), err)
		}
		stop()
		owner, err := g.AwaitOnline(ctx, c.Nodes...)
		if err != nil {
			t.Fatal(err)
		}
		gap, after, err := g.ShortestGap()
		if err != nil || gap <= 0 || after != before || owner != leader {
			t.Fatalf("%d disks frozen: %d restarts, owner %s became %s, shortest gap %s, error %v",
				len(frozen), after-before, leader.Name, owner.Name, gap, err)
		}
	}
	c.sameTrees(t)
}

// stillBeats waits until the last member of the group has written once more.
func stillBeats(ctx context.Context, g *beats.Group) error {
	since := beats.BootTime()
	return nodes.Poll(ctx, nodes.Patience, func() error {
		list, err := beats.Runs(g.Files[len(g.Files)-1])
		if err == nil && list[len(list)-1].Last < since {
			err = fmt.Errorf("%s does not run", g.Name)
		}
		return err
	})
}

// keepWriting writes a value on one node until stop is called, and counts the completed writes.
func keepWriting(ctx context.Context, n *nodes.Node) (written *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	written = &atomic.Int64{}
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if n.Try(ctx, func(s *rawrpc.Session) error { return s.SetNumber(s.Root, "stall"+strconv.Itoa(i%8), uint32(i)) }) == nil {
				written.Add(1)
			}
			nodes.Sleep(ctx, 5*time.Millisecond)
		}
	})
	return written, func() { cancel(); wg.Wait() }
}

// whileFrozen runs f while the disks of the nodes are frozen.
func whileFrozen(frozen []*nodes.Node, f func() error) error {
	each := func(flag string) error {
		errs := make([]error, len(frozen))
		var wg sync.WaitGroup
		for i, n := range frozen {
			wg.Go(func() { errs[i] = nodes.Command("", "fsfreeze", flag, n.Disk.Dir) })
		}
		wg.Wait()
		return errors.Join(errs...)
	}
	err := each("--freeze")
	if err == nil {
		err = f()
	}
	return errors.Join(err, each("--unfreeze"))
}
