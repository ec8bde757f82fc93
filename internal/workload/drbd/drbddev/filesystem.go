package drbddev

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"clusd/internal/api/drbd"
	"clusd/internal/host/blockdev"
	"clusd/internal/host/mounts"
)

// ErrNotMounted reports that the file system of a device is not mounted.
var ErrNotMounted = errors.New("the file system is not mounted")

// Format creates a file system on a device that is primary.
func Format(ctx context.Context, minor uint32, kind string) (err error) {
	switch kind {
	case "ext4":
		_, err = run(ctx, nil, "mkfs.ext4", "-q", "-F", "-E", "nodiscard", drbd.DevicePath(minor))
	case "xfs":
		_, err = run(ctx, nil, "mkfs.xfs", "-q", "-f", "-K", drbd.DevicePath(minor))
	}
	return err
}

// GrowFileSystem makes a mounted ext3, ext4 or XFS fill its device, and leaves other kinds alone. The
// kernel does that work under the journal, so a power cut leaves a sound file system.
func GrowFileSystem(ctx context.Context, minor uint32) error {
	device := drbd.DevicePath(minor)
	table, err := mounts.Of("self")
	if err != nil {
		return err
	}
	number := blockdev.Number(device)
	at := slices.IndexFunc(table, func(m mounts.Mount) bool { return m.Device == number })
	if at < 0 {
		return awaitMount(ctx, device)
	}
	switch table[at].Type {
	case "ext3", "ext4":
		if _, err = run(ctx, nil, "resize2fs", device); err != nil && hasNotedErrors(device) {
			err = fmt.Errorf("its file system has noted errors, so it must first be unmounted and checked with e2fsck -f %s", device)
		}
	case "xfs":
		_, err = run(ctx, nil, "xfs_growfs", "-d", table[at].Point)
	}
	return err
}

// awaitMount returns ErrNotMounted if a device has a file system that GrowFileSystem can grow.
func awaitMount(ctx context.Context, device string) error {
	kinds, err := signatures(ctx, device)
	if slices.ContainsFunc(kinds, func(kind string) bool { return kind == "ext3" || kind == "ext4" || kind == "xfs" }) {
		return ErrNotMounted
	}
	return err
}

// hasNotedErrors reports whether a mounted ext4 has met an error since its last check.
func hasNotedErrors(device string) bool {
	count := blockdev.Attribute(filepath.Join("/sys/fs/ext4", filepath.Base(blockdev.Resolved(device))), "errors_count")
	return count != "" && count != "0"
}
