package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// A long-running reader keeps its snapshot through writes and compactions. Badger may drop the old
// versions once the reader has finished and a snapshot file exists. The applied-index records after
// that snapshot are kept.
func TestReadersKeepVersions(t *testing.T) {
	t.Parallel()
	in := defaultInternals()
	in.logLimit = 1 << 30
	db := openedAs(t, formed(t), in)
	blob := make([]byte, registry.HeadDataSize)
	set := func(v int) {
		t.Helper()
		update(t, db, func(tx *registry.Tx) error {
			return errors.Join(tx.SetDWord(registry.Root, "n", uint32(v)), tx.SetValue(registry.Root, fmt.Sprint("blob", v), registry.TypeBinary, blob))
		})
	}
	s := db.tree.Load()
	compact := func() { // flushes and compacts several memtables
		t.Helper()
		s.Retire()
		s.Compacting.Lock()
		defer s.Compacting.Unlock()
		if err := s.Badger.Flatten(2); err != nil {
			t.Fatal(err)
		}
	}
	set(1)
	view(t, db, func(tx *registry.Tx) error {
		if _, err := tx.DWord(registry.Root, "n", 0); err != nil {
			return err
		}
		for v := 2; v < 130; v++ {
			set(v)
			if v == 90 {
				if err := db.snapshotter.snapshot(); err != nil {
					t.Fatal(err)
				}
			}
			if v%40 == 0 {
				compact()
			}
		}
		v, err := tx.DWord(registry.Root, "n", 0)
		if err == nil && v != 1 {
			err = fmt.Errorf("the reader sees %d", v)
		}
		return err
	})
	for v := 130; v < 230; v++ {
		if set(v); v%33 == 0 {
			compact()
		}
	}
	if _, err := store.LastMark(s.Badger, db.node.log.SnapshotIndex()); err != nil {
		t.Error(err)
	}
	for s.Retire(); !s.Idle(); <-time.After(time.Millisecond) { // the node itself reads briefly at times
	}
	s.Retire()
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if len(s.Old) > 1 || s.Reading.Load().Index < s.Keep {
		t.Errorf("%d old generations are kept, keep %d", len(s.Old), s.Keep)
	}
}

// Goroutines start and end generations concurrently. No generation is retired while it has a
// reader.
func TestReadersRace(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	s := db.tree.Load()
	stop := make(chan struct{})
	var readers, writer sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 2000 {
				g := s.Begin()
				index := s.Applied()
				if index < g.Index {
					t.Errorf("reader at %d in generation %d", index, g.Index)
				}
				s.Mu.Lock()
				for _, o := range append(s.Old, s.Reading.Load()) {
					if o == g {
						index = 0
					}
				}
				s.Mu.Unlock()
				if index != 0 {
					t.Error("a generation with a reader was retired")
				}
				g.End()
			}
		})
	}
	writer.Go(func() {
		for i := uint64(0); ; i++ {
			select {
			case <-stop:
				return
			default:
				s.Retire()
			}
		}
	})
	readers.Wait()
	close(stop)
	writer.Wait()
}

