package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

// TestReadersKeepVersions: a long reader sees its snapshot to the end, whatever is changed and compacted meanwhile; when
// it ends, and a snapshot has been made, Badger may drop the old versions. The marks since the snapshot stay.
func TestReadersKeepVersions(t *testing.T) {
	t.Parallel()
	long(t)
	in := defaultInternals()
	in.logLimit = 1 << 30
	db := openedAs(t, formed(t), in)
	blob := make([]byte, headDataSize)
	set := func(v int) {
		t.Helper()
		update(t, db, func(tx *Tx) error {
			return errors.Join(tx.SetDWord(Root, "n", uint32(v)), tx.SetValue(Root, fmt.Sprint("blob", v), TypeBinary, blob))
		})
	}
	s := db.tree.Load()
	compact := func() { // several memory tables go to the disk and are merged
		t.Helper()
		s.retire()
		s.compacting.Lock()
		defer s.compacting.Unlock()
		if err := s.bdb.Flatten(2); err != nil {
			t.Fatal(err)
		}
	}
	set(1)
	view(t, db, func(tx *Tx) error {
		if _, err := tx.DWord(Root, "n", 0); err != nil {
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
		v, err := tx.DWord(Root, "n", 0)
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
	if _, err := lastMark(s.bdb, db.node.log.snapshotIndex()); err != nil {
		t.Error(err)
	}
	for s.retire(); !s.idle(); <-time.After(time.Millisecond) { // the node reads for a moment now and then
	}
	s.retire()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.old) > 1 || s.reading.Load().index < s.keep {
		t.Errorf("%d old generations are kept, keep %d", len(s.old), s.keep)
	}
}

// TestReadersRace: generations begin and end on many goroutines while others retire; none retires under a reader.
func TestReadersRace(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	s := db.tree.Load()
	stop := make(chan struct{})
	var readers, writer sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for range 2000 {
				g := s.begin()
				index := s.applied()
				if index < g.index {
					t.Errorf("reader at %d in generation %d", index, g.index)
				}
				s.mu.Lock()
				for _, o := range append(s.old, s.reading.Load()) {
					if o == g {
						index = 0
					}
				}
				s.mu.Unlock()
				if index != 0 {
					t.Error("a generation with a reader was retired")
				}
				g.end()
			}
		})
	}
	writer.Go(func() {
		for i := uint64(0); ; i++ {
			select {
			case <-stop:
				return
			default:
				s.retire()
			}
		}
	})
	readers.Wait()
	close(stop)
	writer.Wait()
}

// TestSnapshotRoundTrip: a tree that is built from a snapshot has the same records.
func TestSnapshotRoundTrip(t *testing.T) {
	t.Parallel()
	long(t)
	dir := formed(t)
	db := opened(t, dir)
	r := rand.New(rand.NewPCG(7, 8))
	for i := range 30 {
		data := make([]byte, r.IntN(2*headDataSize))
		update(t, db, func(tx *Tx) error {
			id, _, err := tx.CreateKey(Root, fmt.Sprintf(`Deep\%d\%d`, i%7, i), []byte("sd"))
			if err != nil {
				return err
			}
			return tx.SetValue(id, fmt.Sprint("v", i), TypeBinary, data)
		})
	}
	before, index, err := db.Hash(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	var a, b bytes.Buffer
	for _, w := range []*bytes.Buffer{&a, &b} {
		if err = writeSnapshot(t.Context(), w, db.tree.Load().current.Load()); err != nil {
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

// TestLarge: 100 MB in values of 1 MiB, with the log shortened on the way, and all of it there after opening again.
func TestLarge(t *testing.T) {
	t.Parallel()
	long(t)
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
		return bytes.Repeat([]byte{byte(i), byte(i >> 8), 3}, MaxValueSize/3+1)[:MaxValueSize]
	}
	for i := range n {
		if i == 17 {
			<-shortened // after 16 MiB
		}
		update(t, db, func(tx *Tx) error {
			id, _, cerr := tx.CreateKey(Root, fmt.Sprintf(`Large\%d`, i), nil)
			return errors.Join(cerr, tx.SetValue(id, "blob", TypeBinary, blob(i)))
		})
	}
	<-shortened // after four times what the tree had then
	check := func(db *DB) {
		t.Helper()
		view(t, db, func(tx *Tx) (err error) {
			for i := range n {
				var id KeyID
				id, err = tx.OpenKey(Root, fmt.Sprintf(`LARGE\%d`, i))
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
		t.Errorf("the log was shortened %d times more", more)
	}
	segs, err := segments(filepath.Join(dir, logDir))
	if err != nil || len(segs)*segmentBytes > 112<<20 {
		t.Errorf("segments %v: %v", segs, err)
	}
	check(opened(t, dir))
}
