//go:build system || long

package clusdb

import (
	"testing"
	"time"

	"clusd/clusdb/internal/store"
)

// SSTables are compacted and the log is truncated when writes pause. Under continuous writes, both
// happen later.
func TestCompaction(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		db := w.form()
		s := db.tree.Load()
		merged := func() bool {
			t.Helper()
			<-time.After(time.Second)
			s.Compacting.Lock() // waits for the last compaction
			defer s.Compacting.Unlock()
			return s.Badger.Levels()[0].NumTables == 0
		}
		if n := pile(t, db, store.ForceCompactTables-4); n < store.ForceCompactTables-8 {
			t.Errorf("at most %d SSTables during writes", n)
		}
		if !merged() {
			t.Error("no compaction while idle")
		}
		if err := db.snapshotter.snapshot(); err != nil {
			t.Error(err)
		}
		log := db.node.log
		start, last := log.SnapshotIndex(), db.snapshotter.lastSnapshot()
		if pile(t, db, 3); log.SnapshotIndex() != start || int64(log.BytesSinceSnapshot()) < snapshotRatio*last {
			t.Errorf("the log begins at %d and has grown by %d bytes during writes; the last snapshot has %d", log.SnapshotIndex()-start, log.BytesSinceSnapshot(), last)
		}
		if <-time.After(time.Second); log.SnapshotIndex() == start {
			t.Error("no log truncation while idle")
		}
		if n := pile(t, db, 3*store.ForceCompactTables); n > 2*store.ForceCompactTables {
			t.Errorf("%d SSTables under continuous writes", n)
		}
	})
}
