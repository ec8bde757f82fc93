//go:build system || long

package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/location"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/storetest"
)

func shell(t *testing.T, script string, args ...any) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", fmt.Sprintf(script, args...)).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func TestDirectoryRefusals(t *testing.T) {
	l := storetest.Directory(t)
	s, name := open(t, l), filepath.Join(l.Address, cluster+".witness")
	h, err := format(t.Context(), s, 1)
	must(t, err)

	must(t, os.Truncate(name, 100))
	if image, failed := s.Read(t.Context(), h.Size()); failed != nil || len(image) != 100 {
		t.Errorf("read %d bytes of a truncated file, %v", len(image), failed)
	}
	must(t, os.Rename(name, name+".old"))
	if _, err = s.Read(t.Context(), h.Size()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a read after the file was renamed: %v", err)
	}
	must(t, os.Symlink(name+".old", name))
	_, err = format(t.Context(), s, 2)
	wantError(t, err, "symbolic links")

	l.Address = filepath.Join(l.Address, "not-mounted")
	_, err = open(t, l).Read(t.Context(), h.Size())
	if wantError(t, err, "is the share mounted"); errors.Is(err, fs.ErrNotExist) {
		t.Error("a missing directory counts as a missing witness")
	}
}

func TestTmpfsIsRefused(t *testing.T) {
	need.Root(t, "to mount a file system")
	dir := t.TempDir()
	must(t, unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
	defer unix.Unmount(dir, unix.MNT_DETACH)
	_, err := format(t.Context(), open(t, location.Location{Kind: location.Directory, Address: dir}), 1)
	wantError(t, err, "of the type tmpfs")
}

func TestDiskKeepsForeignData(t *testing.T) {
	need.Programs(t, "mkfs.ext4", "mkswap")
	l := storetest.Disk(t)
	s := open(t, l)
	const wipe = "dd if=/dev/zero of=%[1]s bs=1M count=2 oflag=direct; "
	head := func() []byte {
		f, err := os.Open(l.Address)
		must(t, err)
		defer f.Close()
		b := make([]byte, 1<<20)
		_, err = f.ReadAt(b, 0)
		must(t, err)
		return b
	}
	for want, script := range map[string]string{
		"signature of ext4": "mkfs.ext4 -qF %[1]s",
		"signature of swap": "mkswap %[1]s",
		"signature of dos":  `printf '\125\252' | dd of=%[1]s bs=1 seek=510 conv=fsync`,
		"unknown data":      "echo data | dd of=%[1]s bs=1 seek=9000 conv=fsync",
	} {
		shell(t, wipe+script, l.Address)
		before := head()
		_, err := format(t.Context(), s, 1)
		wantError(t, err, want)
		if _, err = s.Exchange(t.Context(), 0, make([]byte, block), block); err == nil || !bytes.Equal(head(), before) {
			t.Errorf("a device with %s was written to: %v", want, err)
		}
	}

	shell(t, wipe, l.Address)
	holder, err := os.OpenFile(l.Address, os.O_RDONLY|os.O_EXCL, 0)
	must(t, err)
	_, err = format(t.Context(), s, 1)
	holder.Close()
	wantError(t, err, "in use")

	_, err = format(t.Context(), s, 1)
	must(t, err)
	shell(t, "dd if=/dev/zero of=%s bs=4k count=1 oflag=direct", l.Address)
	_, err = format(t.Context(), s, 2) // a witness without its header
	must(t, err)
}

func TestDiskAreas(t *testing.T) {
	l := storetest.Disk(t)
	s, data := open(t, l).(*remote), bytes.Repeat([]byte("area"), block)
	end, err := s.Capacity(t.Context())
	if must(t, err); end != 64<<20 {
		t.Fatalf("the capacity is %d", end)
	}
	last := end - int64(len(data))
	wantError(t, s.WriteArea(t.Context(), last, data), "no witness")
	h, err := format(t.Context(), s, 1)
	must(t, err)
	for _, offset := range []int64{int64(h.Size()) - block, last + block, last - 512} {
		wantError(t, s.WriteArea(t.Context(), offset, data), "not whole blocks between")
	}
	must(t, s.WriteArea(t.Context(), last, data))
	if got, failed := open(t, l).(*remote).ReadArea(t.Context(), last, len(data)); !bytes.Equal(got, data) {
		t.Errorf("another process reads %d other bytes, %v", len(got), failed)
	}
}

func TestDiskIsFoundByItsPartition(t *testing.T) {
	need.Programs(t, "partx")
	l := storetest.Disk(t)
	device, err := filepath.EvalSymlinks(l.Address)
	must(t, err)
	// An MBR with the process ID as its signature, and one partition of 8 MiB at 1 MiB.
	id := os.Getpid()
	mbr := make([]byte, 512)
	copy(mbr[440:], []byte{byte(id), byte(id >> 8), byte(id >> 16), 0x77, 0, 0, 0, 0, 0, 0, 0x83, 0, 0, 0, 0, 8, 0, 0, 0, 0x40})
	mbr[510], mbr[511] = 0x55, 0xaa
	must(t, os.WriteFile(device, mbr, 0))
	shell(t, "partx --add %s", device)
	defer shell(t, "partx --delete %s", device)
	_, err = os.Stat(device + "p1")
	need.Kernel(t, "a /dev in which partitions appear", err)
	l.Address = fmt.Sprintf("PARTUUID=77%06x-01", id)
	_, err = format(t.Context(), open(t, l), 1)
	must(t, err)
	shell(t, "head -c 8 %sp1 | grep -q CLUSDWIT", device)
}

// A frozen file system blocks a write beyond SIGKILL, as a dead mount can.
func TestSuccessorWaitsForAWriteThatHangs(t *testing.T) {
	need.Programs(t, "mkfs.ext4", "fsfreeze")
	dir := t.TempDir()
	shell(t, "mkfs.ext4 -q %s; mount %[1]s %s", storetest.Disk(t).Address, dir)
	defer unix.Unmount(dir, unix.MNT_DETACH)
	l, node := location.Location{Kind: location.Directory, Address: dir}, newNode(t)
	first := openOn(t, node, l)
	h, err := format(t.Context(), first, 1)
	must(t, err)

	shell(t, "fsfreeze --freeze %s", dir)
	defer exec.Command("fsfreeze", "--unfreeze", dir).Run()
	pid := first.(*remote).child.cmd.Process.Pid
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error)
	go func() { _, failed := first.Exchange(ctx, block, make([]byte, block), h.Size()); ended <- failed }()
	waitFor(t, "the write to hang", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/wchan", pid))
		for _, name := range threads {
			if b, _ := os.ReadFile(name); strings.Contains(string(b), "percpu_rwsem") {
				return true
			}
		}
		return false
	})
	cancel()
	wantError(t, <-ended, "did not answer")
	must(t, first.Close())

	locked := make(chan struct{})
	go func() {
		defer close(locked)
		if lock, failed := lockStore(node.LockFile, l); failed != nil {
			t.Error(failed)
		} else {
			lock.Close()
		}
	}()
	_, err = format(t.Context(), openOn(t, node, storetest.Directory(t)), 1) // another store is not blocked
	must(t, err)
	select {
	case <-locked:
		t.Error("the lock is free while a write hangs")
	case <-time.After(200 * time.Millisecond):
	}
	shell(t, "fsfreeze --unfreeze %s", dir)
	<-locked
	waitFor(t, "the killed process to exit", func() bool { return node.addStuck(dir, 0) == 0 })
}

