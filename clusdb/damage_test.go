package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// written creates and closes a database that has a snapshot, later entries, and a number in the
// root key.
func written(t *testing.T) (dir string, last uint32) {
	t.Helper()
	dir = formed(t)
	db := opened(t, dir)
	const n = 40
	for i := range n {
		update(t, db, func(tx *registry.Tx) error {
			return errors.Join(tx.SetDWord(registry.Root, "n", uint32(i+1)), tx.SetValue(registry.Root, fmt.Sprint("v", i), registry.TypeBinary, bytes.Repeat([]byte{7}, 3000)))
		})
		if i == n/2 {
			if err := db.snapshotter.snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	return dir, n
}

// logBuffer collects a log. It needs a lock because Badger keeps logging briefly after a failed
// open.
type logBuffer struct {
	mu sync.Mutex // protects b
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// number opens the database and reads the number. It also returns the log of the open.
func number(t *testing.T, dir string) (uint32, string, error) {
	t.Helper()
	var log logBuffer
	db, err := Open(Options{Dir: dir, Logger: zerolog.New(&log), Reserve: 1})
	if err != nil {
		return 0, log.String(), err
	}
	defer db.Close()
	if err = db.WaitReady(t.Context()); err != nil {
		return 0, log.String(), err
	}
	var n uint32
	err = db.View(context.Background(), func(tx *registry.Tx) (err error) { n, err = tx.DWord(registry.Root, "n", 0); return err })
	return n, log.String(), err
}

func flip(t *testing.T, path string, off int64, with byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if off < 0 {
		off += int64(len(b))
	}
	b[off] ^= with
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// poke changes one byte.
func poke(t *testing.T, path string, off int64, b byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte{b}, off)
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func only(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %v %v", pattern, files, err)
	}
	return files[len(files)-1]
}

// frames returns the offsets of a log segment's records and of the end of the last one, and the
// records' types.
func frames(t *testing.T, path string) (at []int64, types []int64) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	d := wal.NewDecoder(fileutil.NewFileReader(f))
	rec := &walpb.Record{}
	for {
		at = append(at, d.LastOffset())
		if err := d.Decode(rec); err != nil {
			return at, types
		}
		types = append(types, rec.GetType())
		if rec.GetType() == wal.CrcType {
			d.UpdateCRC(rec.GetCrc())
		}
	}
}

// A flipped bit anywhere in the log is detected, and the database never opens with entries missing.
func TestLogBitFlips(t *testing.T) {
	t.Parallel()
	dir, want := written(t)
	seg := only(t, filepath.Join(dir, logDir, "*.wal"))
	whole, err := os.ReadFile(seg)
	if err != nil {
		t.Fatal(err)
	}
	at, _ := frames(t, seg)
	r := rand.New(rand.NewPCG(5, 6))
	refused, flips := 0, 0
	for range rounds(t, 60, 150, 3000) {
		flips++
		off := r.Int64N(at[len(at)-1])
		poke(t, seg, off, whole[off]^1<<r.IntN(8))
		marks, cut, err := raftlog.Scan(filepath.Join(dir, logDir))
		if err == nil {
			var l *raftlog.Log
			if l, err = raftlog.Open(filepath.Join(dir, logDir), marks); err == nil {
				last, _ := l.LastIndex()
				if last < uint64(want) {
					t.Errorf("bit at byte %d of %d: the log opens and ends at entry %d (%s)", off, at[len(at)-1], last, cut)
				}
				l.WAL.Close()
				if err = os.WriteFile(seg, whole, 0o600); err != nil {
					t.Fatal(err)
				}
				continue
			}
		}
		poke(t, seg, off, whole[off])
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "changes may be lost") {
			t.Errorf("bit at byte %d: %v", off, err)
		}
		refused++
	}
	if refused < flips*9/10 { // the padding of a record has no checksum
		t.Errorf("%d of %d flips were found", refused, flips)
	}
}

// A flipped bit in a record's type is detected, although the type has no checksum.
func TestLogTypeFlips(t *testing.T) {
	t.Parallel()
	dir, _ := written(t)
	seg := only(t, filepath.Join(dir, logDir, "*.wal"))
	whole, err := os.ReadFile(seg)
	if err != nil {
		t.Fatal(err)
	}
	at, types := frames(t, seg)
	for i, typ := range types {
		for bit := range 3 {
			if typ == wal.CrcType || i > 8 && i < len(types)-8 {
				continue // the remaining records are alike
			}
			off := at[i] + 9
			if whole[off-1] != 0x08 || int64(whole[off]) != typ {
				t.Fatalf("record %d at %d does not begin with its type", i, at[i])
			}
			poke(t, seg, off, byte(typ)^1<<bit)
			if marks, _, err := raftlog.Scan(filepath.Join(dir, logDir)); err == nil {
				l, err := raftlog.Open(filepath.Join(dir, logDir), marks)
				if err == nil {
					l.WAL.Close()
					t.Fatalf("record %d: type %d became %d and the log opens", i, typ, byte(typ)^1<<bit)
				}
			}
			poke(t, seg, off, byte(typ))
		}
	}
}

// A log opens if its last, unsynced write has lost sectors. The same loss in an earlier write
// counts as damage.
func TestTornTail(t *testing.T) {
	t.Parallel()
	dir, _ := written(t)
	seg := only(t, filepath.Join(dir, logDir, "*.wal"))
	whole, err := os.ReadFile(seg)
	if err != nil {
		t.Fatal(err)
	}
	at, types := frames(t, seg)
	// Find the last write that is longer than a sector.
	last := len(types) - 1
	for types[last] != wal.EntryType || at[last+1]-at[last] < 2*raftlog.Sector {
		last--
	}
	end := at[last+1]
	for _, c := range []struct {
		name  string
		after int // number of records after the torn one
		from  int64
		ok    bool
	}{
		{"end of the last record", 0, at[last] + raftlog.Sector, true},
		{"whole last record", 0, at[last] - at[last]%raftlog.Sector + raftlog.Sector, true},
		{"record with its state behind it", 1, at[last] + raftlog.Sector, true},
		{"record with later saves behind it", len(types) - last - 1, at[last] + raftlog.Sector, len(types)-last-1 <= 1},
	} {
		b := bytes.Clone(whole)
		from := c.from - c.from%raftlog.Sector
		if from < at[last] {
			from += raftlog.Sector
		}
		clear(b[from : end-end%raftlog.Sector])
		clear(b[at[min(last+1+c.after, len(at)-1)]:])
		if err := os.WriteFile(seg, b, 0o600); err != nil {
			t.Fatal(err)
		}
		marks, cut, err := raftlog.Scan(filepath.Join(dir, logDir))
		switch {
		case c.ok && (err != nil || cut == ""):
			t.Errorf("%s: cut %q, %v", c.name, cut, err)
		case !c.ok && !errors.Is(err, ErrDamaged):
			t.Errorf("%s: cut %q, %v", c.name, cut, err)
		}
		if !c.ok {
			continue
		}
		l, err := raftlog.Open(filepath.Join(dir, logDir), marks)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		l.WAL.Close()
	}
}

// The last write to a segment extends the file, and may be interrupted there.
func TestTornEnd(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), logDir)
	state := &raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(1))}
	mark := &raftpb.SnapshotMetadata{Index: new(uint64(1)), Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	if err := raftlog.Create(dir, &pb.LogID{Copy: 1}, state, mark); err != nil {
		t.Fatal(err)
	}
	open := func() (*raftlog.Log, string, error) {
		marks, cut, err := raftlog.Scan(dir)
		if err != nil {
			return nil, cut, err
		}
		l, err := raftlog.Open(dir, marks)
		return l, cut, err
	}
	l, _, err := open()
	if err != nil {
		t.Fatal(err)
	}
	rd := &raft.Ready{HardState: state, MustSync: true}
	for i := range uint64(5) {
		rd.Entries = append(rd.Entries, &raftpb.Entry{Index: new(i + 2), Term: new(uint64(1)), Data: make([]byte, raftlog.SegmentBytes/4)})
	}
	if err = errors.Join(saveReady(l, rd), l.WAL.Close()); err != nil {
		t.Fatal(err)
	}
	names, err := raftlog.Segments(dir)
	if err != nil || len(names) != 2 {
		t.Fatalf("segments %v: %v", names, err)
	}
	seg := filepath.Join(dir, names[0])
	whole, err := os.ReadFile(seg)
	if err != nil {
		t.Fatal(err)
	}
	at, types := frames(t, seg)
	last := slices.Index(types, wal.EntryType) + 4
	for _, c := range []struct {
		name string
		size int64
		flip int // bytes into the last entry
		ok   bool
	}{
		{"within the length", at[last] + 3, 0, true},
		{"behind the length", at[last] + 8, 0, true},
		{"within the header", at[last] + 12, 0, true},
		{"within the data", at[last] + 10*raftlog.Sector, 0, true},
		{"within the state behind it", at[last+1] + 8, 0, true},
		{"shorter than it ever was", raftlog.SegmentBytes - 8, 0, false},
		{"with another length", at[last] + 10*raftlog.Sector, 4, false},
	} {
		b := bytes.Clone(whole[:c.size])
		if c.flip > 0 {
			b[at[last]+int64(c.flip)] ^= 1
		}
		if err := errors.Join(os.RemoveAll(filepath.Join(dir, names[1])), os.WriteFile(seg, b, 0o600)); err != nil {
			t.Fatal(err)
		}
		l, cut, err := open()
		if !c.ok {
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("%s: cut %q, %v", c.name, cut, err)
			}
			continue
		}
		if err != nil || cut == "" {
			t.Errorf("%s: cut %q, %v", c.name, cut, err)
			continue
		}
		l.WAL.Close()
		if f, err := os.Stat(seg); err != nil || f.Size() < raftlog.SegmentBytes {
			t.Errorf("%s: the rest of the segment is not allocated: %v", c.name, err)
		}
	}
}

