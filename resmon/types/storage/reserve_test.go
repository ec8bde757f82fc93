//go:build system || long

package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// sharedDisk emulates the persistent reservations of a shared disk, by the rules of SPC-4 5.14 for
// "write exclusive, registrants only". Each node reaches it through its own FUSE file, served by
// this process, so it receives the real ioctls.
type sharedDisk struct {
	conflict uint32 // the status for a reservation conflict

	mu       sync.Mutex        // guards what follows
	keys     map[string]uint64 // registered, by node
	holder   string            // of the reservation
	attended map[string]bool   // nodes without a pending unit attention
}

// The FUSE operations that are handled, and sizes, from linux/fuse.h.
const (
	fuseForget, fuseGetattr, fuseOpen, fuseRead, fuseRelease = 2, 3, 14, 15, 18
	fuseInit, fuseInterrupt, fuseIoctl                       = 26, 36, 39

	fuseInHeader, fuseIoctlIn = 40, 32
)

// connect gives a node its path to the disk.
func (d *sharedDisk) connect(t *testing.T, dir, node string) (path string) {
	t.Helper()
	path = filepath.Join(dir, "disk-of-"+node)
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err = unix.Mount("disk", path, "fuse", unix.MS_NOSUID, fmt.Sprintf("fd=%d,rootmode=100600,user_id=0,group_id=0", fd)); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- d.serve(fd, node) }()
	t.Cleanup(func() {
		if err := errors.Join(unix.Unmount(path, 0), <-ended, unix.Close(fd)); err != nil {
			t.Error(err)
		}
	})
	return path
}

// serve answers the kernel until the disk is unmounted.
func (d *sharedDisk) serve(fd int, node string) error {
	in := make([]byte, 1<<20)
	for {
		n, err := unix.Read(fd, in)
		switch {
		case errors.Is(err, unix.ENODEV):
			return nil
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.ENOENT): // the request was interrupted
			continue
		case err != nil:
			return err
		}
		op := binary.NativeEndian.Uint32(in[4:])
		if op == fuseForget || op == fuseInterrupt {
			continue
		}
		body, errno := d.answer(node, op, in[fuseInHeader:n])
		out := binary.NativeEndian.AppendUint32(nil, uint32(16+len(body)))
		out = binary.NativeEndian.AppendUint32(out, uint32(-int32(errno)))
		out = append(append(out, in[8:16]...), body...) // with the number of the request
		if _, err = unix.Write(fd, out); err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
}

func (d *sharedDisk) answer(node string, op uint32, in []byte) (out []byte, errno unix.Errno) {
	word := binary.NativeEndian.Uint32
	switch op {
	case fuseInit:
		out = make([]byte, 64)
		binary.NativeEndian.PutUint32(out, 7)
		binary.NativeEndian.PutUint32(out[4:], 31)
		binary.NativeEndian.PutUint32(out[20:], 4096) // the longest write
	case fuseGetattr:
		out = make([]byte, 104)
		binary.NativeEndian.PutUint64(out[16:], 1)         // inode
		binary.NativeEndian.PutUint64(out[24:], 1<<20)     // bytes
		binary.NativeEndian.PutUint32(out[76:], 0o100_600) // a file
		binary.NativeEndian.PutUint32(out[80:], 1)         // links
	case fuseOpen:
		out = make([]byte, 16)
	case fuseRead:
		out = make([]byte, word(in[16:]))
	case fuseRelease:
	case fuseIoctl:
		out = make([]byte, 16)
		binary.NativeEndian.PutUint32(out, d.reserve(node, word(in[12:]), in[fuseIoctlIn:]))
	default:
		return nil, unix.ENOSYS
	}
	return out, 0
}

// reserve runs an ioctl of linux/pr.h and returns the SCSI status.
func (d *sharedDisk) reserve(node string, request uint32, in []byte) (status uint32) {
	const good, attention = 0, 2
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.attended[node] {
		d.attended[node] = true
		return attention
	}
	key := binary.NativeEndian.Uint64(in)
	mine, registered := d.keys[node]
	ignore := request == prRegister && binary.NativeEndian.Uint32(in[16:])&prIgnoreKey != 0
	if !ignore && mine != key || !registered && request != prRegister {
		return d.conflict
	}
	switch request {
	case prRegister:
		if fresh := binary.NativeEndian.Uint64(in[8:]); fresh != 0 {
			d.keys[node] = fresh
			return good
		}
		delete(d.keys, node)
		if d.holder == node {
			d.holder = ""
		}
	case prReserve:
		if d.holder != "" && d.holder != node || binary.NativeEndian.Uint32(in[8:]) != writeExclusiveRegister {
			return d.conflict
		}
		d.holder = node
	case prRelease:
		if d.holder == node {
			d.holder = ""
		}
	case prClear:
		clear(d.keys)
		d.holder = ""
		d.attended = map[string]bool{node: true}
	}
	return good
}

