package clusdb

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// formed creates the database directory of a single-node cluster on a tmpfs. Only power_test.go and
// the tests that kill processes use a disk.
func formed(tb testing.TB) string {
	tb.Helper()
	dir := tb.TempDir()
	if _, ok := tb.(*testing.T); ok {
		dir = filepath.Join(tempDir(tb), "db") // the secrets key is stored beside it
	}
	formIn(tb, dir)
	return dir
}

func formIn(tb testing.TB, dir string) {
	tb.Helper()
	err := Form(dir, FormOptions{
		Cluster: "CLUS1", Node: "NODE1",
		Interfaces: []schema.Interface{{Name: "lo", Prefixes: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/8")}}},
	})
	if err != nil {
		tb.Fatal(err)
	}
}

func opened(tb testing.TB, dir string) *DB {
	tb.Helper()
	return openedAs(tb, dir, defaultInternals())
}

func openedAs(tb testing.TB, dir string, in internals) *DB {
	tb.Helper()
	db, err := open(Options{Dir: dir, Logger: testLog(tb)}, in)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := db.Close(); err != nil {
			tb.Errorf("close: %v", err)
		}
	})
	if err := db.WaitReady(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return db
}

func TestOneChange(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	db := opened(t, dir)
	ctx := context.Background()
	var id registry.KeyID
	if err := db.Update(ctx, registry.Who{User: "alice"}, func(tx *registry.Tx) (err error) {
		if id, _, err = tx.CreateKey(registry.Root, `App\Config`, nil); err != nil {
			return err
		}
		return tx.SetString(id, "Port", "3306")
	}); err != nil {
		t.Fatal(err)
	}
	check := func(db *DB) {
		t.Helper()
		view(t, db, func(tx *registry.Tx) error {
			k, err := tx.OpenKey(registry.Root, `aPP\CONFIG`)
			if err != nil || k != id {
				return fmt.Errorf("key %d, want %d: %w", k, id, err)
			}
			s, err := tx.String(k, "port")
			if err != nil || s != "3306" {
				return fmt.Errorf("value %q: %w", s, err)
			}
			_, err = tx.Value(k, "other")
			if !errors.Is(err, registry.ErrNotFound) {
				return fmt.Errorf("absent value: %w", err)
			}
			ns, err := schema.Nodes(tx)
			if err != nil || len(ns) != 1 || ns[0].Name != "NODE1" || ns[0].Build != 20348 {
				return fmt.Errorf("nodes %v: %w", ns, err)
			}
			return nil
		})
	}
	check(db)
	ev, err := db.History(ctx, registry.HistoryFilter{}, 10)
	if err != nil || len(ev) != 2 || ev[0].Ops[0].Path != "App" {
		t.Fatalf("history %+v: %v", ev, err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	check(opened(t, dir))
}

func TestNoDatabase(t *testing.T) {
	t.Parallel()
	if _, err := Open(Options{Dir: t.TempDir()}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("open: %v", err)
	}
	dir := formed(t)
	if err := Form(dir, FormOptions{Cluster: "C", Node: "N"}); err == nil {
		t.Error("a second cluster was formed in the same directory")
	}
}

func testLog(tb testing.TB) zerolog.Logger {
	tb.Helper()
	if _, ok := tb.(*testing.B); ok {
		return zerolog.Nop()
	}
	return zerolog.New(zerolog.NewTestWriter(tb)).Level(zerolog.InfoLevel)
}

// mark returns the store's newest applied-index record.
func (db *DB) mark(tb testing.TB) *pb.Mark {
	tb.Helper()
	m, err := store.LastMark(db.tree.Load().Badger, db.node.log.SnapshotIndex())
	if err != nil {
		tb.Fatal(err)
	}
	return m
}

func putMark(tb testing.TB, bdb *badger.DB, m *pb.Mark) {
	tb.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		tb.Fatal(err)
	}
	txn := bdb.NewTransactionAt(m.Index, true)
	defer txn.Discard()
	if err := txn.Set([]byte{store.MarkKey}, b); err != nil {
		tb.Fatal(err)
	}
	if err := txn.CommitAt(m.Index, nil); err != nil {
		tb.Fatal(err)
	}
}
