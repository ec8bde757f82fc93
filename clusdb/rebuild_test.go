package clusdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

const flipValues = 11

// flipData returns a number as a value so large that each read goes to the store's files.
func flipData(n uint32) []byte {
	return append(registry.EncodeDWord(n), make([]byte, store.MaxResidentValue)...)
}

// setFlipValues sets all values of the key Flip.
func setFlipValues(t *testing.T, db *DB, to uint32) {
	t.Helper()
	update(t, db, func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, "Flip", nil)
		for i := range flipValues {
			err = errors.Join(err, tx.SetValue(key, fmt.Sprint("v", i), registry.TypeBinary, flipData(to)))
		}
		return err
	})
}

// listFlipValues lists the values, and fails the test unless it gets an error or all values with
// the number that layered has written last.
func listFlipValues(t *testing.T, db *DB) error {
	t.Helper()
	const want = 2
	var have [][]byte
	err := db.View(context.Background(), func(tx *registry.Tx) error {
		key, _ := tx.OpenKey(registry.Root, "Flip") // ignores the error, so View itself must fail
		for v := range tx.Values(key) {
			have = append(have, v.Data)
		}
		return nil
	})
	if err == nil && !slices.EqualFunc(have, slices.Repeat([][]byte{flipData(want)}, flipValues), slices.Equal) {
		t.Errorf("replica %d answers %.4x, want %d each", db.copyID(), have, want)
	}
	return err
}

// restartWith stops a replica, which flushes its memtable to an SSTable. It calls meanwhile, and
// starts the replica again.
func (w *world) restartWith(id uint64, meanwhile func()) *DB {
	w.t.Helper()
	w.leave(id)
	meanwhile()
	db := w.open(id)
	w.ready(db)
	return db
}

// layered gives a replica the old values in one SSTable, and the new value 2 in another.
func (w *world) layered(id uint64) (db *DB) {
	w.t.Helper()
	for n := range uint32(2) {
		setFlipValues(w.t, w.node(id), n+1)
		db = w.restartWith(id, func() {})
	}
	return db
}

// elect makes a replica the leader if leads is set, and otherwise any other replica.
func (w *world) elect(db *DB, leads bool) {
	w.t.Helper()
	w.until("the wanted leader", func() bool {
		to := db.copyID()
		if !leads {
			to = to%3 + 1
		}
		if lead := w.node(db.node.leader.Load()); lead != nil && lead.copyID() != to {
			lead.node.post(func() { lead.node.rn.TransferLeader(to) })
			<-time.After(time.Second)
		}
		_, ok := w.node(to).Leads()
		return ok && len(w.voters()) == 3 && db.holding.isServing()
	})
}

// damageNewestTable flips a bit in each block of the newest table.
func (w *world) damageNewestTable(id uint64) {
	w.t.Helper()
	file := only(w.t, filepath.Join(w.home(id), treeDir, "*.sst"))
	b, err := os.ReadFile(file)
	if err != nil {
		w.t.Fatal(err)
	}
	for off := 20; off < indexOffset(b)-32; off += 512 {
		poke(w.t, file, int64(off), b[off]^4)
	}
}

// damageFile flips a bit in the last file that matches a pattern.
func (w *world) damageFile(id uint64, pattern string, off int64) {
	w.t.Helper()
	file := only(w.t, filepath.Join(w.home(id), pattern))
	b, err := os.ReadFile(file)
	if err != nil {
		w.t.Fatal(err)
	}
	poke(w.t, file, off, b[off]^4)
}

