//go:build system || long

package clusdb

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// One of three nodes needs a snapshot, and is killed at each crash point of its installation. The
// node returns, and no acknowledged write is lost.
func TestCrashPointsOfRestore(t *testing.T) {
	t.Parallel()
	atEach(t, killAt, "after snapshot received", "after received mark", "after old tree removed", "after tree rebuilt")
}

// killAt restores a node from the files that it had when it passed a point. The old instance runs a
// little longer, so it is partitioned from then on.
func killAt(w *world, point string, victim uint64) {
	killed := w.home(victim) + ".killed"
	var armed, hit atomic.Bool
	w.hook = func(id uint64, p string) {
		if id != victim || p != point || !armed.CompareAndSwap(true, false) {
			return
		}
		w.isolate(victim, true)
		<-time.After(50 * time.Millisecond) // lets its other goroutines finish writing
		if err := os.CopyFS(killed, os.DirFS(w.home(victim))); err != nil {
			w.t.Error(err)
		}
		hit.Store(true)
	}
	w.three()
	survivor := w.node(victim%3 + 1)
	n := uint32(0)
	write := func(db *DB) {
		w.t.Helper()
		for range 5 {
			w.set(db, fmt.Sprint("n", n), n)
			n++
		}
	}
	write(w.node(victim))
	w.isolate(victim, true)
	<-time.After(2 * time.Second)
	w.until("the others serve", survivor.holding.isServing)
	w.outrun(survivor)
	write(survivor)
	armed.Store(true)
	w.isolate(victim, false)
	w.until("the node is killed "+point, hit.Load)
	w.crash(victim)
	w.until("the others serve again", survivor.holding.isServing)
	write(survivor)
	if err := os.RemoveAll(w.home(victim)); err != nil {
		w.t.Fatal(err)
	}
	if err := os.Rename(killed, w.home(victim)); err != nil {
		w.t.Fatal(err)
	}
	w.isolate(victim, false)
	back := w.open(victim)
	w.ready(back)
	w.equal()
	for i := range n {
		if v := w.get(back, fmt.Sprint("n", i)); v != i {
			w.t.Errorf("change %d of %d is lost", i, n)
		}
	}
}