// writers lists the nodes that can write, the holder first.
func (d *sharedDisk) writers() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	list := []string{d.holder}
	for node := range d.keys {
		if node != d.holder {
			list = append(list, node)
		}
	}
	return strings.Join(list, " ")
}

// The node that brings a disk online is its only writer, even if the previous owner died holding
// the reservation.
func TestReservationMoves(t *testing.T) {
	for name, conflict := range map[string]uint32{"SCSI": 0x18, "SCSI, Linux 6.1": 0x118, "NVMe, Linux 6.1": 0x83, "NVMe that says not to retry": 0x4083} {
		t.Run(name, func(t *testing.T) { reservationMoves(t, conflict) })
	}
}

func reservationMoves(t *testing.T, conflict uint32) {
	t.Helper()
	n := start(t)
	d := &sharedDisk{conflict: conflict, keys: map[string]uint64{}, attended: map[string]bool{}}
	on := func(i int, node string) types.Resource {
		r := tooltest.Resource(i, "Physical Disk", types.Properties{"Device": d.connect(t, n.Dir, node), "PersistentReservations": uint32(1)})
		r.Node = node
		return r
	}
	one, two := on(1, "NODE1"), on(2, "NODE2")
	for _, step := range []struct {
		kind    resmon.Kind
		disk    types.Resource
		end     resmon.EventKind
		writers string
	}{
		{resmon.Online, one, resmon.Onlined, "NODE1"},
		{resmon.Offline, one, resmon.Stopped, ""},
		{resmon.Online, two, resmon.Onlined, "NODE2"},
		{resmon.Terminate, two, resmon.Stopped, ""},
		{resmon.Online, one, resmon.Onlined, "NODE1"},
		{resmon.Online, two, resmon.Onlined, "NODE2"}, // the first has not released it
		{resmon.Terminate, one, resmon.Stopped, "NODE2"},
		{resmon.Offline, two, resmon.Stopped, ""},
	} {
		n.Run(step.kind, step.disk, step.end)
		if got := d.writers(); got != step.writers {
			t.Fatalf("after command %d for %s %q can write, want %q", step.kind, step.disk.Node, got, step.writers)
		}
	}
}

// A multipath disk is refused, as is a volume on one, because a path that appears later would not
// be registered.
func TestReservationMultipath(t *testing.T) {
	n := start(t)
	disk := loopOf(t, n, tooltest.Image(t, n, "ext4"))
	number := blockdev.Number(disk)
	tooltest.Shell(t, "mount -t tmpfs none /sys/dev/block")
	t.Cleanup(func() { tooltest.Shell(t, "umount /sys/dev/block") })
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": disk, "PersistentReservations": uint32(1)})
	for _, below := range []string{"", "/slaves/dm-0", "/slaves/dm-1/slaves/dm-0"} { // itself, a volume, an encrypted volume
		tooltest.Shell(t, `cd /sys/dev/block; rm -rf %[1]s; mkdir -p %[1]s/dm %[1]s%[2]s/dm; echo LVM-3600 >%[1]s/dm/uuid; echo mpath-3600 >%[1]s%[2]s/dm/uuid`, number, below)
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "fence.watchdog") || !strings.Contains(e.Reason, "multipath") || e.Retry != types.RetryNowhere {
			t.Errorf("multipath at %q: %+v", below, e)
		}
	}
}

// A partition or a volume is refused: the reservation would cover the whole disk below it.
func TestReservationPartOfDisk(t *testing.T) {
	n := start(t)
	disk := loopOf(t, n, tooltest.Image(t, n, "ext4"))
	tooltest.Shell(t, "mount -t tmpfs none /sys/dev/block")
	t.Cleanup(func() { tooltest.Shell(t, "umount /sys/dev/block") })
	r := tooltest.Resource(1, "Physical Disk", types.Properties{"Device": disk, "PersistentReservations": uint32(1)})
	for _, sysfs := range []string{"echo 1 >partition", "mkdir -p slaves/sda"} {
		tooltest.Shell(t, "cd /sys/dev/block; rm -rf %[1]s; mkdir %[1]s; cd %[1]s; %s", blockdev.Number(disk), sysfs)
		if e := n.Run(resmon.Online, r, resmon.OnlineFailed); !strings.Contains(e.Reason, "only a whole disk") || e.Retry != types.RetryNowhere {
			t.Errorf("%s: %+v", sysfs, e)
		}
	}
}
