// Package atomicfile replaces files so that a reader sees the old or the complete new content, and
// makes files and directories survive a power loss.
//
// The new content goes into a temporary file in the same directory, which is then renamed. Its name
// is ".NAME.new", so code that lists a directory must skip the names that IsTemporary reports. The
// next write replaces a temporary file that a crash has left. Two writers of one file must not run
// at the same time, unless they set Options.Concurrent.
package atomicfile

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	suffix  = ".new"
	private = 0o600 // the mode of a temporary file while it is written
	// maxNameBytes limits the part of a temporary name that comes from the file, so that the whole
	// name fits into 255 bytes.
	maxNameBytes = 230
	// abandonedAfter is the age at which a temporary file with a random name has no writer any more.
	abandonedAfter = time.Hour
)

// Write replaces a file. When it returns nil, the new content survives a power loss.
func Write(path string, data []byte, mode fs.FileMode) error {
	return Options{Mode: mode}.Write(path, data)
}

// WriteVolatile replaces a file without waiting for the disk. It is for caches and for files in
// /run: after a power loss, the file may be old, empty or missing.
func WriteVolatile(path string, data []byte, mode fs.FileMode) error {
	return Options{Mode: mode, Volatile: true}.Write(path, data)
}

// IsTemporary reports whether a directory entry is a temporary file of this package.
func IsTemporary(name string) bool { return strings.HasSuffix(name, suffix) }

// Options describe how a file is replaced. A symbolic link in its place is replaced, not followed.
// An error leaves the old file and no temporary one, unless only the sync of the directory failed.
type Options struct {
	Mode     fs.FileMode // the exact mode, whatever the umask
	Volatile bool        // do not sync; see WriteVolatile
	// Temporary is the name of the temporary file, for a directory with its own convention.
	Temporary string
	// Concurrent gives the temporary file a random name, so that writers need no lock. The last one
	// wins. Each write lists the directory, to remove old temporary files of the same file.
	Concurrent bool
	// Exclusive keeps a file that exists, and fails with fs.ErrExist. It needs hard links.
	Exclusive bool
}

// Write replaces a file with data.
func (o Options) Write(path string, data []byte) error {
	return o.Stream(path, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// Stream replaces a file with the content that fill writes. fill may also read the file and set its
// owner, and must not close it. If it fails, the old file stays.
func (o Options) Stream(path string, fill func(*os.File) error) error {
	parent, name := filepath.Split(path) // unlike Dir, this keeps the meaning of "link/.."
	dir, err := os.OpenRoot(cmp.Or(parent, "."))
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer dir.Close() //nolint:errcheck // a directory
	return o.StreamIn(dir, name, fill)
}

// StreamIn is like Stream for a file in or below root. It follows no link that leads out of root.
func (o Options) StreamIn(root *os.Root, name string, fill func(*os.File) error) error {
	if err := o.replace(root, name, fill); err != nil {
		return fmt.Errorf("write %s: %w", filepath.Join(root.Name(), name), err)
	}
	return nil
}

func (o Options) replace(root *os.Root, name string, fill func(*os.File) error) error {
	temporary, err := o.freeName(root, name)
	if err != nil {
		return err
	}
	f, err := root.OpenFile(temporary, os.O_RDWR|os.O_CREATE|os.O_EXCL, private)
	if err != nil {
		return err
	}
	err = o.complete(f, fill)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = o.publish(root, temporary, name)
	}
	if err != nil {
		_ = root.Remove(temporary) // if this fails too, a later write removes the file
		return err
	}
	if o.Volatile {
		return nil
	}
	return SyncDirIn(root, filepath.Dir(name))
}

// publish gives the temporary file its final name.
func (o Options) publish(root *os.Root, temporary, name string) error {
	if !o.Exclusive {
		return rename(root, temporary, name)
	}
	if err := root.Link(temporary, name); err != nil {
		return err
	}
	return root.Remove(temporary)
}

// freeName returns an unused name for the temporary file. It removes the leftovers of a crash.
func (o Options) freeName(root *os.Root, name string) (string, error) {
	dir, base := filepath.Split(name)
	if len(base) > maxNameBytes {
		base = fmt.Sprintf("%x", sha256.Sum256([]byte(base)))
	}
	if o.Concurrent {
		prefix := "." + base + "~"
		removeAbandoned(root, filepath.Dir(name), prefix)
		return dir + prefix + rand.Text()[:12] + suffix, nil
	}
	temporary := dir + "." + base + suffix
	if o.Temporary != "" {
		temporary = dir + o.Temporary
	}
	if err := root.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return temporary, nil
}

// removeAbandoned removes old temporary files with a prefix. A failure only wastes space.
func removeAbandoned(root *os.Root, dir, prefix string) {
	entries, _ := fs.ReadDir(root.FS(), filepath.ToSlash(dir))
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), prefix) || !IsTemporary(e.Name()) {
			continue
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = root.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// complete gives the temporary file its content and its mode.
func (o Options) complete(f *os.File, fill func(*os.File) error) error {
	if err := fill(f); err != nil {
		return err
	}
	// FAT and some network file systems refuse any chmod. A private file does not depend on it.
	if err := f.Chmod(o.Mode); err != nil && o.Mode != private {
		return err
	}
	if o.Volatile {
		return nil
	}
	return f.Sync()
}
