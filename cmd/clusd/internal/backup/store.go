package backup

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/config"
)

// Store writes an archive to path. It replaces an earlier archive, but no other kind of file. It
// fails if the database would be left without its space reserve.
func Store(c *config.Config, path string, data []byte) error {
	if old, err := os.Lstat(path); err == nil && (!old.Mode().IsRegular() || !strings.HasSuffix(path, archive.Extension)) {
		return fmt.Errorf("%s exists, and only regular files named *%s are replaced", path, archive.Extension)
	}
	s, err := spaceOf(filepath.Dir(path), c.Dir)
	if err == nil && s.shared {
		err = s.check(len(data), clusdb.DefaultReserve)
	}
	if err != nil {
		return err
	}
	return archive.WriteFile(path, data)
}

// space describes the file system of a directory.
type space struct {
	dir         string
	free, total int64 // bytes
	shared      bool  // the database is on it too
}

func spaceOf(dir, nodeDir string) (space, error) {
	var system unix.Statfs_t
	var here, node unix.Stat_t
	if err := unix.Statfs(dir, &system); err != nil {
		return space{}, &fs.PathError{Op: "write to", Path: dir, Err: err}
	}
	if err := errors.Join(unix.Stat(dir, &here), unix.Stat(nodeDir, &node)); err != nil {
		return space{}, fmt.Errorf("compare the file systems of %s and %s: %w", dir, nodeDir, err)
	}
	return space{dir, int64(system.Bavail) * system.Bsize, int64(system.Blocks) * system.Bsize, here.Dev == node.Dev}, nil
}

// check returns an error unless leave bytes stay free after size bytes are written.
func (s space) check(size int, leave int64) error {
	if s.free-int64(size) >= leave {
		return nil
	}
	return fmt.Errorf("no room for a backup of %d bytes in %s: %d MiB are free, and %d MiB must stay free; make space or choose another disk",
		size, s.dir, s.free>>20, leave>>20)
}

// NodeFiles returns a tar file with the node's clusd.yaml and, if it has one, its users.json.
func NodeFiles(c *config.Config) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	err := addFile(w, "clusd.yaml", c.File)
	if err == nil {
		if err = addFile(w, "users.json", c.UsersFile()); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return nil, fmt.Errorf("collect the node's files: %w", err)
	}
	return b.Bytes(), nil
}

func addFile(w *tar.Writer, name, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	err = w.WriteHeader(&tar.Header{Name: name, Mode: int64(info.Mode().Perm()), Size: int64(len(data)), ModTime: info.ModTime()})
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}
