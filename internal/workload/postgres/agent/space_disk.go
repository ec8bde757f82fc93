package agent

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file measures the disks of a data directory, and keeps a reserve file on each. A reserve lies
// outside the data directory and its WAL, so no copy or backup contains it. An empty file is a
// reserve that has been released.

const (
	reserveEnding    = "~reserve"     // of the file beside the data directory
	walReserveEnding = ".wal-reserve" // of the file in the home of the WAL
	// promotionRoom is the free space that a restored database needs for its promotion, in bytes.
	promotionRoom = 48 << 20
	// smallRoom is the free space that a server needs for all but its WAL, in bytes.
	smallRoom = 2 << 20
	// aftercareTime is how long clusd goes on freeing WAL on a disk that has been short.
	aftercareTime = 10 * time.Minute
)

// A disk is low below leastRoom, or below both ampleRoom and a twentieth of its size.
const (
	leastRoom = 128 << 20
	ampleRoom = 5 << 30
)

// disk is a file system of the data or of the WAL at one moment. Its figures are in bytes.
type disk struct {
	path       string
	reserve    string // the path of the file, or "" if there is no place for one
	reserved   uint64 // the size of that file
	released   bool
	hasWAL     bool
	room, size uint64
	unit       uint64 // a segment of WAL, but at least 4 MiB
}

// full reports whether a promotion could fail. It copies one segment, and may begin the next.
func (d disk) full() bool {
	if d.hasWAL {
		return d.room < 2*d.unit+smallRoom
	}
	return d.room < smallRoom
}

// short reports whether the disk is full, or would be full with its reserve.
func (d disk) short() bool { return d.released || d.full() }

func (d disk) reserveSize() uint64 { return min(8*d.unit, d.size/8&^(1<<20-1)) }

// ample returns the room from which a reserve is allocated. The disk is not full afterwards.
func (d disk) ample() uint64 { return d.reserveSize() + 3*d.unit }

// comfortable returns the room that ends the warning about a low disk, unless the disk is tiny.
func (d disk) comfortable() uint64 {
	return min(max(leastRoom, min(d.size/20, ampleRoom)), d.size/4) + 2*d.unit
}

// tight reports whether the disk is short or low. It still is after its oldest WAL has been deleted.
func (d disk) tight() bool {
	return d.released || d.room < max(d.comfortable(), d.ample()+2*d.unit)+2*d.unit
}

// disks returns the file systems of the directory that answer. The last one has the WAL.
func (d directory) disks() []disk {
	wal := d.below(walLink)
	list := []disk{{path: d.path, reserve: d.path + reserveEnding}}
	if !sameFileSystem(d.path, wal.path) {
		list = append(list, disk{path: wal.path, reserve: d.walReserve()})
	}
	list[len(list)-1].hasWAL = true
	unit := max(wal.segmentSize(), 4<<20)
	var measured []disk
	for _, k := range list {
		var s syscall.Statfs_t
		if syscall.Statfs(k.path, &s) != nil || s.Blocks == 0 {
			continue
		}
		k.room, k.size, k.unit = s.Bavail*uint64(s.Bsize), s.Blocks*uint64(s.Bsize), unit
		if info, err := os.Lstat(k.reserve); err == nil {
			k.reserved, k.released = uint64(info.Size()), info.Size() == 0
		}
		measured = append(measured, k)
	}
	return measured
}

// walReserve returns the path of the reserve in the home of the WAL, or "" if there is no home.
func (d directory) walReserve() string {
	target := d.linked(walLink)
	if !placedWAL.MatchString(target) {
		return ""
	}
	return placedWAL.ReplaceAllLiteralString(target, walReserveEnding)
}

func (d directory) removeWALReserve() error {
	if path := d.walReserve(); path != "" {
		return ignoreMissing(os.Remove(path))
	}
	return nil
}

// segmentSize returns the size of a segment in a directory of WAL, or PostgreSQL's default. It lists
// only a part of the directory, which may be large.
func (d directory) segmentSize() uint64 {
	const usual = 16 << 20
	f, err := os.OpenFile(d.path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return usual
	}
	defer f.Close() //nolint:errcheck // a directory
	for {
		entries, unread := f.ReadDir(1)
		if unread != nil {
			return usual
		}
		if !segmentName.MatchString(entries[0].Name()) {
			continue
		}
		if info, gone := entries[0].Info(); gone == nil && info.Size() >= 1<<20 && info.Size() <= 1<<30 {
			return uint64(info.Size())
		}
	}
}

// openReserve opens the reserve for writing. PostgreSQL's account may own its directory, so a link
// in its place is refused.
func (d disk) openReserve() (*os.File, error) {
	f, err := os.OpenFile(d.reserve, os.O_WRONLY|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && (!info.Mode().IsRegular() || info.Sys().(*syscall.Stat_t).Nlink != 1) {
		err = fmt.Errorf("%s is not a plain file", d.reserve)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// release frees the room of the reserve.
func (d disk) release() error {
	f, err := d.openReserve()
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(0), f.Sync(), f.Close()) // some file systems free the room at the sync
}

// allocate fills the reserve. A new one gets its name only when it has its size, because an empty one
// makes the primary read-only.
func (d disk) allocate() error {
	if d.released || d.reserved > 0 {
		return d.extend()
	}
	staged := d
	staged.reserve += ".new"
	if err := staged.extend(); err != nil {
		return err
	}
	return os.Rename(staged.reserve, d.reserve)
}

// extend gives the reserve its size without writing its blocks. A failure leaves no file, so that the
// disk does not count as short.
func (d disk) extend() error {
	f, err := d.openReserve()
	if err != nil {
		return err
	}
	err = os.NewSyscallError("allocate "+d.reserve, unix.Fallocate(int(f.Fd()), 0, 0, int64(d.reserveSize())))
	if err != nil {
		err = errors.Join(err, os.Remove(d.reserve))
	}
	return errors.Join(err, f.Close())
}

// lacksReserve reports whether the reserve should be allocated or enlarged now.
func (d disk) lacksReserve() bool {
	return d.reserve != "" && d.reserved < d.reserveSize() && d.room+d.reserved >= d.ample()
}

// isShort reports whether any disk of the directory is short.
func (d directory) isShort() bool { return slices.ContainsFunc(d.disks(), disk.short) }

// sameFileSystem reports whether two paths are known to lead to one file system.
func sameFileSystem(a, b string) bool {
	var first, second syscall.Stat_t
	return syscall.Stat(a, &first) == nil && syscall.Stat(b, &second) == nil && first.Dev == second.Dev
}
