package clusdb

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/internal/host/machine"
)

func openOn(tb testing.TB, dir string, m machine.Traits) (*DB, error) {
	tb.Helper()
	db, err := Open(Options{Dir: dir, Logger: testLog(tb), Reserve: 1, Listen: []string{m.Address}, Machine: m})
	if err == nil {
		tb.Cleanup(func() { _ = db.halt() })
	}
	return db, err
}

func runOn(tb testing.TB, dir string, m machine.Traits) *DB {
	tb.Helper()
	db, err := openOn(tb, dir, m)
	if err != nil {
		tb.Fatal(err)
	}
	waitReady(tb, db)
	return db
}

func wantCopied(tb testing.TB, dir string, m machine.Traits, evidence string) {
	tb.Helper()
	_, err := openOn(tb, dir, m)
	if e, ok := errors.AsType[*CopiedError](err); !ok || !strings.Contains(e.Evidence, evidence) {
		tb.Fatalf("open: %v, want a refusal with %q", err, evidence)
	}
}

// cloneDisk copies a stopped replica of machine m as an image of the disk would, which preserves
// the IDs of files.
func cloneDisk(tb testing.TB, dir string, m machine.Traits) string {
	tb.Helper()
	clone := dir + "-clone"
	restore := takeImage(tb, dir)
	if err := os.Rename(dir, clone); err != nil {
		tb.Fatal(err)
	}
	restore()
	if err := errors.Join(os.Link(registry.SecretsFile(dir), registry.SecretsFile(clone)), BindMachine(dir, m), BindMachine(clone, m)); err != nil {
		tb.Fatal(err)
	}
	return clone
}

// A clone that differs only in its address finds its original, and remembers that.
func TestCloneFindsOriginal(t *testing.T) {
	dir, first, second := formed(t), machine.Traits{Address: freeAddr(t)}, machine.Traits{Address: freeAddr(t)}
	clone := cloneDisk(t, dir, first)
	original := runOn(t, dir, first)
	wantCopied(t, clone, second, "answered at "+first.Address)
	if _, err := ConfirmMachine(t.Context(), clone, second, true); !errors.Is(err, ErrOriginalRuns) {
		t.Errorf("confirmation beside the original: %v", err)
	}
	if err := original.Close(); err != nil {
		t.Fatal(err)
	}
	wantCopied(t, clone, second, "answered at "+first.Address)
	runOn(t, dir, second) // the original may change its address
}

