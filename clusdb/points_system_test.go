//go:build system || long

package clusdb

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"clusd/clusdb/registry"
)

// One of three nodes, leader or follower, dies at each crash point. The others keep serving, the
// node returns, and no acknowledged write is lost.
func TestCrashPointsOfThree(t *testing.T) {
	t.Parallel()
	atEach(t, crashAt,
		"before log append", "after log append", "before badger commit", "after badger commit",
		"after snapshot file", "after badger sync", "after snapshot mark", "after log truncation",
	)
}

// atEach makes each of three nodes die at each point.
func atEach(t *testing.T, die func(w *world, point string, victim uint64), points ...string) {
	t.Helper()
	for i, point := range points {
		for victim := uint64(1); victim <= 3; victim++ {
			if testing.Short() && victim != uint64(i%3+1) {
				continue
			}
			t.Run(fmt.Sprint(strings.ReplaceAll(point, " ", "-"), "/copy", victim), func(t *testing.T) {
				bubble(t, uint64(i), func(w *world) { die(w, point, victim) })
			})
		}
	}
}

func crashAt(w *world, point string, victim uint64) {
	var armed, left atomic.Int64
	hit := make(chan struct{})
	w.hook = func(id uint64, p string) {
		if id == victim && p == point && armed.Load() == 1 && left.Add(-1) == 0 {
			close(hit)
			runtime.Goexit() // stop this goroutine here
		}
	}
	w.three()
	left.Store(3)
	if strings.Contains(point, "snapshot") || strings.Contains(point, "sync") || strings.Contains(point, "truncation") || strings.Contains(point, "tree") {
		left.Store(1)
	}
	armed.Store(1)
	n := uint32(0)
	write := func(size int) {
		for id := uint64(1); id <= 3; id++ {
			db := w.node(id)
			ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			err := db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error {
				return errors.Join(tx.SetDWord(registry.Root, fmt.Sprint("n", n), n), tx.SetValue(registry.Root, "blob", registry.TypeBinary, make([]byte, size)))
			})
			cancel()
			if err == nil {
				n++
			}
		}
	}
	if strings.Contains(point, "badger commit") { // a change that takes several transactions
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		_ = w.node(victim%3+1).Update(ctx, registry.Who{}, large(true)) // may have to wait for the victim
		cancel()
	}
	for tries := 0; ; tries++ {
		write(20_000)
		select {
		case <-hit:
		default:
			if tries < 200 {
				continue
			}
			w.t.Fatalf("%s was never passed", point)
		}
		break
	}
	w.crash(victim)
	survivor := w.node(victim%3 + 1)
	w.until("the others serve", survivor.holding.isServing)
	w.set(survivor, "other", 1)
	w.open(victim)
	w.until("the node is back", w.node(victim).holding.isServing)
	w.equal()
	for i := range n {
		if v := w.get(w.node(victim), fmt.Sprint("n", i)); v != i {
			w.t.Errorf("change %d of %d is lost", i, n)
		}
	}
}

// A crash at any point leaves the old replica or the new one, and the restore can be repeated.
func TestRestoreClusterCrashPoints(t *testing.T) {
	t.Parallel()
	for point, restored := range map[string][2]bool{ // on the same machine, and on a bare one
		"after key placed": {}, "after credentials": {}, "before ready mark": {}, "after ready mark": {false, true}, "between renames": {true, true},
	} {
		for bare, name := range []string{"same", "bare"} {
			t.Run(strings.ReplaceAll(point, " ", "-")+"/"+name, func(t *testing.T) {
				t.Parallel()
				bubble(t, 8, func(w *world) { crashRestore(w, point, bare == 1, restored[bare]) })
			})
		}
	}
}
