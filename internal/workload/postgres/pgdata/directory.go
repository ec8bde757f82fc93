package pgdata

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"clusd/internal/host/atomicfile"
)

const (
	// MarkerFile is the name of the marker.
	MarkerFile = "clusd.member"
	// MaxFileSize limits the files that Read returns, in bytes.
	MaxFileSize = 16 << 20 // bytes of a configuration file
)

// Directory is a directory of PostgreSQL's account. That account may put links into it, so root
// never follows one to the outside.
type Directory struct {
	path  string
	owner *Account
}

// NewDirectory returns the directory at a path, which need not exist.
func NewDirectory(path string, owner *Account) Directory { return Directory{path, owner} }

// Path returns the absolute path.
func (d Directory) Path() string { return d.path }

// Owner returns PostgreSQL's account.
func (d Directory) Owner() *Account { return d.owner }

// Beside returns the directory whose path adds an ending to that of d.
func (d Directory) Beside(ending string) Directory { return Directory{d.path + ending, d.owner} }

// Below returns a subdirectory.
func (d Directory) Below(name string) Directory {
	return Directory{filepath.Join(d.path, name), d.owner}
}

// owned reports whether the directory exists and belongs to the account.
func (d Directory) owned() bool {
	root, err := d.Open()
	return err == nil && root.Close() == nil
}

// Open refuses a directory that does not belong to the account.
func (d Directory) Open() (*os.Root, error) {
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, err
	}
	info, err := root.Stat(".")
	if err == nil && info.Sys().(*syscall.Stat_t).Uid != d.owner.Uid {
		err = fmt.Errorf("%s does not belong to the account %s", d.path, d.owner.Name)
	}
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return root, nil
}

// Read returns the text of a file.
func (d Directory) Read(name string) (string, error) {
	root, err := d.Open()
	if err != nil {
		return "", err
	}
	defer root.Close() //nolint:errcheck // a directory
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // nothing is written
	text, err := io.ReadAll(io.LimitReader(f, MaxFileSize+1))
	if len(text) > MaxFileSize {
		return "", fmt.Errorf("%s is larger than %d MiB", filepath.Join(d.path, name), MaxFileSize>>20)
	}
	return string(text), err
}

// Write replaces a file atomically and durably, unless it has the text already.
func (d Directory) Write(name, text string) error {
	if old, unread := d.Read(name); unread == nil && old == text {
		return nil
	}
	return d.Stream(name, "pgsql_tmp.clusd", func(f *os.File) error {
		_, err := f.WriteString(text)
		return err
	})
}

// Stream replaces a file of the account atomically and durably with what fill writes. The temporary
// name begins with pgsql_tmp, because copies and rewinds leave such files out.
func (d Directory) Stream(name, temporary string, fill func(*os.File) error) error {
	root, err := d.Open()
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // a directory
	return atomicfile.Options{Mode: 0o600, Temporary: temporary}.StreamIn(root, name, func(f *os.File) error {
		if failed := f.Chown(int(d.owner.Uid), int(d.owner.Gid)); failed != nil {
			return failed
		}
		return fill(f)
	})
}

// Move puts a file into another directory of the same file system, atomically and durably.
func (d Directory) Move(name string, to Directory) error {
	source, err := d.openAsFile()
	if err != nil {
		return err
	}
	defer source.Close() //nolint:errcheck // a directory
	target, err := to.openAsFile()
	if err != nil {
		return err
	}
	defer target.Close() //nolint:errcheck // a directory
	if err = syscall.Renameat(int(source.Fd()), name, int(target.Fd()), name); err != nil {
		return fmt.Errorf("move %s to %s: %w", name, to.path, err)
	}
	return errors.Join(target.Sync(), source.Sync())
}

func (d Directory) openAsFile() (*os.File, error) {
	root, err := d.Open()
	if err != nil {
		return nil, err
	}
	defer root.Close() //nolint:errcheck // a directory
	return root.Open(".")
}

// Edit rewrites a file. A missing file counts as empty.
func (d Directory) Edit(name string, change func(string) string) error {
	text, err := d.Read(name)
	if IgnoreMissing(err) != nil {
		return err
	}
	return d.Write(name, change(text))
}

// Remove deletes a file, if it exists.
func (d Directory) Remove(name string) error {
	root, err := d.Open()
	if err != nil {
		return IgnoreMissing(err)
	}
	return errors.Join(IgnoreMissing(root.Remove(name)), root.Close())
}

// RemoveAll deletes some entries with all that is below them.
func (d Directory) RemoveAll(names ...string) error {
	root, err := d.Open()
	if err != nil {
		return err
	}
	for _, name := range names {
		err = errors.Join(err, root.RemoveAll(name))
	}
	return errors.Join(err, root.Close())
}

