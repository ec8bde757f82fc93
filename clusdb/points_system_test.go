//go:build system || long

package clusdb

import (
	"bytes"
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

// large returns a change that exceeds one Badger transaction. It either writes blindly or reads
// back what it wrote.
func large(reads bool) func(tx *registry.Tx) error {
	return func(tx *registry.Tx) error {
		for i := range 3 {
			if err := tx.SetValue(registry.Root, fmt.Sprint("large", i), registry.TypeBinary, bytes.Repeat([]byte{byte(i)}, registry.MaxValueSize)); err != nil {
				return err
			}
		}
		if !reads {
			return nil
		}
		if _, err := tx.Value(registry.Root, "large2"); err != nil {
			return errors.New("this is what the caller makes of it")
		}
		return tx.SetDWord(registry.Root, "read", 1)
	}
}

func crashRestore(w *world, point string, bare, restored bool) {
	backup := w.backedUp()
	w.end()
	dir := w.home(1)
	if bare {
		dir = w.bare()
	}
	r := w.prepareRestore(dir, backup, RestoreOptions{Node: "NODE1"})
	r.hook = func(p string) {
		if p == point {
			panic(point) // no deferred call of Commit changes a file
		}
	}
	func() {
		defer func() {
			if p := recover(); p != point {
				w.t.Fatalf("ended with %v", p)
			}
		}()
		r.Commit(context.Background())
	}()
	r.Close()
	if there, err := Exists(dir); err != nil || there != (restored || !bare) {
		w.t.Fatalf("a database exists: %t, %v", there, err)
	}
	if !restored && !bare {
		w.ready(w.open(1), w.open(2), w.open(3))
		if db := w.node(1); w.get(db, "n") != 2 || db.Epoch() != firstEpoch {
			w.t.Error("the old replica has changed")
		}
	}
	var db *DB
	if restored {
		db = w.openRestored(dir, r.Epoch)
	} else {
		_, db = w.restoreCluster(dir, backup, RestoreOptions{Node: "NODE1"})
	}
	if cred, err := loadCredentials(db.o.Dir); err != nil || uint64(cred.Copy) != db.copyID() {
		w.t.Errorf("credentials %v: %v", cred, err)
	}
	w.follow(db, 2, 3)
	if n := w.get(w.node(2), "n"); n != 1 {
		w.t.Errorf("n is %d", n)
	}
}
