package fileserver

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/samba"
)

// createDirectory creates a missing Path at the top of a disk that the share depends on, or that has
// its server's users. All those users may write there, and everybody else may read.
func (s *share) createDirectory(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || s.config() == ownConfig {
		return nil //nolint:nilerr // the caller checks the path
	}
	parent := filepath.Dir(path)
	points, err := mountPointsOf(s.resource)
	if state, none := os.Readlink(filepath.Join(filepath.Dir(s.config()), stateLink)); none == nil {
		points = append(points, filepath.Dir(state))
	}
	if err != nil || !slices.Contains(points, parent) {
		return err
	}
	// The directory gets its name last, so that a power cut cannot leave it without its rights.
	next := filepath.Join(parent, ".clusd-share-"+s.resource.ID)
	if err = os.Mkdir(next, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, err := os.OpenFile(next, os.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	if err = errors.Join(dir.Chown(0, samba.UsersGID), dir.Chmod(0o775|os.ModeSetgid), dir.Sync(), dir.Close()); err != nil {
		return err
	}
	return errors.Join(os.Rename(next, path), atomicfile.SyncDir(parent))
}

// belongsToUsers reports whether a directory is for all users of a server, who must then be able to
// change each other's files.
func belongsToUsers(path string) bool {
	var s unix.Stat_t
	return unix.Stat(path, &s) == nil && s.Gid == samba.UsersGID
}
