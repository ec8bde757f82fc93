package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// singleNode forms and opens a cluster of one node, which listens at addr.
func singleNode(tb testing.TB, addr string) (db *DB, dir string) {
	tb.Helper()
	dir = filepath.Join(tempDir(tb), "db")
	if err := Form(dir, FormOptions{Cluster: "CLUS1", Node: "NODE1", Interfaces: loopback(), Addresses: []string{addr}}); err != nil {
		tb.Fatal(err)
	}
	db = linked(tb, dir, addr)
	waitReady(tb, db)
	return db, dir
}

// Each refusal names its cause and leaves the machine as it was.
func TestRestoreClusterRefusals(t *testing.T) {
	t.Parallel()
	db, dir := singleNode(t, freeAddr(t))
	other, otherDir := singleNode(t, freeAddr(t))
	identity, _ := age.GenerateX25519Identity()
	stranger, _ := age.GenerateX25519Identity()
	update(t, db, func(tx *registry.Tx) error { return SetBackupRecipients(tx, []string{identity.Recipient().String()}) })
	good, foreign, key, otherKey := archiveOf(t, db), archiveOf(t, other), clusterKeyOf(t, dir), clusterKeyOf(t, otherDir)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	snapshot := good.Member(archive.MemberSnapshot)
	remade := func(key, snapshot []byte, edit func(*archive.Manifest)) *archive.Archive {
		m := good.Manifest
		edit(&m)
		data, err := archive.Encode(&m, key, []archive.Member{{Name: archive.MemberSnapshot, Data: snapshot}})
		if err != nil {
			t.Fatal(err)
		}
		a, err := archive.Read(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	same := func(*archive.Manifest) {}
	bare := filepath.Join(tempDir(t), "db")
	for name, c := range map[string]struct {
		dir  string
		a    *archive.Archive
		o    RestoreOptions
		want error
	}{
		"other cluster":     {dir, foreign, RestoreOptions{Key: otherKey}, archive.ErrForeign},
		"other key":         {dir, remade(otherKey, snapshot, same), RestoreOptions{Key: otherKey}, archive.ErrForeign},
		"wrong key":         {bare, good, RestoreOptions{Key: otherKey}, archive.ErrForeign},
		"no key":            {bare, good, RestoreOptions{}, ErrNoKey},
		"wrong identity":    {bare, good, RestoreOptions{Identities: []archive.Identity{stranger}}, archive.ErrNoKey},
		"cut snapshot":      {dir, remade(key, snapshot[:len(snapshot)/2], same), RestoreOptions{}, archive.ErrDamaged},
		"wrong index":       {dir, remade(key, snapshot, func(m *archive.Manifest) { m.Index++ }), RestoreOptions{}, archive.ErrDamaged},
		"last epoch":        {bare, remade(key, snapshot, func(m *archive.Manifest) { m.Epoch = 1<<64 - 1 }), RestoreOptions{NewIdentity: true}, archive.ErrDamaged},
		"unknown node":      {bare, good, RestoreOptions{Node: "NODE9", Key: key}, ErrNotMember},
		"evict unknown":     {dir, good, RestoreOptions{Evict: []string{"NODE9"}}, ErrNotMember},
		"evict self":        {dir, good, RestoreOptions{Evict: []string{"node1"}}, ErrNotMember},
		"clone over a node": {dir, good, RestoreOptions{NewIdentity: true}, nil},
	} {
		if c.o.Node == "" {
			c.o.Node = "NODE1"
		}
		if _, err := PrepareRestore(c.dir, c.a, c.o); err == nil || c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		mine, _ := os.ReadDir(filepath.Dir(dir))
		none, _ := os.ReadDir(filepath.Dir(bare))
		id, err := raftlog.ReadID(filepath.Join(dir, logDir))
		if len(mine) != 2 || len(none) != 0 || err != nil || id.Epoch != 0 || !bytes.Equal(clusterKeyOf(t, dir), key) {
			t.Fatalf("%s: left %v and %v: %v", name, mine, none, err)
		}
	}
	r, err := PrepareRestore(bare, good, RestoreOptions{Node: "NODE1", Identities: []archive.Identity{stranger, identity}})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err = Form(bare, FormOptions{Cluster: "CLUS2", Node: "NODE1", Interfaces: loopback()}); err != nil {
		t.Fatal(err)
	}
	if _, err = r.Commit(context.Background()); !errors.Is(err, ErrInUse) || bytes.Equal(clusterKeyOf(t, bare), key) {
		t.Errorf("over a cluster that was formed meanwhile: %v", err)
	}
}

// The search for running nodes tells the cluster's nodes from those of another, over TCP.
func TestRestoreClusterSearch(t *testing.T) {
	t.Parallel()
	addr := freeAddr(t)
	db, dir := singleNode(t, addr)
	r, err := PrepareRestore(filepath.Join(tempDir(t), "db"), archiveOf(t, db), RestoreOptions{Node: "NODE1", Key: clusterKeyOf(t, dir)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err = r.CheckStopped(context.Background()); !errors.Is(err, ErrNodeRuns) {
		t.Errorf("beside the node: %v", err)
	}
	if err = errors.Join(db.Close(), r.CheckStopped(context.Background())); err != nil {
		t.Errorf("after it has stopped: %v", err)
	}
	other, _ := singleNode(t, addr)
	if err = errors.Join(r.CheckStopped(context.Background()), other.Close()); err != nil {
		t.Errorf("beside another cluster: %v", err)
	}
	suspended, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer suspended.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if _, err = peer.Identify(ctx, addr); !errors.Is(err, peer.ErrHangs) {
		t.Errorf("a suspended node: %v", err)
	}
	r.identify = func(context.Context, string) (peer.Identity, error) { return peer.Identity{}, peer.ErrHangs }
	if err = r.CheckStopped(context.Background()); !errors.Is(err, ErrNodeRuns) {
		t.Errorf("beside a suspended node: %v", err)
	}
}

// All groups go offline even if that takes many commands, and no node keeps its checkpointed files
// as the newest ones.
func TestRestoreClusterObjects(t *testing.T) {
	t.Parallel()
	addr := freeAddr(t)
	db, dir := singleNode(t, addr)
	update(t, db, func(tx *registry.Tx) (err error) {
		for i := range 2*objectsPerCommand + 1 {
			err = errors.Join(err, schema.CreateObject(tx, schema.KeyResources, fmt.Sprint("r", i), schema.ValPersistentState, uint32(1)))
		}
		return errors.Join(err, schema.CreateObject(tx, "", schema.ContentsKey("r7"), schema.ValNode, uint32(1), "contents", "files"))
	})
	backup := archiveOf(t, db)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	restoreOverTCP(t, dir, backup, RestoreOptions{Node: "NODE1", Addresses: []string{addr}})
	db = linked(t, dir, addr)
	waitReady(t, db)
	if n := groupStates(t, db); n != 0 {
		t.Errorf("%d objects are online", n)
	}
	view(t, db, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.ContentsKey("r7"))
		holder, _ := tx.DWord(key, schema.ValNode, 0)
		if contents, _ := tx.String(key, "contents"); holder != 0 || contents != "files" {
			t.Errorf("holder %d, contents %q", holder, contents)
		}
		return err
	})
}

func restoreOverTCP(tb testing.TB, dir string, a *archive.Archive, o RestoreOptions) {
	tb.Helper()
	r, err := PrepareRestore(dir, a, o)
	if err != nil {
		tb.Fatal(err)
	}
	_, err = r.Commit(context.Background())
	if err = errors.Join(err, r.Close()); err != nil {
		tb.Fatal(err)
	}
}

// stopReason opens a replica over TCP, and returns why it stops.
func stopReason(t *testing.T, dir, addr string) error {
	t.Helper()
	db, err := Open(Options{Dir: dir, Logger: testLog(t), Reserve: 1, Listen: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-db.Done():
	case <-time.After(time.Minute):
	}
	return db.halt()
}

// A node that joined after the backup knows the restored node by its old raft ID, and is unknown to
// it. It still learns that it is out. So does the earlier of two restored nodes.
func TestRestoreClusterMeetsStrangers(t *testing.T) {
	t.Parallel()
	first := freeAddr(t)
	db, dir := singleNode(t, first)
	alone := archiveOf(t, db)
	second, dir2 := freeAddr(t), filepath.Join(tempDir(t), "db")
	if _, err := Join(context.Background(), dir2, JoinOptions{
		Host: first, Token: token(t, db, time.Hour), Node: "NODE2", Interfaces: loopback(), Addresses: []string{second},
	}); err != nil {
		t.Fatal(err)
	}
	joined := linked(t, dir2, second)
	waitReady(t, joined)
	var both *archive.Archive
	if b, err := joined.Backup(context.Background(), BackupOptions{Local: true}); err != nil {
		t.Fatal(err)
	} else if both, err = archive.Read(bytes.NewReader(b.Data)); err != nil || !slices.Contains(both.Manifest.Nodes, "NODE2") {
		t.Fatal(err)
	}
	if err := errors.Join(joined.halt(), db.halt()); err != nil {
		t.Fatal(err)
	}
	bare := filepath.Join(tempDir(t), "db")
	restoreOverTCP(t, bare, both, RestoreOptions{Node: "NODE2", Addresses: []string{second}, Key: clusterKeyOf(t, dir)})
	for range 2 { // the second one is a generation later than that of NODE2
		restoreOverTCP(t, dir, alone, RestoreOptions{Node: "NODE1", Addresses: []string{first}})
	}
	db = linked(t, dir, first)
	waitReady(t, db)
	if err := stopReason(t, dir2, second); !errors.Is(err, ErrEvicted) || strings.Contains(err.Error(), "undone") {
		t.Errorf("the node that joined later: %v", err)
	}
	if err := stopReason(t, bare, second); !errors.Is(err, ErrEvicted) || !strings.Contains(err.Error(), "restore or forced quorum is undone") {
		t.Errorf("the earlier restore: %v", err)
	}
}
