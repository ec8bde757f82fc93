package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
	"clusd/opnums/wire"
)

// clean is a trouble for measuring: no client works meanwhile.
type clean struct {
	name   string
	leader bool // the group's node leads; else it does not
	trouble
}

// BenchmarkFailover measures how long a group of three dependent applications is out: from the trouble to the first beat of the
// last member on another node; for a planned move, from its last beat to the next. Medians of 10, or of FAILOVER_ROUNDS.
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
	c := newHosts(b, clusterSize, true)
	c.timing = profile
	if err := c.form(ctx); err != nil {
		b.Fatal(err)
	}
	g := newGroup(b, c, "bench-"+profile)
	all := troubles()
	find := func(name string) trouble {
		return all[slices.IndexFunc(all, func(t trouble) bool { return t.name == name })]
	}
	process, whole, cable := find("kill -9 of clusd"), find("kill -9 of everything on a node"), find("cable cut")
	for _, m := range []clean{
		{"node", false, whole},
		{"node-leader", true, whole},
		{"clusd", false, process},
		{"clusd-leader", true, process},
		{"cable", false, cable},
		{"cable-leader", true, cable},
	} {
		b.Run(m.name, func(b *testing.B) {
			measure(b, rounds, func() (time.Duration, error) { return g.timed(ctx, m) })
		})
	}
	b.Run("move", func(b *testing.B) {
		measure(b, rounds, func() (time.Duration, error) { return g.moved(ctx) })
	})
	b.Run("restart", func(b *testing.B) {
		c.ask(b, c.nodes[0], func(s *session) error { return s.setRestarts(g.name + "-2") })
		measure(b, rounds, func() (time.Duration, error) { return g.restarted(ctx) })
	})
	margin, runs, err := g.margin()
	if err != nil || margin <= 0 {
		b.Errorf("shortest gap %s: %v", margin, err)
	}
	b.Logf("shortest gap of %d runs: %s", runs, margin)
	if profile != "fast" { // the fast profile wakes idle nodes most often
		return
	}
	hold(ctx, 70*time.Second) // until all of them have given back what only the work needed
	for _, n := range c.nodes {
		most, cpu := n.idle(b, 10*time.Second)
		b.Logf("%s: %d KiB resident in all daemons, %.2f %% of a core while idle", n.name(), most.resident>>10, cpu)
	}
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

// timed has one trouble happen to a node that leads, or to one that does not.
func (g *group) timed(ctx context.Context, m clean) (time.Duration, error) {
	n, err := g.c.leader(ctx)
	if err != nil {
		return 0, err
	}
	if !m.leader {
		n = g.c.nodes[(n.index+1)%len(g.c.nodes)]
	}
	if err = g.settle(ctx, n); err != nil {
		return 0, err
	}
	hold(ctx, time.Second)
	since := bootTime()
	if err = m.begin(ctx, g.c, n); err != nil {
		return 0, err
	}
	var took time.Duration
	err = nodes.Poll(ctx, readyTimeout, func() error {
		_, to, oerr := g.outage(since)
		took = time.Duration(to - since)
		return oerr
	})
	if err = errors.Join(err, m.end(ctx, g.c, n), g.c.ready(ctx)); err != nil {
		return 0, err
	}
	_, err = g.online(ctx, g.c.nodes...)
	return took, err
}

// moved moves the group to the next node.
func (g *group) moved(ctx context.Context) (time.Duration, error) {
	owner, err := g.online(ctx, g.c.nodes...)
	if err != nil {
		return 0, err
	}
	hold(ctx, 500*time.Millisecond)
	since := bootTime()
	if err = g.move(ctx, owner, g.c.nodes[(owner.index+1)%len(g.c.nodes)]); err != nil {
		return 0, err
	}
	var took time.Duration
	err = nodes.Poll(ctx, readyTimeout, func() error {
		list, rerr := stints(g.beats[len(g.beats)-1])
		if rerr != nil {
			return rerr
		}
		last := len(list) - 1
		if last < 1 || list[last].first < since {
			return fmt.Errorf("%s has not moved", g.name)
		}
		took = time.Duration(list[last].first - list[last-1].last)
		return nil
	})
	return took, err
}

// setRestarts has a resource restarted at once, as often as it fails.
func (s *session) setRestarts(resource string) error {
	var r wire.OpenResourceOut
	if err := s.call(8, &wire.OpenResourceIn{ResourceName: resource}, &r, &r.Status); err != nil {
		return err
	}
	var id wire.GetResourceIDOut
	if err := s.call(14, &wire.GetResourceIDIn{Resource: r.Resource}, &id, &id.Status); err != nil {
		return err
	}
	key, err := s.openKey(`Resources\` + id.ID)
	if err != nil {
		return err
	}
	return errors.Join(s.setNumber(key, "RestartDelay", 0), s.setNumber(key, "RestartThreshold", 0xffff), s.closeKey(key))
}

// restarted kills the last member, and measures until it runs again.
func (g *group) restarted(ctx context.Context) (time.Duration, error) {
	if _, err := g.online(ctx, g.c.nodes...); err != nil {
		return 0, err
	}
	hold(ctx, 500*time.Millisecond)
	list, err := stints(g.beats[len(g.beats)-1])
	if err != nil {
		return 0, err
	}
	since := bootTime()
	if err = unix.Kill(list[len(list)-1].process, unix.SIGKILL); err != nil {
		return 0, err
	}
	var took time.Duration
	err = nodes.Poll(ctx, readyTimeout, func() error {
		_, to, oerr := g.outage(since)
		took = time.Duration(to - since)
		return oerr
	})
	return took, err
}
