package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// SyncDir makes the entries of a directory survive a power loss: the creations, renames and
// removals in it. It returns nil on a file system that cannot sync a directory.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return syncAndClose(d)
}

// SyncDirIn is like SyncDir for root itself (".") or a directory below it.
func SyncDirIn(root *os.Root, name string) error {
	d, err := root.Open(name)
	if err != nil {
		return err
	}
	return syncAndClose(d)
}

func syncAndClose(dir *os.File) error {
	err := dir.Sync()
	if cannotSyncDir(err) {
		err = nil
	}
	return errors.Join(err, dir.Close())
}

// SyncFile makes the content of a file survive a power loss. Its name also needs SyncDir.
func SyncFile(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// MkdirAll is like os.MkdirAll, but the directories that it creates survive a power loss. It syncs
// nothing if the directory exists.
func MkdirAll(dir string, mode fs.FileMode) error {
	var missing []string
	for at := filepath.Clean(dir); at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Lstat(at); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, at)
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	for _, created := range missing {
		if err := SyncDir(filepath.Dir(created)); err != nil {
			return err
		}
	}
	return nil
}
