package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// BenchmarkLeaderKill measures the time without a leader: from kill -9 of it to the end of the
// next change that succeeds, on any node. A cluster of one gets its node started again at once.
func BenchmarkLeaderKill(b *testing.B) {
	b.Run(fmt.Sprint("nodes=", clusterSize), func(b *testing.B) {
		c := newCluster(b, false)
		var took []time.Duration
		for b.Loop() {
			took = append(took, c.leaderless(b))
		}
		for len(took) < leaderKills {
			took = append(took, c.leaderless(b))
		}
		reportWindows(b, took)
	})
}

const leaderKills = 10 // at least

func reportWindows(b *testing.B, took []time.Duration) {
	b.Helper()
	slices.Sort(took)
	b.ReportMetric(milliseconds(took[len(took)/2]), "ms/median")
	b.ReportMetric(milliseconds(took[0]), "ms/min")
	b.ReportMetric(milliseconds(took[len(took)-1]), "ms/max")
	b.ReportMetric(float64(len(took)), "kills")
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// leaderless kills the leader and gives the time until a change succeeds.
func (c *cluster) leaderless(tb testing.TB) time.Duration {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), readyTimeout)
	defer cancel()
	leader, err := c.leader(ctx)
	if err != nil {
		tb.Fatal(err)
	}
	sessions := make([]*session, len(c.nodes))
	for i, n := range c.nodes {
		if err = changeOn(ctx, n, &sessions[i]); err != nil {
			tb.Fatal(err)
		}
	}
	began := time.Now()
	err = leader.kill()
	if len(c.nodes) == 1 {
		err = errors.Join(err, leader.start())
	}
	if err != nil {
		tb.Fatal(err)
	}
	first := make(chan time.Duration, len(c.nodes))
	attempts, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for i, n := range c.nodes {
		if n == leader && len(c.nodes) > 1 {
			continue
		}
		wg.Go(func() {
			if nodes.Poll(attempts, readyTimeout, func() error { return changeOn(attempts, n, &sessions[i]) }) == nil {
				first <- time.Since(began)
			}
		})
	}
	var took time.Duration
	select {
	case took = <-first:
	case <-ctx.Done():
		tb.Fatal("no change succeeded")
	}
	tb.Logf("%s: leader %s killed, changes go on after %s", began.Format(time.RFC3339Nano), leader.name(), took)
	stop()
	wg.Wait()
	for _, s := range sessions {
		if s != nil {
			s.close()
		}
	}
	if err := errors.Join(leader.revive(ctx), c.ready(ctx)); err != nil {
		tb.Fatal(err)
	}
	return took
}

// changeOn makes a change on a node, with a session that is kept for the next as long as it works.
func changeOn(ctx context.Context, n *node, s **session) (err error) {
	if *s == nil {
		if *s, err = connect(ctx, n, patient); err != nil {
			return err
		}
	}
	if err = (*s).setValue("", "Leaderless", []byte("x")); err != nil {
		(*s).close()
		*s = nil
	}
	return err
}
