package blockdev

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Taken reports whether a block device is held exclusively. This also detects lazy unmounts, and
// mounts that exist only in a container.
func Taken(device string) bool {
	fd, err := unix.Open(device, unix.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == nil {
		_ = unix.Close(fd) // nothing is written
	}
	return errors.Is(err, unix.EBUSY)
}

// ShutDown stops the file system of an open file, with the effect of a power loss: synced data is
// safe, and the next mount replays the journal.
func ShutDown(f *os.File) error {
	const (
		shutdownIoctl = 0x8004587d // FS_IOC_SHUTDOWN, of ext4, XFS and F2FS
		noLogFlush    = 2          // write nothing more, not even to the journal
	)
	return unix.IoctlSetPointerInt(int(f.Fd()), shutdownIoctl, noLogFlush)
}
