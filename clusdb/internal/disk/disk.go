// Package disk has the file operations that the log and the store share: durable writes, free
// space, and the classification of read errors.
package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sys/unix"

	"clusd/clusdb/internal/dberr"
)

func FreshDir(dir string) string { return dir + ".new" }

// SyncFiles makes the files right in a directory durable.
func SyncFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Type().IsRegular() {
			if err := SyncFile(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return SyncDir(dir)
}

// WriteFile makes a file that is either whole and durable or not there.
func WriteFile(dir, name string, write func(io.Writer) error) error {
	tmp := filepath.Join(dir, name+".tmp")
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = write(&syncingWriter{f: f})
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(tmp))
	}
	if err := os.Rename(tmp, filepath.Join(dir, name)); err != nil {
		return err
	}
	return SyncDir(dir)
}

// syncingWriter syncs as it writes, so that one large sync at the end does not hold up the log's. It leaves OpenSpace on the disk, for Badger's memory maps.
type syncingWriter struct {
	f *os.File
	n int // octets since the last sync
}

func (p *syncingWriter) Write(b []byte) (int, error) {
	if p.n == 0 {
		free, err := FreeSpace(p.f.Name())
		if err == nil && free < OpenSpace {
			err = fmt.Errorf("%w: %d octets are free", dberr.ErrNoSpace, free)
		}
		if err != nil {
			return 0, err
		}
	}
	n, err := p.f.Write(b)
	if p.n += n; p.n > 4<<20 && err == nil {
		p.n = 0
		err = p.f.Sync()
	}
	return n, err
}

func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func SyncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// OpenSpace is what Open needs to bring the tree forward without running into the memory maps.
const OpenSpace = 32 << 20

func FreeSpace(dir string) (int64, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return int64(fs.Bavail) * fs.Bsize, nil
}

// IsTransient says whether an error is the system's, as with too many open files or a disk that is away for a moment: it may pass, and says nothing about
// what is in the file. One that is not there is lost.
func IsTransient(err error) bool {
	errno := syscall.Errno(0)
	return errors.Is(err, fileutil.ErrLocked) || errors.As(err, &errno) && errno != syscall.ENOENT
}

// ErrUnreadable stands for a panic or a memory fault during a read.
var ErrUnreadable = errors.New("unreadable")

// CatchFaults makes errors of the panics and faults of who reads damaged files.
func CatchFaults(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %.100q", ErrUnreadable, fmt.Sprint(p))
		}
	}()
	return read()
}

// lockWait limits how long RetryLocked retries.
const lockWait = 10 * time.Second

// RetryLocked opens files of a directory whose lock is ours. What has locked one can only be a process that is just being started: until it
// runs its own program it has all that was open here, also what was closed meanwhile.
func RetryLocked[T any](open func() (T, error)) (T, error) {
	for end := time.Now().Add(lockWait); ; time.Sleep(time.Millisecond) {
		f, err := open()
		locked := errors.Is(err, fileutil.ErrLocked) || err != nil && strings.Contains(err.Error(), "Cannot acquire directory lock")
		if !locked || time.Now().After(end) {
			return f, err
		}
	}
}