// repairedOnce waits until a replica has repaired its store and recorded that. It checks that the
// replica has kept its incarnation, and therefore its resources.
func (w *world) repairedOnce(db *DB, incarnation uint64, cause string) {
	w.t.Helper()
	var incident string
	w.until("the repair is recorded", func() bool {
		return db.Local(func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, fmt.Sprintf(`%s\%d\%s`, schema.KeyNodes, db.NodeID(), schema.KeyParameters))
			if err == nil {
				incident, err = tx.String(key, ValStoreIncident)
			}
			return err
		}) == nil && strings.Contains(incident, "repaired")
	})
	<-time.After(3 * clusterTimeEvery) // further comparisons and scrubs find nothing
	h, repairs := db.StoreHealth()
	if h.Condition != StoreIntact || repairs != 1 || !strings.Contains(h.Cause, cause) || !strings.Contains(incident, h.Cause) {
		w.t.Errorf("health %+v after %d repairs, incident %q; want one repair for %q", h, repairs, incident, cause)
	}
	if now, until := db.RunLease(); now != incarnation || until == 0 {
		w.t.Errorf("incarnation %d, was %d", now, incarnation)
	}
	for id, other := range w.all() {
		if _, n := other.StoreHealth(); other != db && n != 0 {
			w.t.Errorf("replica %d was repaired too", id)
		}
		if db.AllKnow(registry.RideThroughVersion) && other.integrity.storeHealth(db.copyID()).Cause != h.Cause {
			w.t.Errorf("replica %d reports %+v", id, other.integrity.storeHealth(db.copyID()))
		}
	}
	w.equal()
}

// A replica that is alone, or among nodes of an earlier version, rebuilds its store from its own
// files. It stops if those are damaged too.
func TestDamagedTableWithoutHelp(t *testing.T) {
	t.Parallel()
	for name, form := range map[string]func(w *world){
		"alone":     func(w *world) { w.form() },
		"old nodes": func(w *world) { w.version = registry.RideThroughVersion - 1; w.three() },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				form(w)
				db := w.layered(1)
				w.damageNewestTable(1)
				w.repairedOnce(db, db.incarnation.Load(), "")
				if err := listFlipValues(t, db); err != nil {
					t.Error(err)
				}
				for id, other := range w.all() {
					other.integrity.update(func() {
						if len(other.integrity.peers) > 0 {
							t.Errorf("replica %d was sent a store report", id)
						}
					})
				}
				db = w.layered(1)
				w.damageFile(1, "snap-*", 100)
				w.damageNewestTable(1)
				_ = listFlipValues(t, db)
				w.until("the database stops", func() bool { return db.Err() != nil })
				if err := db.halt(); !errors.Is(err, ErrDamaged) {
					t.Errorf("stopped with %v", err)
				}
				w.mu.Lock()
				defer w.mu.Unlock()
				delete(w.nodes, 1)
			})
		})
	}
}

// A replica whose snapshot or log is also damaged gets the store from another replica, and can
// restart afterwards.
func TestDamagedTableAndSource(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"snap-*", "log/*.wal"} {
		t.Run(pattern[:3], func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				w.three()
				db := w.layered(3)
				incarnation, streams := db.incarnation.Load(), w.streams.Load()
				w.damageFile(3, pattern, 300)
				w.damageNewestTable(3)
				if err := listFlipValues(t, db); !errors.Is(err, ErrDamaged) {
					t.Errorf("read: %v", err)
				}
				w.until("it answers", func() bool { return listFlipValues(t, db) == nil })
				if w.streams.Load() != streams+1 || db.incarnation.Load() != incarnation {
					t.Errorf("%d snapshots were sent; incarnation %d, was %d", w.streams.Load()-streams, db.incarnation.Load(), incarnation)
				}
				<-time.After(2 * minScrubInterval)
				w.restartWith(3, func() {})
				w.equal()
			})
		})
	}
}

// diverged restarts a replica with a record that the others lack. The record has valid checksums
// and is also in the snapshot file. An earlier version may have left a node in that state.
func (w *world) diverged(id uint64) *DB {
	w.t.Helper()
	db := w.restartWith(id, func() {
		s, err := store.Open(filepath.Join(w.home(id), treeDir), w.lastMarked(id), w.log)
		if err != nil {
			w.t.Fatal(err)
		}
		rev := s.Current.Load()
		txn := rev.Begin()
		txn.Set([]byte("ystray"), make([]byte, 9))
		m := rev.Mark
		_, err = txn.Commit(&pb.Mark{Index: m.Index, Term: m.Term, Prev: m.Prev, ConfState: m.ConfState})
		if err = errors.Join(err, s.Shutdown()); err != nil {
			w.t.Fatal(err)
		}
	})
	if err := db.snapshotter.snapshot(); err != nil {
		w.t.Fatal(err)
	}
	return db
}

