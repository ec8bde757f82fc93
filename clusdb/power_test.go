//go:build system || long

package clusdb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/pb"
	"clusd/internal/host/atomicfile"
	"clusd/internal/testkit/sigstop"
)

// image creates an empty ext4 file system in a file.
func image(t *testing.T) string {
	t.Helper()
	img := filepath.Join(t.TempDir(), "disk.img")
	f, err := os.Create(img)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Truncate(384<<20), f.Close()); err != nil {
		t.Fatal(err)
	}
	run(t, "mkfs.ext4", "-q", "-F", img)
	return img
}

// cut copies the image of a mounted file system as a power cut would leave it. It does not sync, so
// data that is only in that file system's page cache is lost. Two equal copies in a row show that
// the kernel did not write meanwhile.
func cut(t *testing.T, img, to string) {
	t.Helper()
	last := to + ".last"
	copyFile(t, img, last)
	for range 50 {
		copyFile(t, img, to)
		if equalFiles(t, last, to) {
			return
		}
		if err := os.Rename(to, last); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("the file system never became idle")
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	run(t, "cp", "--sparse=always", from, to)
}

func equalFiles(t *testing.T, a, b string) bool {
	t.Helper()
	fa, err := os.Open(a)
	if err != nil {
		t.Fatal(err)
	}
	defer fa.Close()
	fb, err := os.Open(b)
	if err != nil {
		t.Fatal(err)
	}
	defer fb.Close()
	ba, bb := make([]byte, 1<<20), make([]byte, 1<<20)
	for {
		n, errA := io.ReadFull(fa, ba)
		m, errB := io.ReadFull(fb, bb)
		if !bytes.Equal(ba[:n], bb[:m]) {
			return false
		}
		if errA != nil || errB != nil {
			return errA == errB //nolint:errorlint // both are io.EOF or io.ErrUnexpectedEOF
		}
	}
}

// TestPowerCut cuts the power at random moments of a writing process, and checks that all
// acknowledged writes survive. In some rounds, part of Badger's files is written back before the
// cut, starting with the newest memtable's log.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	img := image(t)
	disk := mounted(t, "-o", "loop", img)
	dir := filepath.Join(disk, "db")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	formIn(t, dir)
	syscall.Sync()
	var a acked
	r := rand.New(rand.NewPCG(3, 4))
	for round := range rounds(t, 2, 6, 100) {
		cmd, out, log := startChild(t, dir)
		acks := make(chan error, 1)
		ready := make(chan struct{})
		go func() {
			acks <- a.read(out, func(line string) bool {
				if line == "ready" {
					close(ready)
				}
				return false
			})
		}()
		<-ready
		pause := time.NewTimer(time.Duration(50+r.IntN(1200)) * time.Millisecond)
		<-pause.C
		if round%2 == 1 {
			writeBack(t, filepath.Join(dir, treeDir))
		}
		if err := sigstop.Send(cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
		copied := filepath.Join(t.TempDir(), "cut.img")
		cut(t, img, copied)
		cmd.Process.Kill()
		if err := <-acks; err != nil {
			t.Fatal(err)
		}
		cmd.Wait()
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			after := mounted(t, "-o", "loop", copied)
			b := a
			reopened(t, filepath.Join(after, "db"), &b)
		})
		if t.Failed() {
			t.Fatalf("log of the child:\n%s", log)
		}
		reopened(t, dir, &a) // this disk saw only a kill, not a power cut
	}
	if a == (acked{}) {
		t.Fatal("nothing was written")
	}
}

// After a failed write, the kernel reports the error once and then serves the data from its cache.
// The next process must write that data to the disk before it relies on it.
func TestPowerCutAfterFailedSync(t *testing.T) {
	t.Parallel()
	img := image(t)
	dir := filepath.Join(mounted(t, "-o", "loop", img), logDir)
	at, committed := firstTerm(1)
	if err := raftlog.Create(dir, &pb.LogID{Copy: 1}, committed, at); err != nil {
		t.Fatal(err)
	}
	l := scanned(t, dir)
	data := bytes.Repeat([]byte{0xa7}, 20_000)
	saveEntries(t, l, 1, 2, 2, data)
	if err := l.WAL.Close(); err != nil {
		t.Fatal(err)
	}
	if n := wipe(t, img, data[:4096]); n < 3 {
		t.Fatalf("the write covered %d whole blocks", n)
	}
	l = scanned(t, dir)
	saveEntries(t, l, 2, 3, 3, nil)
	copied := filepath.Join(t.TempDir(), "cut.img")
	cut(t, img, copied)
	if err := l.WAL.Close(); err != nil {
		t.Fatal(err)
	}
	l = scanned(t, filepath.Join(mounted(t, "-o", "loop", copied), logDir))
	defer l.WAL.Close()
	if l.Last() != 3 {
		t.Errorf("the log ends at entry %d", l.Last())
	}
}

// wipe overwrites blocks of a disk with zeros, and counts them.
func wipe(t *testing.T, img string, block []byte) (n int) {
	t.Helper()
	f, err := os.OpenFile(img, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, zeros := make([]byte, len(block)), make([]byte, len(block))
	for off := int64(0); ; off += int64(len(b)) {
		_, err := f.ReadAt(b, off)
		if bytes.Equal(b, block) {
			n++
			_, err = f.WriteAt(zeros, off)
		}
		if errors.Is(err, io.EOF) {
			return n
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// The files that Join creates are durable when it returns.
func TestPowerCutAfterJoin(t *testing.T) {
	first, addr, _ := shifted(t)
	img := image(t)
	dir, own := filepath.Join(mounted(t, "-o", "loop", img), "db"), freeAddr(t)
	o := JoinOptions{Host: addr, Token: token(t, first, time.Minute), Node: "NODE2", Interfaces: loopback(), Addresses: []string{own}}
	if _, err := Join(t.Context(), dir, o); err != nil {
		t.Fatal(err)
	}
	copied := filepath.Join(t.TempDir(), "cut.img")
	cut(t, img, copied)
	waitReady(t, linked(t, filepath.Join(mounted(t, "-o", "loop", copied), "db"), own))
}

// writeBack syncs the newest memtable log, as the kernel might.
func writeBack(t *testing.T, tree string) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(tree, "*.mem"))
	if err != nil || len(logs) == 0 {
		t.Fatal("no memtable log", err)
	}
	if err := atomicfile.SyncFile(logs[len(logs)-1]); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}