// A store that is rebuilt from a snapshot has the same records.
func TestSnapshotRoundTrip(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	db := opened(t, dir)
	r := rand.New(rand.NewPCG(7, 8))
	for i := range 30 {
		data := make([]byte, r.IntN(2*registry.HeadDataSize))
		update(t, db, func(tx *registry.Tx) error {
			id, _, err := tx.CreateKey(registry.Root, fmt.Sprintf(`Deep\%d\%d`, i%7, i), []byte("sd"))
			if err != nil {
				return err
			}
			return tx.SetValue(id, fmt.Sprint("v", i), registry.TypeBinary, data)
		})
	}
	before, index, err := db.Hash(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	var a, b bytes.Buffer
	for _, w := range []*bytes.Buffer{&a, &b} {
		if err = store.WriteSnapshot(t.Context(), w, db.tree.Load().Current.Load()); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(a.Bytes(), b.Bytes()) {
		t.Error("two snapshots of one state differ")
	}
	if err = db.snapshotter.snapshot(); err != nil {
		t.Fatal(err)
	}
	if err = db.Close(); err != nil {
		t.Fatal(err)
	}
	if err = os.RemoveAll(filepath.Join(dir, treeDir)); err != nil {
		t.Fatal(err)
	}
	in := defaultInternals()
	waiting := make(chan struct{})
	in.hook = func(p string) {
		if p == "before log append" {
			<-waiting // nothing new is applied before the hash is taken
		}
	}
	again, err := open(Options{Dir: dir, Logger: testLog(t)}, in)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	after, at, err := again.Hash(context.Background())
	close(waiting)
	if err != nil || at != index || after != before {
		t.Errorf("hash %x at %d, before %x at %d: %v", after[:4], at, before[:4], index, err)
	}
}

// TestLarge writes 100 MB in values of 1 MiB, which truncates the log on the way. All values must
// be present after reopening.
func TestLarge(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	shortened := make(chan struct{}, 16)
	in := defaultInternals()
	in.hook = func(p string) {
		if p == "after log truncation" {
			shortened <- struct{}{}
		}
	}
	db, err := open(Options{Dir: dir, Logger: testLog(t)}, in)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	const n = 100
	blob := func(i int) []byte {
		return bytes.Repeat([]byte{byte(i), byte(i >> 8), 3}, registry.MaxValueSize/3+1)[:registry.MaxValueSize]
	}
	for i := range n {
		if i == 17 {
			<-shortened // after 16 MiB
		}
		update(t, db, func(tx *registry.Tx) error {
			id, _, cerr := tx.CreateKey(registry.Root, fmt.Sprintf(`Large\%d`, i), nil)
			return errors.Join(cerr, tx.SetValue(id, "blob", registry.TypeBinary, blob(i)))
		})
	}
	<-shortened // after four times the store's size at that point
	check := func(db *DB) {
		t.Helper()
		view(t, db, func(tx *registry.Tx) (err error) {
			for i := range n {
				var id registry.KeyID
				id, err = tx.OpenKey(registry.Root, fmt.Sprintf(`LARGE\%d`, i))
				if err != nil {
					return err
				}
				v, err := tx.Value(id, "blob")
				if err != nil || !bytes.Equal(v.Data, blob(i)) {
					return fmt.Errorf("blob %d: %w", i, err)
				}
			}
			return nil
		})
	}
	check(db)
	if err = db.Close(); err != nil {
		t.Fatal(err)
	}
	if more := len(shortened); more > 0 {
		t.Errorf("the log was truncated %d more times", more)
	}
	segs, err := raftlog.Segments(filepath.Join(dir, logDir))
	if err != nil || len(segs)*raftlog.SegmentBytes > 112<<20 {
		t.Errorf("segments %v: %v", segs, err)
	}
	check(opened(t, dir))
}

// A log whose creation fails is not left behind, so that creating the replica can be retried.
func TestLogCreationIsAtomic(t *testing.T) {
	t.Parallel()
	dir, id := filepath.Join(t.TempDir(), logDir), &pb.LogID{Copy: 2}
	m := &raftpb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1))}
	if err := raftlog.Create(dir, id, &raftpb.HardState{}, m); err == nil {
		t.Fatal("a snapshot record without members was accepted")
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("left behind: %v", err)
	}
	m.ConfState = &raftpb.ConfState{Voters: []uint64{1}}
	if err := raftlog.Create(dir, id, &raftpb.HardState{}, m); err != nil {
		t.Error(err)
	}
}

// A store that has lost the end of an older memtable is not trusted.
func TestTreeGap(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	db := opened(t, dir)
	update(t, db, func(tx *registry.Tx) error { return tx.SetString(registry.Root, "before", "1") })
	if err := db.snapshotter.snapshot(); err != nil {
		t.Fatal(err)
	}
	from := db.node.log.SnapshotIndex()
	for i := range 5 {
		update(t, db, func(tx *registry.Tx) error { return tx.SetString(registry.Root, fmt.Sprint("after", i), "1") })
	}
	// Delete the applied-index record of the second write, as if it had been in the lost part.
	s := db.tree.Load()
	if _, err := store.LastMark(s.Badger, from); err != nil {
		t.Fatal(err)
	}
	skipped := s.Applied() + 2
	m := db.mark(t)
	m.Index, m.Prev = skipped, skipped-1
	putMark(t, s.Badger, m)
	if _, err := store.LastMark(s.Badger, from); err == nil || !strings.Contains(err.Error(), "lost the changes") {
		t.Fatalf("the gap was not detected: %v", err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	db = opened(t, dir) // rebuilds the store
	if _, err := os.Stat(filepath.Join(dir, treeDir+".bad")); err != nil {
		t.Fatal(err)
	}
	view(t, db, func(tx *registry.Tx) error {
		for _, name := range []string{"before", "after0", "after4"} {
			if v, err := tx.String(registry.Root, name); err != nil || v != "1" {
				return fmt.Errorf("%s is %q: %w", name, v, err)
			}
		}
		return nil
	})
}
