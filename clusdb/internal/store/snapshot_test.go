package store

import (
	"fmt"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/pb"
)

// savedSnapshot writes a snapshot of count records at index 1, and returns its place and digest.
func savedSnapshot(t *testing.T, count, valueBytes int) (home string, digest uint64) {
	t.Helper()
	s, err := OpenMemory(&pb.Mark{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown()
	txn := s.Current.Load().Begin()
	defer txn.Discard()
	for i := range count {
		txn.Set(fmt.Append(nil, i), make([]byte, valueBytes))
	}
	rev, err := txn.Commit(&pb.Mark{Index: 1})
	if err != nil {
		t.Fatal(err)
	}
	home = t.TempDir()
	if err = SaveSnapshot(t.Context(), home, rev); err != nil {
		t.Fatal(err)
	}
	return home, rev.Mark.Digest
}

// Build keeps every record of a snapshot in the tables, on both sides of smallSnapshotBytes.
func TestBuild(t *testing.T) {
	for name, c := range map[string]struct{ count, valueBytes int }{
		"the largest value of a small snapshot": {1, smallSnapshotBytes - 100},
		"a value beyond a small snapshot":       {1, smallSnapshotBytes},
		"more records than a small memtable":    {smallSnapshotBytes / 8, 1},
	} {
		t.Run(name, func(t *testing.T) {
			home, digest := savedSnapshot(t, c.count, c.valueBytes)
			dir := filepath.Join(home, "tree")
			if err := Build(home, 1, dir, zerolog.Nop()); err != nil {
				t.Fatal(err)
			}
			s, err := Open(dir, 1, zerolog.Nop())
			if err != nil {
				t.Fatal(err)
			}
			defer s.Shutdown()
			if got := s.Current.Load().Mark.Digest; got != digest {
				t.Errorf("the digest is %x, want %x", got, digest)
			}
			size, err := s.Verify()
			if err != nil || size < c.count*c.valueBytes {
				t.Errorf("the tables have %d bytes: %v", size, err)
			}
		})
	}
}

// Each new node builds a store from a small snapshot. That takes less memory than one memtable.
func TestBuildAllocatesLittle(t *testing.T) {
	home, _ := savedSnapshot(t, 100, 100)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if err := Build(home, 1, filepath.Join(home, "tree"), zerolog.Nop()); err != nil {
		t.Fatal(err)
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > MemTableSize {
		t.Errorf("Build allocates %d bytes", n)
	}
}