// The log stays valid when new leaders replace uncommitted entries. Some of these are in an earlier
// segment, which is removed later, and some are replaced by entries of an earlier term.
func TestReplacedEntries(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), logDir)
	at := func(index, term uint64) *raftpb.SnapshotMetadata {
		return &raftpb.SnapshotMetadata{Index: new(index), Term: new(term), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}}
	}
	if err := raftlog.Create(dir, &pb.LogID{Copy: 1}, &raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(1))}, at(1, 1)); err != nil {
		t.Fatal(err)
	}
	l := scanned(t, dir)
	save := func(now, commit, term, from, to uint64, size int) {
		t.Helper()
		rd := &raft.Ready{HardState: &raftpb.HardState{Term: new(now), Commit: new(commit)}, MustSync: true}
		for i := from; i <= to; i++ {
			rd.Entries = append(rd.Entries, &raftpb.Entry{Index: new(i), Term: new(term), Data: make([]byte, size)})
		}
		if err := saveReady(l, rd); err != nil {
			t.Fatal(err)
		}
	}
	save(2, 5, 2, 2, 20, 1<<20) // fills a segment
	save(3, 30, 3, 10, 30, 10)
	if err := errors.Join(l.RecordSnapshot(at(25, 3)), l.Truncate()); err != nil {
		t.Fatal(err)
	}
	if names, err := raftlog.Segments(dir); err != nil || len(names) != 1 || raftlog.SegmentIndex(names[0]) != 21 {
		t.Fatalf("segments %v: %v", names, err)
	}
	save(5, 30, 5, 31, 32, 10)
	save(6, 30, 4, 31, 31, 10)
	save(6, 32, 6, 32, 32, 10)
	if err := l.WAL.Close(); err != nil {
		t.Fatal(err)
	}
	l = scanned(t, dir)
	defer l.WAL.Close()
	if term, err := l.Term(31); term != 4 || l.Last() != 32 {
		t.Errorf("entry 31 is of term %d, the last one is %d: %v", term, l.Last(), err)
	}
}

