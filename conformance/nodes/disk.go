package nodes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// diskSize holds a new database and clusd's free-space reserve of 512 MiB.
const diskSize = 1500 << 20

// Disk is an ext4 file system on a loop device, which a test can fill and throttle. Throttling
// uses the blkio controller of cgroup v1.
type Disk struct {
	Dir    string // mount point
	device string // "major:minor"
	group  string // cgroup of the throttled processes
}

// NewDisk creates a file system and mounts it at dir, which must not exist. The name must be
// unique among the disks of this process.
func NewDisk(tb testing.TB, dir, name string) *Disk {
	tb.Helper()
	d := &Disk{Dir: dir, group: filepath.Join(Blkio, Prefix()+name)}
	image := dir + ".img"
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, diskSize), os.Mkdir(dir, 0o700))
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
	err := errors.Join(Command("", "umount", d.Dir), os.Remove(d.Dir))
	if rm := os.Remove(d.group); !errors.Is(rm, os.ErrNotExist) {
		err = errors.Join(err, rm)
	}
	return err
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
	return errors.Join(err, f.Close())
}

// Empty undoes Fill.
func (d *Disk) Empty() error { return os.Remove(d.filler()) }

// Throttle limits a process's writes per second.
func (d *Disk) Throttle(pid, writes int) error {
	return errors.Join(
		d.limit(writes),
		os.WriteFile(filepath.Join(d.group, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0),
	)
}

// Unthrottle undoes Throttle.
func (d *Disk) Unthrottle() error { return d.limit(0) }

func (d *Disk) limit(writes int) error {
	return os.WriteFile(filepath.Join(d.group, "blkio.throttle.write_iops_device"), fmt.Appendf(nil, "%s %d", d.device, writes), 0)
}
