//go:build system || long

package clusdb

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Whichever operation meets a bad block first, the replica gives no wrong answer, hands over
// leadership and rebuilds its store. It keeps its run lease, and watchers miss nothing.
func TestDamagedTable(t *testing.T) {
	t.Parallel()
	finders := map[string]func(w *world, db *DB){
		"read": func(w *world, db *DB) {
			if err := listFlipValues(w.t, db); !errors.Is(err, ErrDamaged) {
				w.t.Errorf("read: %v", err)
			}
		},
		"apply":      func(w *world, _ *DB) { setFlipValues(w.t, w.node(1), 2) },
		"snapshot":   func(_ *world, db *DB) { db.snapshotter.wantSnapshot() },
		"compaction": func(_ *world, db *DB) { db.tree.Load().Compact() },
		"scrub":      func(*world, *DB) {},
	}
	for name, find := range finders {
		for _, leads := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, leads=%t", name, leads), func(t *testing.T) {
				bubble(t, 1, func(w *world) {
					w.hook = func(id uint64, point string) {
						if point != "after damaged tree set aside" {
							return
						}
						<-time.After(5 * time.Second) // several leases
						if db := w.node(id); db.node.leader.Load() == id || listFlipValues(t, db) == nil {
							t.Error("the damaged replica leads or answers")
						}
						if h := w.node(1).integrity.storeHealth(id); h.Condition != StoreRebuilding {
							t.Errorf("another replica reports %+v", h)
						}
					}
					w.three()
					db := w.layered(3)
					w.elect(db, leads)
					incarnation, watcher := db.incarnation.Load(), db.WatchCommitted(0)
					w.damageNewestTable(3)
					find(w, db)
					w.until("the damage is found", db.integrity.storeFailed)
					w.set(w.node(1), "meanwhile", 1)
					for seen := false; !seen; {
						c, err := watcher.Next(w.t.Context())
						if err != nil {
							t.Fatal(err)
						}
						seen = c.Ops[0].Value.Name == "meanwhile"
					}
					w.repairedOnce(db, incarnation, "")
					if err := listFlipValues(t, db); err != nil {
						t.Error(err)
					}
				})
			})
		}
	}
}

// A damaged or missing snapshot file or log is replaced while the replica serves. The replica can
// then restart without its store.
func TestScrub(t *testing.T) {
	t.Parallel()
	remove := func(w *world, pattern string) {
		if err := os.Remove(only(w.t, filepath.Join(w.home(3), pattern))); err != nil {
			w.t.Fatal(err)
		}
	}
	for name, harm := range map[string]func(w *world){
		"snap flipped": func(w *world) { w.damageFile(3, "snap-*", 100) },
		"snap lost":    func(w *world) { remove(w, "snap-*") },
		"log flipped":  func(w *world) { w.damageFile(3, "log/*.wal", 300) },
		"log lost":     func(w *world) { remove(w, "log/*.wal") },
	} {
		for _, leads := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, leads=%t", name, leads), func(t *testing.T) {
				bubble(t, 1, func(w *world) {
					_, _, db := w.three()
					w.elect(db, leads)
					harm(w)
					n := uint32(0)
					w.until("the file is replaced", func() bool {
						n++
						w.set(db, "n", n)
						<-time.After(200 * time.Millisecond)
						_, repairs := db.StoreHealth()
						return repairs > 0
					})
					w.repairedOnce(db, db.incarnation.Load(), strings.Fields(name)[0])
					w.crash(3)
					if err := os.RemoveAll(filepath.Join(w.home(3), treeDir)); err != nil {
						t.Fatal(err)
					}
					db = w.open(3)
					w.ready(db)
					if have := w.get(db, "n"); have != n {
						t.Errorf("the replica has %d, want %d", have, n)
					}
				})
			})
		}
	}
}
