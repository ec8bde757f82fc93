package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// checkPrivate refuses a file of secrets that others can read or that belongs to someone else.
func checkPrivate(what, path string, fi fs.FileInfo) error {
	if !fi.Mode().IsRegular() {
		return fmt.Errorf("%s %s is not a regular file", what, path)
	}
	if mode := fi.Mode().Perm(); mode&0o077 != 0 {
		return fmt.Errorf("%s %s is open to other users (mode %04o): run chmod 600 %s", what, path, mode, path)
	}
	if owner, me := fi.Sys().(*syscall.Stat_t).Uid, os.Geteuid(); int(owner) != me {
		return fmt.Errorf("%s %s belongs to user id %d, but this process runs as %d: run chown %d %s, or run as its owner",
			what, path, owner, me, me, path)
	}
	return nil
}

func stampOf(fi fs.FileInfo) fileStamp {
	st := fi.Sys().(*syscall.Stat_t)
	return fileStamp{dev: st.Dev, ino: st.Ino, mtime: st.Mtim, ctime: st.Ctim, size: st.Size}
}

// lockUsers keeps other writers out until unlock is called. The lock file stays: removing it would
// let two writers hold locks on two files of the same name.
func lockUsers(path string) (unlock func(), err error) {
	lock, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("users file: %w", err)
	}
	for deadline := time.Now().Add(lockTimeout); ; time.Sleep(lockInterval) {
		err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return func() { _ = lock.Close() }, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, syscall.EINTR) {
			break
		}
		if time.Now().After(deadline) {
			err = errors.New("timed out waiting for another process to release the lock, try again")
			break
		}
	}
	_ = lock.Close()
	return nil, fmt.Errorf("users file %s: %w", path, err)
}
