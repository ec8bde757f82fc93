package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Precheck implements witness.Prechecker.
func (r *remote) Precheck(ctx context.Context, size int) (string, error) {
	local, err := r.call(ctx, operationTimeout, request{Op: opPrecheck, Size: int64(size)}, nil)
	return string(local), err
}

// precheck carries out opPrecheck. A server shows its refusals only to a write.
func (w *worker) precheck(ctx context.Context, size int) ([]byte, error) {
	s, ok := w.medium.(*sectors)
	if !ok {
		return nil, nil
	}
	switch p := s.place.(type) {
	case directory:
		return p.precheck()
	case *disk:
		return nil, p.with(ctx, forRead, func(f file) error { return f.(device).checkUnused(ctx, size) })
	}
	return nil, nil
}

const zfsMagic = 0x2fc12fc1

// localFileSystems are those that only one kernel can mount at a time.
var localFileSystems = []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, zfsMagic}

// precheck refuses a read-only mount, and identifies a directory on a local file system.
func (d directory) precheck() ([]byte, error) {
	var system unix.Statfs_t
	var dir unix.Stat_t
	if err := errors.Join(unix.Statfs(d.path, &system), unix.Stat(d.path, &dir)); err != nil {
		return nil, err
	}
	if system.Flags&unix.ST_RDONLY != 0 {
		return nil, errors.New("the directory is on a read-only file system: mount it for writing")
	}
	if !slices.Contains(localFileSystems, uint32(system.Type)) {
		return nil, nil
	}
	// The time of the boot tells clones of one machine apart. The boot ID would also tell apart
	// containers, which can share a local directory.
	stat, _ := os.ReadFile("/proc/stat") // systemd can hide it
	_, booted, _ := strings.Cut(string(stat), "\nbtime ")
	booted, _, _ = strings.Cut(booted, "\n")
	return fmt.Append(nil, system.Fsid, dir.Ino, " ", booted), nil
}
