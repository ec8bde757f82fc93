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
	"clusd/internal/host/atomicfile"
)

// FreshDir returns the name under which a replacement for dir is built.
func FreshDir(dir string) string { return dir + ".new" }

// SyncFiles syncs a directory and the regular files directly in it.
func SyncFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Type().IsRegular() {
			if err := atomicfile.SyncFile(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return atomicfile.SyncDir(dir)
}

// WriteFile creates a file atomically and durably.
func WriteFile(dir, name string, write func(io.Writer) error) error {
	o := atomicfile.Options{Mode: 0o600, Temporary: name + ".tmp"}
	return o.Stream(filepath.Join(dir, name), func(f *os.File) error { return write(&syncingWriter{f: f}) })
}

// syncingWriter syncs as it writes, so that one large sync at the end does not delay the log. It
// leaves OpenSpace free for Badger's memory maps.
type syncingWriter struct {
	f *os.File
	n int // bytes since the last sync
}

func (p *syncingWriter) Write(b []byte) (int, error) {
	if p.n == 0 {
		free, err := FreeSpace(p.f.Name())
		if err == nil && free < OpenSpace {
			err = fmt.Errorf("%w: %d bytes are free", dberr.ErrNoSpace, free)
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

// OpenSpace is the free space that opening the database needs, so that Badger's memory maps do not
// fault.
const OpenSpace = 32 << 20

// FreeSpace returns the bytes available on the file system of dir.
func FreeSpace(dir string) (int64, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return int64(fs.Bavail) * fs.Bsize, nil
}

// IsTransient reports whether an error comes from the system, such as too many open files or a
// briefly absent disk. Such an error says nothing about the file's content. A missing file is not
// transient.
func IsTransient(err error) bool {
	errno := syscall.Errno(0)
	return errors.Is(err, fileutil.ErrLocked) || errors.As(err, &errno) && errno != syscall.ENOENT
}

// ErrUnreadable stands for a panic or a memory fault during a read.
var ErrUnreadable = errors.New("unreadable")

// CatchFaults calls read, and turns panics and memory faults into ErrUnreadable.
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

// RetryLocked calls open until its files are no longer locked. The caller holds the directory lock,
// so only a forked child can hold a file lock: until its exec, it has every file that was open at
// the fork.
func RetryLocked[T any](open func() (T, error)) (T, error) {
	for end := time.Now().Add(lockWait); ; time.Sleep(time.Millisecond) {
		f, err := open()
		locked := errors.Is(err, fileutil.ErrLocked) || err != nil && strings.Contains(err.Error(), "Cannot acquire directory lock")
		if !locked || time.Now().After(end) {
			return f, err
		}
	}
}
