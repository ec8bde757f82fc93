package clusdb

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/conformance/soak"
	"clusd/internal/testkit/witnesstest"
)

// diskBytes gives each copy of the database a little more than 1 MiB.
const diskBytes = 18 << 20

func diskBubble(t *testing.T, f func(w *storeWorld)) {
	t.Helper()
	bubble(t, 1, func(w *world) {
		s := withStores(w)
		s.store.SetCapacity(diskBytes)
		s.build(2)
		s.store.Fail(witnesstest.Fault{Delay: 2 * time.Millisecond})
		f(s)
	})
}

// fill overwrites the values big0, big1, ... with 64 KiB each.
func (w *storeWorld) fill(db *DB, values int) {
	w.t.Helper()
	for i := range values {
		update(w.t, db, func(tx *registry.Tx) error {
			return tx.SetString(registry.Root, fmt.Sprint("big", i), strings.Repeat("x", 32<<10))
		})
	}
}

// A node that was off forms the cluster from the disk, with every acknowledged write. The nodes do
// that in turn, and never meet until the end.
func TestDiskHoldsDatabase(t *testing.T) {
	t.Parallel()
	diskBubble(t, func(w *storeWorld) {
		n := uint32(1)
		w.set(w.node(1), "n", n)
		if s := w.node(1).WitnessStatus(); !s.HoldsDatabase || w.store.AreaBytes() != 0 {
			t.Errorf("with both nodes up: %+v, and %d bytes on the disk", s, w.store.AreaBytes())
		}
		w.crash(2)
		for round, id := range []uint64{1, 2, 1} {
			db := w.node(id)
			w.mustWrite(db)
			for range 1 + 10*(round%2) { // enough to fill an area
				w.fill(db, 2)
			}
			n++
			w.set(db, "n", n)
			if round == 2 {
				w.leave(id)
			} else {
				w.crash(id)
			}
			db = w.open(3 - id)
			w.mustWrite(db)
			if got := w.get(db, "n"); got != n {
				t.Fatalf("round %d: n is %d, want %d", round, got, n)
			}
		}
		w.open(1)
		w.allVote()
		w.equal()
	})
}

// A node that is cut off does not take the database while the other one shows signs of life. If it
// did, the two would take the cluster from each other for ever.
func TestDiskSignOfLife(t *testing.T) {
	t.Parallel()
	diskBubble(t, func(w *storeWorld) {
		a, b := w.node(1), w.node(2)
		w.isolate(1, true)
		w.mustWrite(b)
		w.set(b, "n", 1)
		term, _ := b.Leads()
		w.watchLeases(10 * time.Second)
		if now, leads := b.Leads(); !leads || now != term || a.WitnessStatus().WaitsFor != "NODE2" {
			t.Fatalf("node 2 led term %d, and is now in term %d; node 1: %+v", term, now, a.WitnessStatus())
		}
		w.crash(2)
		w.mustWrite(a)
		if n := w.get(a, "n"); n != 1 {
			t.Errorf("n is %d", n)
		}
	})
}

// Without a usable copy, a disk acts as a share does.
func TestDiskWithoutCopy(t *testing.T) {
	t.Parallel()
	diskBubble(t, func(w *storeWorld) {
		w.crash(2)
		w.mustWrite(w.node(1))
		w.crash(1)
		w.store.SetCapacity(diskBytes) // erases the copy
		b := w.open(2)
		err := w.writes(b, 6*time.Second)
		if s := b.WitnessStatus(); !errors.Is(err, ErrNotReady) || s.WaitsFor != "NODE1" || !strings.Contains(s.DatabaseProblem, "no copy") {
			t.Fatalf("write: %v; %+v", err, s)
		}
		a := w.open(1)
		w.allVote()
		w.fill(a, 20)
		w.lead(a)
		w.crash(2)
		w.vote("NODE1")
		w.mustWrite(a)
		if s := a.WitnessStatus(); s.HoldsDatabase || !strings.Contains(s.DatabaseProblem, "does not fit") {
			t.Errorf("a database that is too large: %+v", s)
		}
	})
}

// Under load, the nodes lose each other and then fail in turn, at random moments. The one that is
// left always goes on from the disk, and no client sees the database go back.
func TestDiskInVirtualTime(t *testing.T) {
	t.Parallel()
	seeds := 1
	if soak.Wanted() {
		seeds = 300
	}
	eachSeed(t, seeds, func(t *testing.T, seed uint64) {
		t.Helper()
		bubble(t, seed, func(world *world) {
			s, w := newStoreSoak(world, seed, 2, true)
			s.end = time.Now().Add(25 * time.Second)
			defer s.wg.Wait()
			s.wg.Go(s.watch)
			for n := range uint64(2) {
				s.wg.Go(func() { s.client(rand.New(rand.NewPCG(seed, n))) })
			}
			pause := func() { <-time.After(time.Second + time.Duration(s.rnd.Int64N(int64(time.Second)))) }
			pause()
			s.cutOff(1, 2)
			for active := uint64(2); time.Now().Before(s.end); active = 3 - active {
				w.mustWrite(w.node(active))
				pause()
				w.crash(active)
				if s.rnd.IntN(2) == 0 {
					w.crash(3 - active)
					w.open(3 - active)
				}
				w.mustWrite(w.node(3 - active))
				w.open(active)
			}
			s.wg.Wait()
			s.heal()
			w.allVote()
			s.settled()
		})
	})
}
