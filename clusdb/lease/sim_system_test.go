//go:build system || long

package lease_test

import (
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"clusd/conformance/soak"
)

// seeds returns how many worlds to simulate at a time: 500, or $SEEDS.
func seeds(t *testing.T) uint64 {
	t.Helper()
	s := os.Getenv("SEEDS")
	switch {
	case s == "" && testing.Short() && !soak.Wanted():
		return 100
	case s == "":
		return 500
	}
	n, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		t.Fatalf("SEEDS: %v", err)
	}
	return n
}

// simulate runs worlds up to seed n, and stops at the first failure. It returns that seed, the
// statistics and the violation.
func simulate(n uint64, without mutation) (seed uint64, total counts, err error) {
	var next atomic.Uint64
	next.Store(max(without.first, 1) - 1)
	var stop atomic.Bool
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for !stop.Load() {
				i := next.Add(1)
				if i > n {
					return
				}
				s := newSim(i, without)
				e := s.run()
				mu.Lock()
				total.add(s.count)
				if e != nil && (err == nil || i < seed) {
					seed, err = i, e
					stop.Store(true)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return seed, total, err
}

func TestSimulation(t *testing.T) {
	size, n, c := seeds(t), uint64(0), counts{}
	for range soak.Rounds(t, 1, 100) {
		seed, more, err := simulate(n+size, mutation{first: n + 1})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		n += size
		c.add(more)
	}
	t.Logf("%d worlds: %+v", n, c)
	// A world in which nothing happens proves nothing.
	for what, per := range map[string]float64{
		"leaders": float64(c.leaders), "ups": float64(c.up), "entered": float64(c.enter), "left the serving set": float64(c.leave),
		"writes": float64(c.writes) / 20, "reads": float64(c.reads) / 50, "refusals": float64(c.refused) * 20, "paused grants": float64(c.pausedGrants) * 4, "dormant nodes": float64(c.dormant) / 10,
		"resumed groups": float64(c.resumed) * 2, "takeovers": float64(c.takeovers),
		"down (a)": float64(c.down[1]), "down (b)": float64(c.down[2]) * 4, "down (c)": float64(c.down[3]) * 5,
	} {
		if n >= 500 && per < float64(n) {
			t.Errorf("too little of %s: %+v", what, c)
		}
	}
}
