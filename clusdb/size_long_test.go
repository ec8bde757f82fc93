//go:build long

package clusdb

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/registry"
)

// A store with many SSTables is rebuilt from its snapshot, although no compaction runs during a
// rebuild.
func TestLargeSnapshot(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	fill := func(from, to int) {
		db, err := open(Options{Dir: dir, Logger: testLog(t)}, defaultInternals())
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		if err := db.WaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i := from; i < to; i++ {
			value := bytes.Repeat([]byte{byte(i)}, store.MemTableSize/16)
			update(t, db, func(tx *registry.Tx) error {
				return tx.SetValue(registry.Root, fmt.Sprint("v", i), registry.TypeBinary, value)
			})
		}
		for index := db.applied(); db.node.log.SnapshotIndex() < index; <-time.After(10 * time.Millisecond) {
			db.snapshotter.wantSnapshot()
		}
		view(t, db, func(tx *registry.Tx) error {
			for i := range to {
				if v, err := tx.Value(registry.Root, fmt.Sprint("v", i)); err != nil || v.Data[0] != byte(i) {
					return fmt.Errorf("value %d: %w", i, err)
				}
			}
			return nil
		})
	}
	const values = 16 * 28 // an SSTable holds fewer than 16
	fill(0, values)
	if err := os.Rename(filepath.Join(dir, treeDir), filepath.Join(dir, "old")); err != nil {
		t.Fatal(err)
	}
	fill(values, values+1)
}

func TestVeryManyKeys(t *testing.T) { enumerateKeys(t, 100_000) }