// Only --latest lets a moved disk keep its vote.
func TestConfirmMachine(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	db, dir := dbs[2], dbs[2].o.Dir
	on := func(mac string) machine.Traits {
		return machine.Traits{Address: addrs[2], PermanentMACs: []string{mac}}
	}
	confirm := func(m machine.Traits, latest, want bool) {
		t.Helper()
		if was, err := ConfirmMachine(t.Context(), dir, m, latest); was != want || err != nil {
			t.Fatalf("confirmation: %v, %v", was, err)
		}
	}
	stop := func(db *DB) {
		t.Helper()
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
	stop(db)
	wantCopied(t, dir, machine.Traits{Address: freeAddr(t)}, "earlier release")
	if err := os.Remove(filepath.Join(dir, machineFile)); err != nil {
		t.Fatal(err)
	}
	stop(runOn(t, dir, on("a"))) // the first start after an upgrade
	confirm(on("a"), false, false)
	wantCopied(t, dir, on("b"), "MAC")
	confirm(on("b"), true, true)
	stop(runOn(t, dir, on("b")))
	confirm(on("c"), false, true)
	refusedAsRestored(t, dir)
}

// Without a quorum a confirmation changes nothing, and latest still works. It also works for a
// replica that was confirmed while there was one.
func TestConfirmWithoutQuorum(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	on := func(i int, mac string) machine.Traits {
		return machine.Traits{Address: addrs[i], PermanentMACs: []string{mac}}
	}
	confirm := func(i int, latest bool, want error) {
		t.Helper()
		if was, err := ConfirmMachine(t.Context(), dbs[i].o.Dir, on(i, "new"), latest); !was || !errors.Is(err, want) {
			t.Fatalf("confirmation of node %d: %v, %v", i+1, was, err)
		}
	}
	move := func(i int) {
		t.Helper()
		if err := errors.Join(dbs[i].halt(), BindMachine(dbs[i].o.Dir, on(i, "old"))); err != nil {
			t.Fatal(err)
		}
	}
	move(2)
	confirm(2, false, nil)
	move(1)
	move(0)
	for i := range dbs {
		confirm(i, false, ErrNoQuorumAnswers)
	}
	wantCopied(t, dbs[0].o.Dir, on(0, "new"), "MAC")
	refusedAsRestored(t, dbs[2].o.Dir)
	for i := range dbs {
		confirm(i, true, nil)
		db, err := openOn(t, dbs[i].o.Dir, on(i, "new"))
		if err != nil || db.copyID() != dbs[i].copyID() {
			t.Fatalf("node %d has not kept its replica: %v", i+1, err)
		}
		defer waitReady(t, db)
	}
}

// The only member of a cluster is its own quorum.
func TestConfirmOnlyMember(t *testing.T) {
	dir, address := formed(t), freeAddr(t)
	moved := machine.Traits{Address: address, PermanentMACs: []string{"new"}}
	if err := runOn(t, dir, machine.Traits{Address: address, PermanentMACs: []string{"old"}}).Close(); err != nil {
		t.Fatal(err)
	}
	if was, err := ConfirmMachine(t.Context(), dir, moved, false); !was || err != nil {
		t.Fatalf("confirmation: %v, %v", was, err)
	}
	runOn(t, dir, moved)
}

// A clone that has every trait of its original is refused by the members once it is outdated. The
// original can still return.
func TestOutdatedCloneIsRefused(t *testing.T) {
	t.Parallel()
	dbs, addrs := realThree(t)
	dir, m := dbs[2].o.Dir, machine.Traits{Address: addrs[2]}
	if err := dbs[2].Close(); err != nil {
		t.Fatal(err)
	}
	clone := cloneDisk(t, dir, m)
	original := runOn(t, dir, m)
	update(t, original, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 7) })
	if err := original.Close(); err != nil {
		t.Fatal(err)
	}
	// No heartbeat reaches this port, so only the hello can show that the log is short.
	db, err := Open(Options{Dir: clone, Logger: testLog(t), Reserve: 1, Listen: []string{freeAddr(t)}, Machine: m})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-db.Done():
	case <-time.After(time.Minute):
	}
	if err = db.Close(); !errors.Is(err, ErrSetBack) {
		t.Fatalf("the clone has stopped with %v", err)
	}
	wantCopied(t, clone, m, "lacks changes")
	runOn(t, dir, m)
}

func TestPeerRuns(t *testing.T) {
	var r peerRuns
	want := func(what string, id, lastIndex uint64, admitted bool) {
		t.Helper()
		if r.admit(2, runInfo{id: id, lastIndex: lastIndex}) != admitted {
			t.Fatalf("%s: admitted is not %v", what, admitted)
		}
	}
	want("first run", 1, 10, true)
	r.note(2, &pb.Frame{Store: &pb.StoreReport{Index: 20}})
	for range 2 * lateHellos {
		want("reconnect", 1, 10, true)
	}
	want("outdated copy", 2, 19, false)
	want("restart", 3, 20, true)
	want("late hello", 1, 10, true)
	want("after the late hello", 3, 20, true)
	want("fresh copy", 4, 20, true)
	for range lateHellos + 1 {
		want("original", 3, 20, true)
	}
	want("copy beside its original", 4, 20, false)
	want("restart of the original", 5, 20, true)
}

// An entry that raft cannot apply stops the database with an error at each start.
func TestInconsistentLog(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	for first := true; ; first = false {
		db, err := Open(Options{Dir: dir, Logger: testLog(t), Reserve: 1})
		if err != nil {
			t.Fatal(err)
		}
		if first {
			waitReady(t, db)
			db.node.post(func() { _ = db.node.rn.ProposeConfChange(confChange(raftpb.ConfChangeType_ConfChangeRemoveNode, 1)) })
		}
		<-db.Done()
		if err = db.Close(); !errors.Is(err, ErrInconsistent) || !strings.Contains(err.Error(), "removed all voters") {
			t.Fatalf("stopped with %v", err)
		}
		if !first {
			return
		}
	}
}

func FuzzIdentity(f *testing.F) {
	f.Add([]byte(`{"Address":"a:1","MACs":["b"]}`))
	f.Add([]byte("null"))
	f.Add(runInfo{1, 2, 3}.encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if r := parseMachineRecord(data); r.Address == "" && r.Evidence == "" {
			t.Error("a damaged record counts as that of an earlier release")
		}
		if r := decodeRunInfo(data); decodeRunInfo(r.encode()) != r {
			t.Errorf("%+v changes when it is encoded", r)
		}
	})
}