func TestChildIsReplaced(t *testing.T) {
	node, l := newNode(t), storetest.Directory(t)
	s := openOn(t, node, l)
	must(t, s.(*remote).child.cmd.Process.Kill())
	_, err := s.Read(t.Context(), block)
	wantError(t, err, "has ended")

	node.addStuck(l.Address, maxStuck)
	_, err = s.Read(t.Context(), block)
	wantError(t, err, "still hang")
	node.addStuck(l.Address, -maxStuck)

	_, err = format(t.Context(), s, 1)
	must(t, err)
	must(t, s.Close())
	if _, err = s.Read(t.Context(), block); !errors.Is(err, os.ErrClosed) {
		t.Errorf("a read after Close: %v", err)
	}
}

// udev watches a device for closes after writes, as this test does.
func TestDiskWritesCauseNoChangeEvents(t *testing.T) {
	l, other := storetest.Disk(t), storetest.Disk(t)
	s := open(t, l)
	h, err := format(t.Context(), s, 1)
	must(t, err)
	watch, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	must(t, err)
	defer unix.Close(watch)
	_, err = unix.InotifyAddWatch(watch, l.Address, unix.IN_CLOSE_WRITE)
	must(t, err)
	closed := func() bool { n, _ := unix.Read(watch, make([]byte, 1024)); return n > 0 }
	for range 3 {
		_, err = s.Exchange(t.Context(), block, make([]byte, block), h.Size())
		must(t, err)
		must(t, s.(*remote).WriteArea(t.Context(), 32<<20, make([]byte, block)))
		_, err = s.Read(t.Context(), h.Size())
		must(t, err)
	}
	if closed() {
		t.Error("the device was closed after a write")
	}

	must(t, os.Rename(other.Address, l.Address))
	if _, err = s.Exchange(t.Context(), block, make([]byte, block), h.Size()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a write after the name has moved to an empty device: %v", err)
	}
	if !closed() {
		t.Error("the former device is still open")
	}
}

// A witness whose share joins DFS goes on working.
func TestSambaShareOfDFS(t *testing.T) {
	server := storetest.Samba(t, storetest.Host{})
	for _, option := range []string{"msdfs root = yes", "server smb encrypt = desired"} {
		server.ConfigureShare(option)
		wantFlaw(t, inspect(t, newNode(t), server.Location), "DFS", true)
	}
	_, err := format(t.Context(), open(t, server.Location), 1)
	must(t, err)
}

func TestSambaBehindASilentAddress(t *testing.T) {
	l, dns := storetest.Samba(t, storetest.Host{}).Location, newNameServer(t, "127.0.0.2", "127.0.0.1")
	server, _, _ := l.UNC()
	silence(t, strings.Replace(server, "127.0.0.1", "127.0.0.2", 1))
	l.Address = strings.Replace(l.Address, "127.0.0.1", storeHost, 1)
	_, err := format(t.Context(), openOn(t, dns.node(t), l), 1)
	must(t, err)
}
