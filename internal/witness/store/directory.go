package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"
)

// block is the alignment of direct I/O, in bytes.
const block = 4096

// directory is a file in a mounted directory.
type directory struct{ path, name string }

func (d directory) open() (*os.File, error) {
	dir, err := os.OpenFile(d.path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, fmt.Errorf("the directory is not available on this node; is the share mounted? (%w)", err)
	}
	return dir, nil
}

func (d directory) with(_ context.Context, m mode, fn func(file) error) error {
	dir, err := d.open()
	if err != nil {
		return err
	}
	defer dir.Close()                                           //nolint:errcheck // only read
	flags := directFlags(m) | unix.O_NOFOLLOW | unix.O_NONBLOCK // others can write to a share
	if m == forFormat {
		flags |= os.O_CREATE
	}
	if err = checkFileSystem(dir); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(d.path, d.name), flags, 0o600)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errMissing
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("%w: a witness needs a regular file on a file system with direct I/O", err)
	case err != nil:
		return err
	}
	defer f.Close() //nolint:errcheck // writes are synchronous
	if info, failed := f.Stat(); failed != nil || !info.Mode().IsRegular() {
		return errors.Join(fmt.Errorf("%s is not a regular file", d.name), failed)
	}
	if err = fn(direct{f}); err != nil || m != forFormat {
		return err
	}
	if err = dir.Sync(); errors.Is(err, unix.EINVAL) { // some network file systems need no such sync
		return nil
	}
	return err
}

// checkFileSystem refuses file systems that may answer from a cache, or that are neither durable nor
// shared.
func checkFileSystem(dir *os.File) error {
	var s unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &s); err != nil {
		return fmt.Errorf("find the type of the file system: %w", err)
	}
	name := map[uint32]string{
		unix.FUSE_SUPER_MAGIC: "FUSE", unix.OVERLAYFS_SUPER_MAGIC: "overlay", unix.TMPFS_MAGIC: "tmpfs", unix.RAMFS_MAGIC: "ramfs", unix.V9FS_MAGIC: "9p",
	}[uint32(s.Type)]
	if name != "" {
		return fmt.Errorf("a witness cannot be on a file system of the type %s: use NFS, CIFS, CephFS, GFS2 or OCFS2", name)
	}
	return nil
}

func directFlags(m mode) int {
	if m == forRead {
		return os.O_RDONLY | unix.O_DIRECT
	}
	return os.O_RDWR | unix.O_DIRECT | unix.O_DSYNC
}

// direct is a file that was opened with directFlags.
type direct struct{ *os.File }

func (f direct) read(size int) ([]byte, error) { return f.readAt(0, size) }

func (f direct) readAt(offset int64, size int) ([]byte, error) {
	b, have := aligned((size+block-1)/block*block), 0
	for have < len(b) && have%block == 0 { // only the end of a file is not aligned
		n, err := unix.Pread(int(f.Fd()), b[have:], offset+int64(have))
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return nil, fmt.Errorf("read: %w", err)
		case n == 0:
			return b[:have], nil
		}
		have += n
	}
	return b[:min(have, size)], nil
}

func (f direct) write(b []byte, offset int64) error {
	_, err := f.WriteAt(append(aligned(len(b))[:0], b...), offset)
	return err
}

// aligned returns a buffer that starts at a multiple of block.
func aligned(size int) []byte {
	b := make([]byte, size+block)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % block)
	return b[skip : skip+size]
}
