//go:build system || long

package clusdb

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/conformance/soak"
)

// TestVirtualTime runs clients on all nodes under partitions, crashes, restarts, slow disks and
// packet loss. SOAK=1 runs 200 worlds of one hour. SEED=n runs one world, and LENGTH=1m sets its
// duration.
func TestVirtualTime(t *testing.T) {
	t.Parallel()
	seeds, length := 10, 20*time.Second
	switch {
	case testing.Short():
		seeds = 3
	case soak.Wanted():
		seeds, length = 200, time.Hour
	}
	if d, err := time.ParseDuration(os.Getenv("LENGTH")); err == nil {
		length = d
	}
	eachSeed(t, seeds, func(t *testing.T, seed uint64) {
		t.Helper()
		worldOf(t, seed, 3+int(seed%2)*2, length)
	})
}

// worldOf runs one world in virtual time.
func worldOf(t *testing.T, seed uint64, nodes int, length time.Duration) {
	t.Helper()
	bubble(t, seed, func(w *world) {
		if os.Getenv("SEED") == "" {
			w.log = zerolog.Nop()
		} else {
			w.log = w.log.Level(zerolog.DebugLevel)
		}
		s := &faultSoak{world: w, failed: map[string]int{}, slow: map[uint64]time.Duration{}, down: map[uint64]bool{}}
		w.hook, w.doze = s.stall, time.Duration(seed%3)*20*time.Millisecond
		if s.rest = 60 * time.Millisecond; length > time.Minute { // a long run has enough operations at a lower rate
			s.rest = 400 * time.Millisecond
		}
		first := w.form()
		for i := 2; i <= nodes; i++ {
			w.ready(w.join(first, fmt.Sprint("NODE", i), false))
		}
		for id := range w.all() {
			w.homes[id] = struct{}{}
		}
		for i := range soakKeys {
			err := first.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
				id, _, err := tx.CreateKey(registry.Root, fmt.Sprint("soak", i), nil)
				s.keys = append(s.keys[:i], id)
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		s.run(seed, length)
	})
}

// TestMembersInVirtualTime combines restarts, clean stops, partitions, packet loss, joins,
// evictions and replacements. The clusters have 3, 5 or 9 nodes, or 2 and a witness. SOAK=1 runs
// 500 worlds. SEED=n runs one world, and LENGTH=1m sets its duration.
func TestMembersInVirtualTime(t *testing.T) {
	t.Parallel()
	seeds, length := 20, 6*time.Second
	switch {
	case testing.Short():
		seeds, length = 4, 3*time.Second
	case soak.Wanted():
		seeds, length = 500, 5*time.Minute
	}
	if d, err := time.ParseDuration(os.Getenv("LENGTH")); err == nil {
		length = d
	}
	eachSeed(t, seeds, func(t *testing.T, seed uint64) {
		t.Helper()
		membersOf(t, seed, []int{2, 3, 5, 9}[seed%4], length, false)
	})
}

// TestMembersAndGossip extends TestMembersInVirtualTime with pauses, and with memberlist on the
// same network. Leases and the serving set must follow their rules, gossip must converge within its
// bound after the faults, and no healthy node may be declared Down. SOAK=1 runs 500 worlds.
func TestMembersAndGossip(t *testing.T) {
	t.Parallel()
	seeds, length := 20, 4*time.Second
	switch {
	case testing.Short():
		seeds, length = 2, 2*time.Second
	case soak.Wanted():
		seeds, length = 500, 2*time.Minute
	}
	if d, err := time.ParseDuration(os.Getenv("LENGTH")); err == nil {
		length = d
	}
	eachSeed(t, seeds, func(t *testing.T, seed uint64) {
		t.Helper()
		membersOf(t, seed+1000, []int{2, 3, 5, 9}[seed%4], length, true)
	})
}

// membersOf runs one world with the given number of nodes. Two nodes get a witness.
func membersOf(t *testing.T, seed uint64, nodes int, length time.Duration, gossip bool) {
	t.Helper()
	bubble(t, seed, func(w *world) {
		if os.Getenv("SEED") == "" {
			w.log = zerolog.Nop()
		} else {
			w.log = w.log.Level(zerolog.DebugLevel)
		}
		s := &memberSoak{
			faultSoak: &faultSoak{world: w, failed: map[string]int{}, slow: map[uint64]time.Duration{}, down: map[uint64]bool{}},
			rnd:       rand.New(rand.NewPCG(seed, 3)), done: map[string]int{}, names: nodes,
		}
		w.hook, w.doze = s.stall, time.Duration(seed%3)*20*time.Millisecond
		if gossip {
			s.detectors = &detectors{w: w, all: map[uint64]*detectorRun{}, socks: map[netip.Addr]*sock{}}
			w.opened, w.ended = s.detectors.open, s.detectors.crash
			defer s.detectors.end()
		}
		if nodes == 2 {
			w.pair()
		} else {
			first := w.form()
			for i := 2; i <= nodes; i++ {
				w.ready(w.join(first, fmt.Sprint("NODE", i), false))
			}
		}
		for id := range w.all() {
			w.homes[id] = struct{}{}
		}
		s.run(length)
	})
}
