package clusdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// layeredStore returns an open store with three SSTables, and the records that it must contain.
// Each SSTable overwrites and deletes records of the previous one. Every fourth value is too large
// for the catalog.
func layeredStore(t *testing.T) (dir string, s *store.Store, want map[string]string) {
	t.Helper()
	dir, want = t.TempDir(), map[string]string{}
	bdb, err := store.OpenBadger(store.BadgerOptions(dir, zerolog.Nop()))
	if err == nil {
		s, err = store.NewStore(bdb, &pb.Mark{}, 0)
	}
	for index := uint64(1); index <= 3 && err == nil; index++ {
		txn := s.Current.Load().Begin()
		for i := 0; i < 120; i += int(index) {
			key := fmt.Sprintf("v%03d", i)
			size := 100
			if i%4 == 0 {
				size += store.MaxResidentValue
			}
			if want[key] = fmt.Sprintf("%0*d", size, index); index > 1 && i%5 == 0 {
				delete(want, key)
				txn.Delete([]byte(key))
			} else {
				txn.Set([]byte(key), []byte(want[key]))
			}
		}
		_, err = txn.Commit(&pb.Mark{Index: index, Prev: index - 1})
		if err = errors.Join(err, s.Shutdown()); err == nil {
			s, err = store.Open(dir, 0, zerolog.Nop())
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, s, want
}

// readAll lists the ways to read all records of a revision.
var readAll = map[string]func(r *store.Revision, have map[string]string) error{
	"get": func(r *store.Revision, have map[string]string) error {
		txn := r.Begin()
		defer txn.Discard()
		for i := range 120 {
			key := fmt.Sprintf("v%03d", i)
			val, ok, err := txn.Get([]byte(key))
			if err != nil {
				return err
			}
			if ok {
				have[key] = string(val)
			}
		}
		return nil
	},
	"scan": func(r *store.Revision, have map[string]string) error {
		txn := r.Begin()
		defer txn.Discard()
		return txn.Scan([]byte("v"), nil, math.MaxInt, true, func(suffix, val []byte) error {
			have["v"+string(suffix)] = string(val)
			return nil
		})
	},
	"each": func(r *store.Revision, have map[string]string) error {
		return r.Each(func(key, val []byte) error { have[string(key)] = string(val); return nil })
	},
}

// indexOffset returns where the index of a table begins.
func indexOffset(table []byte) int {
	end := len(table) - 4
	end -= int(binary.BigEndian.Uint32(table[end:])) + 4
	return end - int(binary.BigEndian.Uint32(table[end:]))
}

// TestFlippedTables flips bits in the blocks, index and bloom filter of an open store's SSTable.
// Every way of reading must return the correct records or fail.
func TestFlippedTables(t *testing.T) {
	t.Parallel()
	dir, s, want := layeredStore(t)
	defer s.Shutdown()
	tables, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	if len(tables) != 3 {
		t.Fatalf("tables: %v", tables)
	}
	r := rand.New(rand.NewPCG(1, 2))
	failures := map[string]int{}
	for i := range rounds(t, 300, 900, 30000) {
		file := tables[i%len(tables)]
		whole, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		// Badger exits the process for some flips in the root of the index, so the test skips those
		// bytes.
		const indexRoot = 96
		index := indexOffset(whole)
		off := r.IntN(index)
		if i%2 == 0 {
			off = index + indexRoot + r.IntN(len(whole)-index-indexRoot)
		}
		poke(t, file, int64(off), whole[off]^1<<r.IntN(8))
		for name, read := range readAll {
			have := map[string]string{}
			switch err := read(s.Current.Load(), have); {
			case errors.Is(err, ErrDamaged) && errors.Is(err, ErrNotReady):
				failures[name]++
			case err != nil || !maps.Equal(have, want):
				t.Fatalf("byte %d of %s: %s returns %d of %d records, or wrong ones: %v", off, file, name, len(have), len(want), err)
			}
			s.Failed.Store(nil)
		}
		poke(t, file, int64(off), whole[off])
	}
	for name := range readAll {
		if failures[name] < 50 {
			t.Errorf("%s has failed only %d times: the flips do not reach it", name, failures[name])
		}
	}
}

// Small values come from memory, so they stay right when the tables are damaged. A reader cannot
// change them. They are no longer returned once the damage is known.
func TestResidentValues(t *testing.T) {
	t.Parallel()
	dir, s, want := layeredStore(t)
	defer s.Shutdown()
	poke(t, only(t, filepath.Join(dir, "*.sst")), 20, 0xaa)
	txn := s.Current.Load().Begin()
	defer txn.Discard()
	for range 2 {
		val, _, err := txn.Get([]byte("v003"))
		if err != nil || string(val) != want["v003"] {
			t.Fatalf("got %q, %v", val, err)
		}
		clear(val)
	}
	if _, err := s.Verify(); !errors.Is(err, ErrDamaged) {
		t.Errorf("verify: %v", err)
	}
	if _, _, err := txn.Get([]byte("v003")); !errors.Is(err, ErrDamaged) {
		t.Errorf("read after the damage was found: %v", err)
	}
}

// After one failure, the store also fails commits and reads of absent records.
func TestFailedStoreAnswersNothing(t *testing.T) {
	t.Parallel()
	_, s, _ := layeredStore(t)
	defer s.Shutdown()
	txn := s.Current.Load().Begin()
	defer txn.Discard()
	_ = s.Fail(errors.New("bad block"))
	_, _, getErr := txn.Get([]byte("absent"))
	_, commitErr := txn.Commit(&pb.Mark{Index: 4})
	for i, err := range []error{getErr, txn.Scan([]byte("absent"), nil, 1, false, nil), commitErr} {
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("operation %d: %v", i, err)
		}
	}
}

// A compaction that drops a bad block writes an SSTable with valid checksums. The store must refuse
// to open with it.
func TestLaunderedTable(t *testing.T) {
	t.Parallel()
	dir, s, _ := layeredStore(t)
	txn := s.Badger.NewTransactionAt(3, true) // simulates the loss of a record's newest version
	if err := errors.Join(txn.Set([]byte("v003"), fmt.Appendf(nil, "%0100d", 1)), txn.CommitAt(3, nil), s.Shutdown()); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Open(dir, 0, zerolog.Nop()); !errors.Is(err, ErrDamaged) {
		t.Fatalf("open: %v", err)
	}
}

// A store of an earlier version opens. Its applied-index record has no digest, and its memtable log
// is that of a killed process with large memtables.
func TestStoreOfEarlierVersion(t *testing.T) {
	t.Parallel()
	dir, killed := t.TempDir(), filepath.Join(t.TempDir(), treeDir)
	bdb, err := store.OpenBadger(store.BadgerOptions(dir, zerolog.Nop()).WithMemTableSize(3 * store.MemTableSize))
	if err != nil {
		t.Fatal(err)
	}
	defer bdb.Close()
	const values = 2 * store.MemTableSize / registry.HeadDataSize
	for i := range values {
		txn := bdb.NewTransactionAt(1, true)
		if err = errors.Join(txn.Set(fmt.Appendf(nil, "v%d", i), make([]byte, registry.HeadDataSize)), txn.CommitAt(1, nil)); err != nil {
			t.Fatal(err)
		}
	}
	putMark(t, bdb, &pb.Mark{Index: 1})
	if err = os.CopyFS(killed, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(killed, 0, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown()
	if rev := s.Current.Load(); rev.Catalog.Len() != values || rev.Mark.Digest == 0 {
		t.Errorf("%d of %d records, digest %x", rev.Catalog.Len(), values, rev.Mark.Digest)
	}
}

// A crash between the Badger transactions of a large commit leaves records above the applied index.
// The store opens without them, and accepts the commit again.
func TestPartialCommit(t *testing.T) {
	t.Parallel()
	dir, s, want := layeredStore(t)
	long := bytes.Repeat([]byte{1}, registry.HeadDataSize)
	txn := s.Badger.NewTransactionAt(4, true)
	if err := errors.Join(txn.Set([]byte("v001"), long), txn.Delete([]byte("v119")), txn.CommitAt(4, nil), s.Shutdown()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := store.Open(dir, 0, zerolog.Nop())
		if err != nil {
			t.Fatal(err)
		}
		rev, have := s.Current.Load(), map[string]string{}
		if err = readAll["get"](rev, have); err != nil || !maps.Equal(have, want) {
			t.Errorf("at index %d: %d of %d records, or wrong ones: %v", rev.Mark.Index, len(have), len(want), err)
		}
		again := rev.Begin()
		for i := range 8 {
			key := fmt.Sprintf("v%03d", i)
			want[key] = string(long)
			again.Set([]byte(key), long)
		}
		delete(want, "v119")
		again.Delete([]byte("v119"))
		_, err = again.Commit(&pb.Mark{Index: rev.Mark.Index + 2, Prev: rev.Mark.Index})
		if err = errors.Join(err, s.Shutdown()); err != nil {
			t.Fatal(err)
		}
	}
}

// Random transactions agree with a map, and do not change earlier revisions.
func TestRevisions(t *testing.T) {
	t.Parallel()
	s, err := store.OpenMemory(&pb.Mark{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown()
	r := rand.New(rand.NewPCG(3, 4))
	revisions, models := []*store.Revision{s.Current.Load()}, []map[string]string{{}}
	for index := range uint64(40) {
		txn, model := revisions[index].Begin(), maps.Clone(models[index])
		for range r.IntN(60) {
			key := fmt.Sprintf("v%03d", r.IntN(120))
			if r.IntN(3) == 0 {
				delete(model, key)
				txn.Delete([]byte(key))
				continue
			}
			val := slices.Clip(bytes.Repeat([]byte{byte(index)}, r.IntN(3))) // may be empty
			model[key] = string(val)
			txn.Set([]byte(key), val)
		}
		rev, err := txn.Commit(&pb.Mark{Index: index + 1})
		if err != nil {
			t.Fatal(err)
		}
		revisions, models = append(revisions, rev), append(models, model)
	}
	for i, rev := range revisions {
		for name, read := range readAll {
			have := map[string]string{}
			if err := read(rev, have); err != nil || !maps.Equal(have, models[i]) {
				t.Fatalf("revision %d: %s returns %v, want %v: %v", i, name, have, models[i], err)
			}
		}
	}
}

// The checksum must not change, because stored digests and those of other nodes depend on it.
func TestChecksumIsFrozen(t *testing.T) {
	t.Parallel()
	if sum := store.Checksum([]byte("key"), []byte("value")); sum != 0x238097d34283e8b4 {
		t.Errorf("checksum %#x", sum)
	}
}
