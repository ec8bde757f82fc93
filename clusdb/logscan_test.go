package clusdb

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/pb"
)

// firstTerm returns snapshot metadata and a hard state for the given commit index in term 1.
func firstTerm(index uint64) (*raftpb.SnapshotMetadata, *raftpb.HardState) {
	return &raftpb.SnapshotMetadata{Index: new(index), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}},
		&raftpb.HardState{Term: new(uint64(1)), Commit: new(index)}
}

// saveEntries saves entries with the same data.
func saveEntries(t *testing.T, l *raftlog.Log, commit, from, to uint64, data []byte) {
	t.Helper()
	_, hs := firstTerm(commit)
	rd := &raft.Ready{HardState: hs, MustSync: true}
	for i := from; i <= to; i++ {
		rd.Entries = append(rd.Entries, &raftpb.Entry{Index: new(i), Term: new(uint64(1)), Data: data})
	}
	if err := saveReady(l, rd); err != nil {
		t.Fatal(err)
	}
}

func scanned(t *testing.T, dir string) *raftlog.Log {
	t.Helper()
	marks, _, err := raftlog.Scan(dir)
	if err != nil {
		t.Fatal(err)
	}
	l, err := raftlog.Open(dir, marks)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// A log may end after any record if its process died during a write. It then has the state from
// before that write, raft accepts it, and it can be appended to.
func TestTornSaves(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), logDir)
	reopen := func() (*raftlog.Log, string) {
		t.Helper()
		l := scanned(t, dir)
		m := l.Snap
		if err := l.Start(&pb.Mark{Index: m.GetIndex(), Term: m.GetTerm()}, m.GetConfState()); err != nil {
			t.Fatal(err)
		}
		_, err := raft.NewRawNode(&raft.Config{ // panics when the state does not fit the entries
			ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: l, Applied: m.GetIndex(), MaxSizePerMsg: 1, MaxInflightMsgs: 1, Logger: raftLogger{testLog(t)},
		})
		if err != nil {
			t.Fatal(err)
		}
		return l, fmt.Sprintf("entries %d to %d, %d is committed", m.GetIndex()+1, l.Last(), l.Hard.GetCommit())
	}
	at, committed := firstTerm(1)
	if err := raftlog.Create(dir, &pb.LogID{Copy: 1}, committed, at); err != nil {
		t.Fatal(err)
	}
	l, _ := reopen()
	saveEntries(t, l, 3, 2, 5, nil)
	at, l.Hard = firstTerm(20) // as install does
	if err := errors.Join(l.RecordSnapshot(at), l.ApplySnapshot(&raftpb.Snapshot{Metadata: at})); err != nil {
		t.Fatal(err)
	}
	saveEntries(t, l, 21, 21, 22, nil)
	if err := l.WAL.Close(); err != nil {
		t.Fatal(err)
	}
	seg := only(t, filepath.Join(dir, "*.wal"))
	whole, err := os.ReadFile(seg)
	if err != nil {
		t.Fatal(err)
	}
	ends, _ := frames(t, seg)
	for i, want := range []string{
		5:  "entries 2 to 1, 1 is committed",
		8:  "entries 2 to 1, 1 is committed", // some entries
		9:  "entries 2 to 1, 1 is committed", // all, but not the state
		10: "entries 2 to 5, 3 is committed",
		11: "entries 2 to 5, 3 is committed", // only the WAL snapshot record
		12: "entries 21 to 20, 20 is committed",
		14: "entries 21 to 20, 20 is committed",
		15: "entries 21 to 22, 21 is committed",
	} {
		if want == "" {
			continue
		}
		b := bytes.Clone(whole)
		clear(b[ends[i]:])
		if err := os.WriteFile(seg, b, 0o600); err != nil {
			t.Fatal(err)
		}
		l, got := reopen()
		if got != want {
			t.Errorf("after %d records: %s; want %s", i, got, want)
		}
		saveEntries(t, l, l.Last(), l.Last()+1, l.Last()+30, nil)
		end := l.Last()
		if err := l.WAL.Close(); err != nil {
			t.Fatal(err)
		}
		if l, got = reopen(); l.Last() != end {
			t.Errorf("after %d records and another save: %s; want %d", i, got, end)
		}
		if err := l.WAL.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// An I/O error is not reported as damage.
func TestLogUnreadable(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	seg := only(t, filepath.Join(dir, logDir, "*.wal"))
	away := filepath.Join(dir, "away")
	if err := errors.Join(os.Rename(seg, away), os.Mkdir(seg, 0o700)); err != nil { // reading a directory causes an I/O error
		t.Fatal(err)
	}
	_, idErr := raftlog.ReadID(filepath.Join(dir, logDir))
	_, openErr := Open(Options{Dir: dir})
	for _, err := range []error{idErr, openErr} {
		if !errors.Is(err, syscall.EISDIR) || errors.Is(err, ErrDamaged) {
			t.Errorf("a transient error: %v", err)
		}
	}
	for err, disk := range map[error]bool{syscall.EIO: true, syscall.EMFILE: false, fileutil.ErrLocked: false} {
		if said := raftlog.Damaged(dir, err); !errors.Is(said, err) || errors.Is(said, ErrDamaged) || strings.Contains(said.Error(), "replace it") != disk {
			t.Errorf("%v: %v", err, said)
		}
	}
	if err := errors.Join(os.Remove(seg), os.Rename(away, seg)); err != nil {
		t.Fatal(err)
	}
	opened(t, dir)
}

// A record that extends past the end of its segment looks like an unfinished write. That is
// accepted only in the last segment.
func TestDamageBeforeLastSegment(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), logDir)
	at, committed := firstTerm(1)
	if err := raftlog.Create(dir, &pb.LogID{Copy: 1}, committed, at); err != nil {
		t.Fatal(err)
	}
	l := scanned(t, dir)
	saveEntries(t, l, 1, 2, 2, make([]byte, raftlog.SegmentBytes)) // fills the segment
	saveEntries(t, l, 2, 3, 3, nil)
	if err := l.WAL.Close(); err != nil {
		t.Fatal(err)
	}
	names, err := raftlog.Segments(dir)
	if err != nil || len(names) != 2 {
		t.Fatalf("segments %v: %v", names, err)
	}
	first, last := filepath.Join(dir, names[0]), filepath.Join(dir, names[1])
	whole, err := os.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	begins, types := frames(t, first)
	flip(t, first, begins[slices.Index(types, wal.EntryType)]+5, 1)
	if _, cut, err := raftlog.Scan(dir); !errors.Is(err, ErrDamaged) || cut != "" {
		t.Errorf("cut %q, %v", cut, err)
	}
	if b, err := os.ReadFile(last); err != nil || !bytes.Equal(b, whole) {
		t.Errorf("the last segment was changed: %v", err)
	}
}