// A log that ends before the store's applied index has lost acknowledged entries.
func TestLogBehindTree(t *testing.T) {
	t.Parallel()
	dir, _ := written(t)
	seg := only(t, filepath.Join(dir, logDir, "*.wal"))
	b, err := os.ReadFile(seg)
	if err != nil {
		t.Fatal(err)
	}
	at, _ := frames(t, seg)
	clear(b[at[len(at)-7]:])
	if err := os.WriteFile(seg, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := number(t, dir); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "has applied entry") {
		t.Fatalf("open: %v", err)
	}
}

// Damage in any file of the store is detected and reported, and the store is rebuilt from the
// snapshot and the log. A child process opens it, because Badger may exit the process.
func TestTreeDamage(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"*.sst", "MANIFEST", "KEYREGISTRY", "empty *.sst", "no *.sst"} {
		t.Run(strings.ReplaceAll(kind, "*.", ""), func(t *testing.T) {
			dir, want := written(t)
			how, pattern, cut := strings.Cut(kind, " ")
			if !cut {
				pattern = kind
			}
			file := only(t, filepath.Join(dir, treeDir, pattern))
			switch how {
			case "empty":
				if err := os.Truncate(file, 0); err != nil {
					t.Fatal(err)
				}
			case "no":
				if err := os.Remove(file); err != nil {
					t.Fatal(err)
				}
			default:
				for off := int64(16); off < 4096; off += 97 {
					if st, err := os.Stat(file); err == nil && off < st.Size() {
						flip(t, file, off, 0x10)
					}
				}
			}
			n, log, err := number(t, dir)
			if err != nil || n != want {
				t.Fatalf("number %d, want %d: %v\n%s", n, want, err, log)
			}
			if !strings.Contains(log, "renamed the store to tree.bad") {
				t.Errorf("the damage is not reported:\n%s", log)
			}
		})
	}
}