// lastMarked returns the index of the last snapshot record in a stopped replica's log.
func (w *world) lastMarked(id uint64) uint64 {
	w.t.Helper()
	marks, _, err := raftlog.Scan(filepath.Join(w.home(id), logDir))
	if err != nil {
		w.t.Fatal(err)
	}
	return marks[len(marks)-1].GetIndex()
}

// A replica that differs from the majority, follower or leader, gets its store from the majority.
// Its watchers are told to read everything again.
func TestOutvotedReplica(t *testing.T) {
	t.Parallel()
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("leads=", leads), func(t *testing.T) {
			bubble(t, 1, func(w *world) {
				w.three()
				db := w.diverged(3)
				w.elect(db, leads)
				watcher := db.WatchCommitted(0)
				w.repairedOnce(db, db.incarnation.Load(), "differ from those of 2 of 3 replicas")
				if db.node.leader.Load() == 3 {
					t.Error("it leads")
				}
				if _, err := watcher.Next(w.t.Context()); !errors.Is(err, ErrLost) {
					t.Errorf("watcher: %v", err)
				}
				w.restartWith(3, func() { _ = os.RemoveAll(filepath.Join(w.home(3), treeDir)) })
				w.equal()
			})
		})
	}
}

// Two replicas that differ both report it and keep serving. A third replica decides.
func TestDisputedStores(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		a, _, _ := w.three()
		w.leave(2)
		db := w.diverged(3)
		w.until("both report a dispute", func() bool {
			return a.integrity.storeHealth(1).Condition == StoreDisputed && a.integrity.storeHealth(3).Condition == StoreDisputed
		})
		w.set(db, "n", 1)
		incarnation := db.incarnation.Load()
		w.ready(w.open(2))
		w.repairedOnce(db, incarnation, "differ from")
		if h, _ := a.StoreHealth(); h != (StoreHealth{}) {
			t.Errorf("the replica that was right: %+v", h)
		}
	})
}

// Replicas that batch their entries differently reach the same digests.
func TestComparisonUnderLoad(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		w.hook = func(id uint64, point string) {
			if id == 3 && point == "before badger commit" {
				<-time.After(100 * time.Millisecond)
			}
		}
		a, _, c := w.three()
		for i := range 40 {
			err := a.Commit(w.t.Context(), registry.Who{}, func(tx *registry.Tx) error {
				return errors.Join(tx.SetDWord(registry.Root, "n", uint32(i)), tx.AdvanceClusterTime(time.Duration(min(i, 30))*time.Second))
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		w.equal()
		<-time.After(2 * disputeDelay)
		want, _ := a.integrity.report()
		if have, _ := c.integrity.report(); want.Index == 0 || have.Index != want.Index || have.Digest != want.Digest || have.Cause != "" {
			t.Errorf("reports %v and %v", have, want)
		}
	})
}

func TestJudgeDigests(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		others   map[uint64]uint64 // this replica's digest is 7
		replicas int
		want     verdict
	}{
		{nil, 1, confirmed},
		{nil, 3, undecided},
		{map[uint64]uint64{2: 7}, 2, confirmed},
		{map[uint64]uint64{2: 8}, 2, contested},
		{map[uint64]uint64{2: 8}, 3, contested},
		{map[uint64]uint64{2: 8, 3: 7}, 3, confirmed},
		{map[uint64]uint64{2: 8, 3: 8}, 3, outvoted},
		{map[uint64]uint64{2: 8, 3: 9}, 3, contested},
		{map[uint64]uint64{2: 8, 3: 8, 4: 7}, 4, contested},
		{map[uint64]uint64{2: 8, 3: 8}, 5, contested},
		{map[uint64]uint64{2: 7}, 5, undecided},
	} {
		if have, _ := judgeDigests(7, c.others, c.replicas); have != c.want {
			t.Errorf("%v of %d replicas: verdict %d, want %d", c.others, c.replicas, have, c.want)
		}
	}
}
