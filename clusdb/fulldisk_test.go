//go:build system || long

package clusdb

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/registry"
)

// fill creates a file that leaves about free bytes available.
func fill(t *testing.T, dir string, free int64) string {
	t.Helper()
	path := filepath.Join(dir, "ballast")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for range 1000 {
		var fs unix.Statfs_t
		if err = unix.Statfs(dir, &fs); err != nil {
			t.Fatal(err)
		}
		err = unix.Fallocate(int(f.Fd()), 0, 0, int64(fs.Bavail)*fs.Bsize-free)
		if !errors.Is(err, unix.ENOSPC) { // the database grew meanwhile
			break
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Writes stop before the disk is full, while reads continue. Writes resume when there is space.
func TestSpaceReserve(t *testing.T) {
	t.Parallel()
	disk := mounted(t, "-t", "tmpfs", "-o", "size=256m", "tmpfs")
	dir := filepath.Join(disk, "db")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	formIn(t, dir)
	db, err := Open(Options{Dir: dir, Logger: testLog(t), Reserve: 96 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	write := func() error {
		return db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) })
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	ballast := fill(t, disk, 90<<20)
	if err := write(); !errors.Is(err, ErrNoSpace) {
		t.Fatalf("write into the reserve: %v", err)
	}
	if s, err := db.Status(); err != nil || !s.Full {
		t.Fatalf("status %+v: %v", s, err)
	}
	view(t, db, func(tx *registry.Tx) error { _, err := tx.DWord(registry.Root, "n", 0); return err })
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if err := write(); err != nil {
		t.Fatalf("write after space was made: %v", err)
	}
}

// awaitBackgroundFiles waits until Badger has written each full memtable to a table, and the log
// has allocated its next segment. Both happen in the background, and fail on a full disk.
func awaitBackgroundFiles(t *testing.T, dir string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		memTables, _ := filepath.Glob(filepath.Join(dir, "tree", "*.mem"))
		spare, _ := filepath.Glob(filepath.Join(dir, "log", "*.tmp"))
		if len(memTables) == 1 && len(spare) == 1 {
			if s, err := os.Stat(spare[0]); err == nil && s.Size() == raftlog.SegmentBytes {
				return
			}
		}
		if time.Now().After(end) {
			t.Fatalf("the memtables are %v, and the spare segments %v", memTables, spare)
		}
	}
}

// Another program takes the last free byte. The cluster's own writes go on, also in a later memtable.
func TestNoFreeByte(t *testing.T) {
	t.Parallel()
	disk := mounted(t, "-t", "tmpfs", "-o", "size=192m", "tmpfs")
	dir := filepath.Join(disk, "db")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	formIn(t, dir)
	db, err := Open(Options{Dir: dir, Logger: testLog(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	write := func(count int) {
		t.Helper()
		for i := range count {
			data := bytes.Repeat([]byte{byte(i)}, 32<<10)
			set := func(tx *registry.Tx) error { return tx.SetHidden("data", data) }
			if err = db.Commit(t.Context(), registry.Who{}, set); err != nil {
				t.Fatal(err)
			}
		}
	}
	for range 2 {
		write(1)
		awaitBackgroundFiles(t, dir)
		ballast := fill(t, disk, 0)
		write(8)
		if err = os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		write(store.MemTableSize/(32<<10) + 16)
	}
}

// Without a reserve, the process exits when the disk is full, and no acknowledged write is lost.
// While the disk stays full, the database refuses to open and gives the reason.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	for _, free := range []int64{6 << 20, 24 << 20, 40 << 20}[:count(1, 3, 3)] {
		disk := mounted(t, "-t", "tmpfs", "-o", "size=192m", "tmpfs")
		dir := filepath.Join(disk, "db")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		formIn(t, dir)
		var a acked
		reopened(t, dir, &a) // creates the store
		cmd, out, log := startChild(t, dir)
		err := a.read(out, func(line string) bool {
			if line == "ready" {
				fill(t, disk, free)
			}
			return false
		})
		if err != nil {
			t.Fatal(err)
		}
		cmd.Wait()
		t.Logf("%d MB: acknowledged %v, child ended: %v: %s", free>>20, a, cmd.ProcessState, lastBytes(log.String(), 300))
		fill(t, disk, 2<<20) // a child that exited by itself has freed some space
		_, err = Open(Options{Dir: dir, Logger: testLog(t)})
		if !errors.Is(err, ErrNoSpace) || !strings.Contains(err.Error(), "make space and start again, nothing acknowledged is lost") {
			t.Fatalf("open on a full disk: %v", err)
		}
		run(t, "mount", "-o", "remount,size=512m", disk)
		reopened(t, dir, &a)
	}
}

// A partial snapshot from a crash does not keep a node from starting. A snapshot that does not fit
// leaves no file behind.
func TestSnapshotSpace(t *testing.T) {
	t.Parallel()
	mount := mounted(t, "-t", "tmpfs", "-o", "size=128m", "tmpfs")
	dir := filepath.Join(mount, "db")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	formIn(t, dir)
	if err := os.Rename(fill(t, mount, 2<<20), filepath.Join(dir, store.SnapshotName(99)+".tmp")); err != nil {
		t.Fatal(err)
	}
	db, err := Open(Options{Dir: dir, Logger: testLog(t), Reserve: disk.OpenSpace})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	update(t, db, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "n", 1) })
	refused := func(when string) {
		t.Helper()
		if got := db.snapshotter.snapshot(); !errors.Is(got, errNoSnapshot) || !errors.Is(got, ErrNoSpace) {
			t.Errorf("snapshot %s: %v", when, got)
		}
	}
	last := filepath.Join(dir, store.SnapshotName(db.node.log.SnapshotIndex()))
	s, err := os.Stat(last)
	if err != nil {
		t.Fatal(err)
	}
	if err = os.Truncate(last, 1<<30); err != nil { // a sparse file uses no space
		t.Fatal(err)
	}
	refused("that would be as large as the last one")
	if err = os.Truncate(last, s.Size()); err != nil {
		t.Fatal(err)
	}
	fill(t, mount, disk.OpenSpace/2)
	refused("on a full disk")
	if left, err := filepath.Glob(filepath.Join(dir, "*.tmp")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}