// After a kill, a flipped bit in a memtable's log is detected.
func TestMemTableDamage(t *testing.T) {
	t.Parallel()
	for i := range count(1, 4, 4) {
		dir := formed(t)
		var a acked
		cmd, out, log := startChild(t, dir)
		n := 0
		err := a.read(out, func(string) bool {
			if n++; n == 800 {
				cmd.Process.Kill()
			}
			return false // keep reading: earlier acknowledgements count too
		})
		if err != nil {
			t.Fatal(err, log)
		}
		cmd.Wait()
		file := only(t, filepath.Join(dir, treeDir, "*.mem"))
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		off := []int{3, 21, len(bytes.TrimRight(b, "\x00")) / 2, len(bytes.TrimRight(b, "\x00")) - 5}[i]
		poke(t, file, int64(off), b[off]^4)
		reopened(t, dir, &a)
	}
}

// The database refuses to open if both the store and the snapshot are damaged.
func TestSnapshotDamage(t *testing.T) {
	t.Parallel()
	dir, _ := written(t)
	if err := os.RemoveAll(filepath.Join(dir, treeDir)); err != nil {
		t.Fatal(err)
	}
	flip(t, only(t, filepath.Join(dir, "snap-*")), -100, 1)
	if _, _, err := number(t, dir); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "snapshot") {
		t.Fatalf("open: %v", err)
	}
}

func TestLocked(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	cmd, out, log := startChild(t, dir)
	var a acked
	if err := a.read(out, func(line string) bool { return line == "ready" }); err != nil {
		t.Fatal(err, log)
	}
	_, err := Open(Options{Dir: dir})
	if !errors.Is(err, ErrInUse) || !strings.Contains(err.Error(), fmt.Sprint("in process ", cmd.Process.Pid)) || strings.Contains(err.Error(), "\n") {
		t.Errorf("open: %v", err)
	}
}

// Close returns even if the files can no longer be written.
func TestLostDisk(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	in := defaultInternals()
	in.closeWait = time.Second
	db, err := open(Options{Dir: dir, Logger: zerolog.Nop()}, in)
	if err != nil {
		t.Fatal(err)
	}
	if err := db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) })
	if err := os.RemoveAll(filepath.Join(dir, treeDir)); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err == nil || !strings.Contains(err.Error(), "flush timed out") {
		t.Fatalf("close: %v", err)
	}
	if err := os.Mkdir(filepath.Join(dir, treeDir), 0o700); err != nil { // lets the flush finish
		t.Fatal(err)
	}
	for end := time.Now().Add(time.Minute); ; <-time.After(time.Millisecond) { // it must not write while the directory is removed
		if tables, _ := filepath.Glob(filepath.Join(dir, treeDir, "*.sst")); len(tables) > 0 {
			return
		}
		if time.Now().After(end) {
			t.Fatal("nothing is flushed")
		}
	}
}
