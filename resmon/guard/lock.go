package guard

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/scope"
)

// lockDir locks the directory, waiting for an earlier guardian to exit.
func lockDir(dir string) error {
	for end := time.Now().Add(lockTime); ; time.Sleep(5 * time.Millisecond) {
		locked, err := tryLock(dir)
		if err != nil || locked {
			return err // the lock is held until the process exits
		}
		if time.Now().After(end) {
			return fmt.Errorf("another guardian uses %s", dir)
		}
	}
}

// tryLock tries to lock the directory. It creates the directory first, because an exiting guardian
// may have removed it.
func tryLock(dir string) (bool, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return false, err
	}
	name := filepath.Join(dir, "lock")
	// An os.File would be closed by the garbage collector.
	fd, err := unix.Open(name, unix.O_CREAT|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("open %s: %w", name, err)
	}
	var ours, there unix.Stat_t
	if unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) == nil && unix.Fstat(fd, &ours) == nil &&
		unix.Stat(name, &there) == nil && ours.Ino == there.Ino && ours.Dev == there.Dev {
		return true, nil
	}
	return false, unix.Close(fd)
}

// Clean removes the empty cgroups of a dead guardian's root, unless a new guardian has started.
func Clean(dir string, root scope.Root) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer f.Close() //nolint:errcheck // frees the lock
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
		_ = root.RemoveAll() // the next guardian handles busy cgroups
	}
}
