package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"clusd/conformance/nodes"

	"golang.org/x/sys/unix"
)

// diskSize is more than clusd's reserve of free space, 512 MiB, and what a database takes at first.
const diskSize = 1500 << 20

// disk is a file system of its own, on a loop device, that can be filled and slowed down.
type disk struct {
	dir    string // where it is mounted
	device string // "major:minor"
	group  string // control group of the processes that are slowed down
}

// newDisk makes a file system in dir, which must not exist.
func newDisk(tb testing.TB, dir, name string) *disk {
	tb.Helper()
	d := &disk{dir: dir, group: filepath.Join(nodes.Blkio, nodes.Prefix()+name)}
	image := dir + ".img"
	err := errors.Join(os.WriteFile(image, nil, 0o600), os.Truncate(image, diskSize), os.Mkdir(dir, 0o700))
	if err == nil {
		err = nodes.Command("", "mkfs.ext4", "-q", "-F", "-m", "0", "-E", "nodiscard", image)
	}
	if err == nil {
		err = nodes.Command("", "mount", "-o", "loop", image, dir)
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
		tb.Fatal(fmt.Errorf("control group of a slow disk (cgroup v1, blkio): %w", err))
	}
	d.device = fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	return d
}

// remove needs that no process uses the disk any more.
func (d *disk) remove() error {
	err := errors.Join(nodes.Command("", "umount", d.dir), os.Remove(d.dir))
	if rm := os.Remove(d.group); !errors.Is(rm, os.ErrNotExist) {
		err = errors.Join(err, rm)
	}
	return err
}

func (d *disk) filler() string { return filepath.Join(d.dir, "filler") }

// fill leaves about free octets.
func (d *disk) fill(free int64) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(d.dir, &fs); err != nil {
		return err
	}
	size := int64(fs.Bavail)*fs.Bsize - free
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	// The last blocks may have gone to others, or to the filler's own tree of extents.
	for size > 0 {
		if err = unix.Fallocate(int(f.Fd()), 0, 0, size); !errors.Is(err, unix.ENOSPC) {
			break
		}
		size -= fs.Bsize
	}
	return errors.Join(err, f.Close())
}

// empty undoes fill.
func (d *disk) empty() error { return os.Remove(d.filler()) }

// slow bounds the writes per second of a process.
func (d *disk) slow(pid, writes int) error {
	return errors.Join(
		d.limit(writes),
		os.WriteFile(filepath.Join(d.group, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0),
	)
}

// fast undoes slow.
func (d *disk) fast() error { return d.limit(0) }

func (d *disk) limit(writes int) error {
	return os.WriteFile(filepath.Join(d.group, "blkio.throttle.write_iops_device"), fmt.Appendf(nil, "%s %d", d.device, writes), 0)
}