// Discard deletes the directory and its WAL.
func (d Directory) Discard() error {
	if err := errors.Join(d.removeLinkedWAL(WALLink), d.removeLinkedWAL(SpareLink)); err != nil {
		return err
	}
	return os.RemoveAll(d.path)
}

// Has reports whether an entry exists.
func (d Directory) Has(name string) bool {
	_, err := os.Lstat(filepath.Join(d.path, name))
	return err == nil
}

// IgnoreMissing returns nil for an error that says that a file does not exist.
func IgnoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Major returns the version of the database in the directory, or 0.
func (d Directory) Major() int {
	text, _ := d.Read("PG_VERSION") // whoever needs the file reports its lack
	first, _, _ := strings.Cut(strings.TrimSpace(text), ".")
	major, _ := strconv.Atoi(first)
	return major
}

// Names lists a directory. A missing one is empty.
func (d Directory) Names() (names []string, err error) {
	entries, err := os.ReadDir(d.path)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, IgnoreMissing(err)
}

// RunningServer returns the ID of the postmaster that uses the directory, or 0. The ID in the lock
// file alone proves nothing, because another process may have it after a reboot.
func (d Directory) RunningServer() uint64 {
	text, _ := d.Read("postmaster.pid") // without it, no server runs
	first, _, _ := strings.Cut(text, "\n")
	pid := ParseNumber(strings.TrimPrefix(first, "-")) // negative in single-user mode
	if !d.UsedBy(pid) {
		return 0
	}
	return pid
}

// UsedBy reports whether a process works in the directory, as all processes of its server do.
func (d Directory) UsedBy(pid uint64) bool {
	theirs, theirErr := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	ours, ourErr := os.Stat(d.path)
	return theirErr == nil && ourErr == nil && os.SameFile(theirs, ours)
}

// CheckMovable refuses a directory that a copy could not replace.
func (d Directory) CheckMovable() error {
	own, err := os.Lstat(d.path)
	if err != nil {
		return IgnoreMissing(err)
	}
	parent, err := os.Stat(filepath.Dir(d.path))
	switch {
	case err != nil:
		return err
	case !own.IsDir():
		return fmt.Errorf("%s is a file or a link: name a directory", d.path)
	case own.Sys().(*syscall.Stat_t).Dev != parent.Sys().(*syscall.Stat_t).Dev:
		return fmt.Errorf("%s is a mount point, so a copy could not replace it: use a directory below it", d.path)
	}
	return nil
}

// Renew replaces the directory with an empty one. It is only for those that hold nothing unique.
func (d Directory) Renew() error {
	if err := errors.Join(makeReachable(filepath.Dir(d.path)), d.Discard()); err != nil {
		return err
	}
	return d.Make()
}

// Make creates the directory for the account.
func (d Directory) Make() error {
	if err := os.Mkdir(d.path, 0o700); err != nil {
		return err
	}
	return os.Lchown(d.path, int(d.owner.Uid), int(d.owner.Gid))
}

// makeReachable creates a directory and its parents, so that all accounts can pass whatever the
// umask.
func makeReachable(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeReachable(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Chmod(0o755), f.Close(), atomicfile.SyncDir(filepath.Dir(path)))
}

// Size returns the bytes of the files below the directory that can be read.
func (d Directory) Size() (bytes uint64) {
	_ = filepath.WalkDir(d.path, func(_ string, entry fs.DirEntry, unread error) error { // it returns no error
		if unread != nil {
			return fs.SkipDir
		}
		if info, gone := entry.Info(); gone == nil && info.Mode().IsRegular() {
			bytes += uint64(info.Size())
		}
		return nil
	})
	return bytes
}

// Room returns the bytes that PostgreSQL's account may still write there.
func (d Directory) Room() (uint64, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(d.path, &s)
	return s.Bavail * uint64(s.Bsize), err
}

// CheckUnused refuses a directory in which a server runs.
func CheckUnused(d Directory) error {
	if pid := d.RunningServer(); pid != 0 {
		return fmt.Errorf("%s is in use by a server that clusd has not started (process %d): stop it", d.path, pid)
	}
	return nil
}

// EnsureDirectories creates those that are missing. Unlike renew, it never empties one.
func EnsureDirectories(list ...Directory) error {
	for _, d := range list {
		if info, err := os.Lstat(d.path); err == nil && info.Sys().(*syscall.Stat_t).Uid == d.owner.Uid {
			continue
		}
		if err := os.Mkdir(d.path, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
		if err := errors.Join(os.Lchown(d.path, int(d.owner.Uid), int(d.owner.Gid)), atomicfile.SyncDir(filepath.Dir(d.path))); err != nil {
			return err
		}
	}
	return nil
}
