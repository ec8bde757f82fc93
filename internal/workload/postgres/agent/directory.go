package agent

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
	markerFile  = "clusd.member"
	maxFileSize = 16 << 20 // bytes of a configuration file
)

// directory is a directory of PostgreSQL's account. That account may put links into it, so root
// never follows one to the outside.
type directory struct {
	path  string
	owner *account
}

func (d directory) beside(ending string) directory { return directory{d.path + ending, d.owner} }

func (d directory) below(name string) directory {
	return directory{filepath.Join(d.path, name), d.owner}
}

// owned reports whether the directory exists and belongs to the account.
func (d directory) owned() bool {
	root, err := d.open()
	return err == nil && root.Close() == nil
}

func (d directory) open() (*os.Root, error) {
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return nil, err
	}
	info, err := root.Stat(".")
	if err == nil && info.Sys().(*syscall.Stat_t).Uid != d.owner.Uid {
		err = fmt.Errorf("%s does not belong to the account %s", d.path, d.owner.name)
	}
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return root, nil
}

func (d directory) read(name string) (string, error) {
	root, err := d.open()
	if err != nil {
		return "", err
	}
	defer root.Close() //nolint:errcheck // a directory
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", err
	}
	defer f.Close() //nolint:errcheck // nothing is written
	text, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(text) > maxFileSize {
		return "", fmt.Errorf("%s is larger than %d MiB", filepath.Join(d.path, name), maxFileSize>>20)
	}
	return string(text), err
}

// write replaces a file atomically and durably, unless it has the text already.
func (d directory) write(name, text string) error {
	if old, unread := d.read(name); unread == nil && old == text {
		return nil
	}
	return d.stream(name, "pgsql_tmp.clusd", func(f *os.File) error {
		_, err := f.WriteString(text)
		return err
	})
}

// stream replaces a file of the account atomically and durably with what fill writes. The temporary
// name begins with pgsql_tmp, because copies and rewinds leave such files out.
func (d directory) stream(name, temporary string, fill func(*os.File) error) error {
	root, err := d.open()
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

// move puts a file into another directory of the same file system, atomically and durably.
func (d directory) move(name string, to directory) error {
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

func (d directory) openAsFile() (*os.File, error) {
	root, err := d.open()
	if err != nil {
		return nil, err
	}
	defer root.Close() //nolint:errcheck // a directory
	return root.Open(".")
}

// edit rewrites a file. A missing file counts as empty.
func (d directory) edit(name string, change func(string) string) error {
	text, err := d.read(name)
	if ignoreMissing(err) != nil {
		return err
	}
	return d.write(name, change(text))
}

func (d directory) remove(name string) error {
	root, err := d.open()
	if err != nil {
		return ignoreMissing(err)
	}
	return errors.Join(ignoreMissing(root.Remove(name)), root.Close())
}

func (d directory) removeAll(names ...string) error {
	root, err := d.open()
	if err != nil {
		return err
	}
	for _, name := range names {
		err = errors.Join(err, root.RemoveAll(name))
	}
	return errors.Join(err, root.Close())
}

// discard deletes the directory and its WAL.
func (d directory) discard() error {
	if err := errors.Join(d.removeLinkedWAL(walLink), d.removeLinkedWAL(spareLink)); err != nil {
		return err
	}
	return os.RemoveAll(d.path)
}

func (d directory) has(name string) bool {
	_, err := os.Lstat(filepath.Join(d.path, name))
	return err == nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// major returns the version of the database in the directory, or 0.
func (d directory) major() int {
	text, _ := d.read("PG_VERSION") // whoever needs the file reports its lack
	first, _, _ := strings.Cut(strings.TrimSpace(text), ".")
	major, _ := strconv.Atoi(first)
	return major
}

// names lists a directory. A missing one is empty.
func (d directory) names() (names []string, err error) {
	entries, err := os.ReadDir(d.path)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, ignoreMissing(err)
}

// runningServer returns the ID of the postmaster that uses the directory, or 0. The ID in the lock
// file alone proves nothing, because another process may have it after a reboot.
func (d directory) runningServer() uint64 {
	text, _ := d.read("postmaster.pid") // without it, no server runs
	first, _, _ := strings.Cut(text, "\n")
	pid := number(strings.TrimPrefix(first, "-")) // negative in single-user mode
	if !d.usedBy(pid) {
		return 0
	}
	return pid
}

// usedBy reports whether a process works in the directory, as all processes of its server do.
func (d directory) usedBy(pid uint64) bool {
	theirs, theirErr := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	ours, ourErr := os.Stat(d.path)
	return theirErr == nil && ourErr == nil && os.SameFile(theirs, ours)
}

// checkMovable refuses a directory that a copy could not replace.
func (d directory) checkMovable() error {
	own, err := os.Lstat(d.path)
	if err != nil {
		return ignoreMissing(err)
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

// renew replaces the directory with an empty one. It is only for those that hold nothing unique.
func (d directory) renew() error {
	if err := errors.Join(makeReachable(filepath.Dir(d.path)), d.discard()); err != nil {
		return err
	}
	return d.make()
}

func (d directory) make() error {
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

// room returns the bytes that PostgreSQL's account may still write there.
func (d directory) room() (uint64, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(d.path, &s)
	return s.Bavail * uint64(s.Bsize), err
}

func checkUnused(d directory) error {
	if pid := d.runningServer(); pid != 0 {
		return fmt.Errorf("%s is in use by a server that clusd has not started (process %d): stop it", d.path, pid)
	}
	return nil
}

// ensureDirectories creates those that are missing. Unlike renew, it never empties one.
func ensureDirectories(list ...directory) error {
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
