package pgdata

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
	// PromotionRoom is the free space that a restored database needs for its promotion, in bytes.
	PromotionRoom = 48 << 20
	// smallRoom is the free space that a server needs for all but its WAL, in bytes.
	smallRoom = 2 << 20
	// AftercareTime is how long clusd goes on freeing WAL on a disk that has been short.
	AftercareTime = 10 * time.Minute
)

// A disk is low below LeastRoom, or below both AmpleRoom and a twentieth of its size.
const (
	LeastRoom = 128 << 20
	AmpleRoom = 5 << 30
)

// Disk is a file system of the data or of the WAL at one moment. Its figures are in bytes.
type Disk struct {
	Path       string
	Reserve    string // the path of the file, or "" if there is no place for one
	Reserved   uint64 // the size of that file
	Released   bool
	HasWAL     bool
	Room, size uint64
	Unit       uint64 // a segment of WAL, but at least 4 MiB
}

// Full reports whether a promotion could fail. It copies one segment, and may begin the next.
func (d Disk) Full() bool {
	if d.HasWAL {
		return d.Room < 2*d.Unit+smallRoom
	}
	return d.Room < smallRoom
}

// Short reports whether the disk is full, or would be full with its reserve.
func (d Disk) Short() bool { return d.Released || d.Full() }

// ReserveSize returns the size that the reserve should have.
func (d Disk) ReserveSize() uint64 { return min(8*d.Unit, d.size/8&^(1<<20-1)) }

// Ample returns the room from which a reserve is allocated. The disk is not full afterwards.
func (d Disk) Ample() uint64 { return d.ReserveSize() + 3*d.Unit }

// Comfortable returns the room that ends the warning about a low disk, unless the disk is tiny.
func (d Disk) Comfortable() uint64 {
	return min(max(LeastRoom, min(d.size/20, AmpleRoom)), d.size/4) + 2*d.Unit
}

// Tight reports whether the disk is short or low. It still is after its oldest WAL has been deleted.
func (d Disk) Tight() bool {
	return d.Released || d.Room < max(d.Comfortable(), d.Ample()+2*d.Unit)+2*d.Unit
}

// Disks returns the file systems of the directory that answer. The last one has the WAL.
func (d Directory) Disks() []Disk {
	wal := d.Below(WALLink)
	list := []Disk{{Path: d.path, Reserve: d.path + reserveEnding}}
	if !SameFileSystem(d.path, wal.path) {
		list = append(list, Disk{Path: wal.path, Reserve: d.walReserve()})
	}
	list[len(list)-1].HasWAL = true
	unit := max(wal.segmentSize(), 4<<20)
	var measured []Disk
	for _, k := range list {
		var s syscall.Statfs_t
		if syscall.Statfs(k.Path, &s) != nil || s.Blocks == 0 {
			continue
		}
		k.Room, k.size, k.Unit = s.Bavail*uint64(s.Bsize), s.Blocks*uint64(s.Bsize), unit
		if info, err := os.Lstat(k.Reserve); err == nil {
			k.Reserved, k.Released = uint64(info.Size()), info.Size() == 0
		}
		measured = append(measured, k)
	}
	return measured
}

// walReserve returns the path of the reserve in the home of the WAL, or "" if there is no home.
func (d Directory) walReserve() string {
	target := d.LinkTarget(WALLink)
	if !PlacedWAL.MatchString(target) {
		return ""
	}
	return PlacedWAL.ReplaceAllLiteralString(target, walReserveEnding)
}

// RemoveWALReserve deletes the reserve in the home of the WAL.
func (d Directory) RemoveWALReserve() error {
	if path := d.walReserve(); path != "" {
		return IgnoreMissing(os.Remove(path))
	}
	return nil
}

// segmentSize returns the size of a segment in a directory of WAL, or PostgreSQL's default. It lists
// only a part of the directory, which may be large.
func (d Directory) segmentSize() uint64 {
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
		if !SegmentName.MatchString(entries[0].Name()) {
			continue
		}
		if info, gone := entries[0].Info(); gone == nil && info.Size() >= 1<<20 && info.Size() <= 1<<30 {
			return uint64(info.Size())
		}
	}
}

// openReserve opens the reserve for writing. PostgreSQL's account may own its directory, so a link
// in its place is refused.
func (d Disk) openReserve() (*os.File, error) {
	f, err := os.OpenFile(d.Reserve, os.O_WRONLY|os.O_CREATE|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && (!info.Mode().IsRegular() || info.Sys().(*syscall.Stat_t).Nlink != 1) {
		err = fmt.Errorf("%s is not a plain file", d.Reserve)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Release frees the room of the reserve.
func (d Disk) Release() error {
	f, err := d.openReserve()
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(0), f.Sync(), f.Close()) // some file systems free the room at the sync
}

// Allocate fills the reserve. A new one gets its name only when it has its size, because an empty one
// makes the primary read-only.
func (d Disk) Allocate() error {
	if d.Released || d.Reserved > 0 {
		return d.extend()
	}
	staged := d
	staged.Reserve += ".new"
	if err := staged.extend(); err != nil {
		return err
	}
	return os.Rename(staged.Reserve, d.Reserve)
}

// extend gives the reserve its size without writing its blocks. A failure leaves no file, so that the
// disk does not count as short.
func (d Disk) extend() error {
	f, err := d.openReserve()
	if err != nil {
		return err
	}
	err = os.NewSyscallError("allocate "+d.Reserve, unix.Fallocate(int(f.Fd()), 0, 0, int64(d.ReserveSize())))
	if err != nil {
		err = errors.Join(err, os.Remove(d.Reserve))
	}
	return errors.Join(err, f.Close())
}

// LacksReserve reports whether the reserve should be allocated or enlarged now.
func (d Disk) LacksReserve() bool {
	return d.Reserve != "" && d.Reserved < d.ReserveSize() && d.Room+d.Reserved >= d.Ample()
}

// IsShort reports whether any disk of the directory is short.
func (d Directory) IsShort() bool { return slices.ContainsFunc(d.Disks(), Disk.Short) }

// SameFileSystem reports whether two paths are known to lead to one file system.
func SameFileSystem(a, b string) bool {
	var first, second syscall.Stat_t
	return syscall.Stat(a, &first) == nil && syscall.Stat(b, &second) == nil && first.Dev == second.Dev
}
