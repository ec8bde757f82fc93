//go:build long

package bench

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// BenchmarkLeaderKill measures the time from kill -9 of the leader until a write succeeds on any
// other node.
func BenchmarkLeaderKill(b *testing.B) {
	b.Run("nodes=3", func(b *testing.B) {
		c := nodes.StartForFaults(b, nodes.FaultOptions{Loopback: true})
		var took []time.Duration
		for b.Loop() {
			took = append(took, leaderless(b, c))
		}
		for len(took) < minKills {
			took = append(took, leaderless(b, c))
		}
		reportWindows(b, took)
	})
}

const minKills = 10

func reportWindows(b *testing.B, took []time.Duration) {
	b.Helper()
	slices.Sort(took)
	b.ReportMetric(milliseconds(took[len(took)/2]), "ms/median")
	b.ReportMetric(milliseconds(took[0]), "ms/min")
	b.ReportMetric(milliseconds(took[len(took)-1]), "ms/max")
	b.ReportMetric(float64(len(took)), "kills")
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// leaderless kills the leader and returns the time until a write succeeds.
func leaderless(tb testing.TB, c *nodes.Cluster) time.Duration {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), nodes.Patience)
	defer cancel()
	leader, err := c.Leader(ctx)
	if err != nil {
		tb.Fatal(err)
	}
	sessions := make([]*rawrpc.Session, len(c.Nodes))
	for i, n := range c.Nodes {
		if err = writeOn(ctx, n, &sessions[i]); err != nil {
			tb.Fatal(err)
		}
	}
	began := time.Now()
	if err = leader.Kill(); err != nil {
		tb.Fatal(err)
	}
	first := make(chan time.Duration, len(c.Nodes))
	attempts, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		if n == leader {
			continue
		}
		wg.Go(func() {
			if nodes.Poll(attempts, nodes.Patience, func() error { return writeOn(attempts, n, &sessions[i]) }) == nil {
				first <- time.Since(began)
			}
		})
	}
	var took time.Duration
	select {
	case took = <-first:
	case <-ctx.Done():
		tb.Fatal("no write succeeded")
	}
	tb.Logf("%s: leader %s killed, writes resume after %s", began.Format(time.RFC3339Nano), leader.Name, took)
	stop()
	wg.Wait()
	for _, s := range sessions {
		if s != nil {
			s.Close()
		}
	}
	if err := errors.Join(leader.Revive(ctx), c.Ready(ctx)); err != nil {
		tb.Fatal(err)
	}
	return took
}

// writeOn writes a value on a node. It reuses the session *s until a call fails.
func writeOn(ctx context.Context, n *nodes.Node, s **rawrpc.Session) (err error) {
	if *s == nil {
		if *s, err = n.Connect(ctx, nodes.LongTimeout); err != nil {
			return err
		}
	}
	if err = (*s).SetValue("", "Leaderless", []byte("x")); err != nil {
		(*s).Close()
		*s = nil
	}
	return err
}
