package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// diskSize holds a new database and clusd's free-space reserve of 512 MiB.
const diskSize = 1500 << 20

// dataDiskSize is that of a Node.DataDisk. Only the blocks that are written take space on the host.
const dataDiskSize = 8 << 30

// Requests of ioctl(2), from linux/fs.h and linux/ext4.h.
const (
	ioctlFreeze     = 0xc0045877 // FIFREEZE
	ioctlThaw       = 0xc0045878 // FITHAW
	ioctlShutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN
	shutdownNoFlush = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH
)

// Disk is an ext4 file system on a loop device, which a test can fill, throttle, freeze and cut off
// from power. Throttling uses the blkio controller of cgroup v1.
type Disk struct {
	Dir    string // mount point
	device string // "major:minor"
	group  string // cgroup of the throttled processes

	mu     sync.Mutex // guards what follows
	writes int        // the limit per second; 0 for none
	frozen bool
}

// NewDisk creates a file system and mounts it at dir, which must not exist. The name must be
// unique among the disks of this process.
func NewDisk(tb testing.TB, dir, name string) *Disk {
	tb.Helper()
	return newDisk(tb, dir, name, diskSize)
}

// NewDataDisk is like NewDisk, but the disk is large enough for an application's data.
func NewDataDisk(tb testing.TB, dir, name string) *Disk {
	tb.Helper()
	return newDisk(tb, dir, name, dataDiskSize)
}

func newDisk(tb testing.TB, dir, name string, size int64) *Disk {
	tb.Helper()
	d := &Disk{Dir: dir, group: filepath.Join(Blkio, Prefix()+name)}
	image := dir + ".img"
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, size), os.Mkdir(dir, 0o700))
	if err == nil {
		err = Command("", "mkfs.ext4", "-q", "-F", "-m", "0", "-E", "nodiscard", image)
	}
	if err == nil {
		err = Command("", "mount", "-o", "loop", image, dir)
	}
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := errors.Join(d.remove(), os.Remove(image)); err != nil {
			tb.Error(err)
		}
	})
	var st unix.Stat_t
	if err := errors.Join(unix.Stat(dir, &st), os.Mkdir(d.group, 0o755)); err != nil {
		tb.Fatal(fmt.Errorf("create the blkio cgroup (v1) that throttles the disk: %w", err))
	}
	d.device = fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	return d
}

// remove unmounts the disk, which no process may be using.
func (d *Disk) remove() error {
	err := errors.Join(d.Thaw(), d.unmount(), os.Remove(d.Dir))
	if rm := os.Remove(d.group); !errors.Is(rm, os.ErrNotExist) {
		err = errors.Join(err, rm)
	}
	return err
}

// unmount waits for killed processes to release their files, and unmounts the disk.
func (d *Disk) unmount() error {
	return Poll(context.Background(), Patience, func() error { return unix.Unmount(d.Dir, 0) })
}

func (d *Disk) filler() string { return filepath.Join(d.Dir, "filler") }

// Fill allocates a file that leaves about free bytes available.
func (d *Disk) Fill(free int64) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(d.Dir, &fs); err != nil {
		return err
	}
	size := int64(fs.Bavail)*fs.Bsize - free
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	// Other writers, or the file's own extent tree, may take the last blocks.
	for size > 0 {
		if err = unix.Fallocate(int(f.Fd()), 0, 0, size); !errors.Is(err, unix.ENOSPC) {
			break
		}
		size -= fs.Bsize
	}
	return errors.Join(err, f.Sync(), f.Close()) // the sync makes it outlast a loss of power
}

// Empty undoes Fill.
func (d *Disk) Empty() error { return os.Remove(d.filler()) }

// Throttle limits a process's writes per second.
func (d *Disk) Throttle(pid, writes int) error {
	return errors.Join(d.limit(writes), d.admit(pid))
}

// admit subjects a process to the limit, if there is one. The process may have exited.
func (d *Disk) admit(pid int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.writes == 0 {
		return nil
	}
	err := os.WriteFile(filepath.Join(d.group, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// Unthrottle undoes Throttle.
func (d *Disk) Unthrottle() error { return d.limit(0) }

func (d *Disk) limit(writes int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writes = writes
	return os.WriteFile(filepath.Join(d.group, "blkio.throttle.write_iops_device"), fmt.Appendf(nil, "%s %d", d.device, writes), 0)
}

// Freeze syncs the file system, and blocks every later write until Thaw. A process that is blocked
// in this way cannot be killed.
func (d *Disk) Freeze() error { return d.setFrozen(true, ioctlFreeze) }

// Thaw undoes Freeze.
func (d *Disk) Thaw() error { return d.setFrozen(false, ioctlThaw) }

// Frozen reports whether Freeze is in force.
func (d *Disk) Frozen() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.frozen
}

func (d *Disk) setFrozen(frozen bool, request uint) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.frozen == frozen {
		return nil
	}
	if err := ioctl(d.Dir, request, 0); err != nil {
		return err
	}
	d.frozen = frozen
	return nil
}

// LosePower drops all that was not synced, and mounts the file system again. It waits until no
// process uses the disk, so kill them first. A disk that was frozen is frozen again.
func (d *Disk) LosePower() error {
	path, err := os.Readlink("/sys/dev/block/" + d.device)
	if err != nil {
		return err
	}
	loop, err := os.Open("/dev/" + filepath.Base(path)) // keeps the device attached while it is not mounted
	if err != nil {
		return err
	}
	defer loop.Close() //nolint:errcheck // nothing is written
	frozen := d.Frozen()
	// Removing the mount point also removes the copies of the mount in other mount namespaces.
	err = errors.Join(ioctl(d.Dir, ioctlShutdown, shutdownNoFlush), d.Thaw(), d.unmount(), os.Remove(d.Dir), os.Mkdir(d.Dir, 0o700))
	if err == nil {
		err = awaitUnclaimed(loop.Name())
	}
	if err == nil {
		err = unix.Mount(loop.Name(), d.Dir, "ext4", 0, "")
	}
	if err != nil {
		return fmt.Errorf("mount %s again after a loss of power: %w", d.Dir, err)
	}
	if frozen {
		return d.Freeze()
	}
	return nil
}

// awaitUnclaimed waits until the kernel has released the file system on a device. A mount before
// that would get the old instance, which is shut down.
func awaitUnclaimed(device string) error {
	return Poll(context.Background(), Patience, func() error {
		// A child between fork and exec would share the descriptor, and keep the claim.
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
		f, err := os.OpenFile(device, os.O_RDONLY|os.O_EXCL, 0)
		if err != nil {
			return err
		}
		return f.Close()
	})
}

// ioctl sends a request to the file system that is mounted at dir.
func ioctl(dir string, request uint, argument int) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // nothing is written
	if err := unix.IoctlSetPointerInt(int(f.Fd()), request, argument); err != nil {
		return fmt.Errorf("ioctl %#x on %s: %w", request, dir, err)
	}
	return nil
}
