//go:build long

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/wire"
)

// fault is a failure of the group's node. No client runs while it is measured.
type fault struct {
	name         string
	inject, heal func(*nodes.Node) error
}

// BenchmarkFailover measures the outage of a group of three dependent applications, from the fault
// until the last application runs on another node. For a planned move, the outage starts at that
// application's last beat. Each figure is the median of 10 rounds, or of FAILOVER_ROUNDS.
func BenchmarkFailover(b *testing.B) {
	for _, profile := range []string{"fast", "standard"} {
		b.Run(profile, func(b *testing.B) { benchmarkFailover(b, profile) })
	}
}

func benchmarkFailover(b *testing.B, profile string) {
	b.Helper()
	rounds := 10
	if n, err := strconv.Atoi(os.Getenv("FAILOVER_ROUNDS")); err == nil {
		rounds = n
	}
	ctx := b.Context()
	c := nodes.StartForFaults(b, nodes.FaultOptions{Disks: true, Timing: profile})
	g := beats.NewGroup(b, c, "bench-"+profile)
	setLinks := func(up bool) func(*nodes.Node) error {
		return func(n *nodes.Node) error { return n.Host.SetLinks(up) }
	}
	for _, f := range []fault{
		{"node", (*nodes.Node).KillAll, (*nodes.Node).Start},
		{"clusd", (*nodes.Node).Kill, (*nodes.Node).Start},
		{"cable", setLinks(false), setLinks(true)},
	} {
		b.Run(f.name, func(b *testing.B) {
			measure(b, rounds, func() (time.Duration, error) { return timeFailover(ctx, c, g, f, false) })
		})
		b.Run(f.name+"-leader", func(b *testing.B) {
			measure(b, rounds, func() (time.Duration, error) { return timeFailover(ctx, c, g, f, true) })
		})
	}
	b.Run("move", func(b *testing.B) {
		measure(b, rounds, func() (time.Duration, error) { return timeMove(ctx, c, g) })
	})
	b.Run("move-beside-5000", func(b *testing.B) {
		startForeign(b, 5000)
		measure(b, rounds, func() (time.Duration, error) { return timeMove(ctx, c, g) })
	})
	b.Run("restart", func(b *testing.B) {
		c.Nodes[0].Must(b, func(s *rawrpc.Session) error { return restartAtOnce(s, g.Name+"-2") })
		measure(b, rounds, func() (time.Duration, error) { return timeRestart(ctx, c, g) })
	})
	gap, runs, err := g.ShortestGap()
	if err != nil || gap <= 0 {
		b.Errorf("shortest gap %s: %v", gap, err)
	}
	b.Logf("shortest gap of %d runs: %s", runs, gap)
}

// startForeign starts idle processes that belong to no node. They end with the benchmark.
func startForeign(b *testing.B, count int) {
	b.Helper()
	for range count {
		cmd := exec.CommandContext(b.Context(), "sleep", "3600")
		if err := cmd.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = cmd.Wait() }) // killed
	}
	nodes.Sleep(b.Context(), 2*time.Second)
}

// measure reports the median and the worst.
func measure(b *testing.B, rounds int, one func() (time.Duration, error)) {
	b.Helper()
	var all []time.Duration
	for range rounds {
		d, err := one()
		if err != nil {
			b.Fatal(err)
		}
		all = append(all, d)
	}
	slices.Sort(all)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(all[len(all)/2].Milliseconds()), "median-ms")
	b.ReportMetric(float64(all[len(all)-1].Milliseconds()), "worst-ms")
}

// timeFailover moves the group to the leader or to a follower, injects the fault there, and returns
// the outage.
func timeFailover(ctx context.Context, c *nodes.Cluster, g *beats.Group, f fault, leader bool) (time.Duration, error) {
	n, err := c.Leader(ctx)
	if err != nil {
		return 0, err
	}
	if !leader {
		n = c.Next(n)
	}
	if err = g.Move(ctx, n); err != nil {
		return 0, err
	}
	nodes.Sleep(ctx, time.Second)
	since := beats.BootTime()
	if err = f.inject(n); err != nil {
		return 0, err
	}
	took, err := g.AwaitRestart(ctx, since)
	if err = errors.Join(err, f.heal(n), c.Ready(ctx)); err != nil {
		return 0, err
	}
	_, err = g.AwaitOnline(ctx, c.Nodes...)
	return took, err
}

// timeMove moves the group to the next node and returns the outage.
func timeMove(ctx context.Context, c *nodes.Cluster, g *beats.Group) (time.Duration, error) {
	owner, err := g.AwaitOnline(ctx, c.Nodes...)
	if err != nil {
		return 0, err
	}
	nodes.Sleep(ctx, 500*time.Millisecond)
	since := beats.BootTime()
	if err = g.StartMove(ctx, owner, c.Next(owner)); err != nil {
		return 0, err
	}
	var took time.Duration
	err = nodes.Poll(ctx, nodes.Patience, func() error {
		list, rerr := beats.Runs(g.Files[len(g.Files)-1])
		if rerr != nil {
			return rerr
		}
		last := len(list) - 1
		if last < 1 || list[last].First < since {
			return fmt.Errorf("%s has not moved", g.Name)
		}
		took = time.Duration(list[last].First - list[last-1].Last)
		return nil
	})
	return took, err
}

// restartAtOnce makes the cluster restart a resource without delay after every failure.
func restartAtOnce(s *rawrpc.Session, resource string) error {
	var r wire.OpenResourceOut
	if err := s.Call(8, &wire.OpenResourceIn{ResourceName: resource}, &r, &r.Status); err != nil {
		return err
	}
	var id wire.GetResourceIDOut
	if err := s.Call(14, &wire.GetResourceIDIn{Resource: r.Resource}, &id, &id.Status); err != nil {
		return err
	}
	key, err := s.OpenKey(`Resources\` + id.ID)
	if err != nil {
		return err
	}
	return errors.Join(s.SetNumber(key, "RestartDelay", 0), s.SetNumber(key, "RestartThreshold", 0xffff), s.CloseKey(key))
}

// timeRestart kills the last application and returns the time until it runs again.
func timeRestart(ctx context.Context, c *nodes.Cluster, g *beats.Group) (time.Duration, error) {
	if _, err := g.AwaitOnline(ctx, c.Nodes...); err != nil {
		return 0, err
	}
	nodes.Sleep(ctx, 500*time.Millisecond)
	list, err := beats.Runs(g.Files[len(g.Files)-1])
	if err != nil {
		return 0, err
	}
	since := beats.BootTime()
	if err = unix.Kill(list[len(list)-1].PID, unix.SIGKILL); err != nil {
		return 0, err
	}
	return g.AwaitRestart(ctx, since)
}
