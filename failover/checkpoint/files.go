package checkpoint

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/schema"
	"clusd/internal/host/atomicfile"
)

// Limits of one checkpoint. Together with the file metadata, it must fit in one database value.
const (
	maxFiles = 1000
	maxBytes = 1_000_000 // of names and contents together
)

// file is a file, directory or symbolic link of a checkpoint.
type file struct {
	Name     string // relative to the checkpoint path; "." is the path itself
	Mode     fs.FileMode
	UID, GID int
	Data     []byte // of a link: its target
	label    string // of SELinux; stored apart, because most files share one
}

// stamp summarizes a checkpoint path, to detect changes.
type stamp struct {
	metaHash    [sha256.Size]byte // hash of the file metadata; cheap to compute
	contentHash [sha256.Size]byte // hash of the names, modes, owners and contents
	mounts      uint8             // how many mount points were on its path when it was read
	next        time.Time         // time of the next poll; zero means immediately
}

// errMounted reports a mount point below a checkpoint path. Its files must not be touched, because
// deleting them could affect other users of that file system.
var errMounted = errors.New("another file system is mounted there, which a checkpoint cannot include")

// openPath opens name in dir (or an absolute path if dir is nil) with O_PATH. It follows no
// symbolic links; a final link is opened itself. resolve adds further restrictions. An
// application's account can replace its files with links at any time, so both metadata and contents
// must come from this descriptor.
func openPath(dir *os.File, name string, resolve uint64) (*os.File, error) {
	from, at := unix.AT_FDCWD, name
	if dir != nil {
		from, at = int(dir.Fd()), path.Join(dir.Name(), name)
	}
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS | resolve}
	fd, err := unix.Openat2(from, name, &how)
	if errors.Is(err, unix.EXDEV) {
		err = errMounted
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: at, Err: err}
	}
	return os.NewFile(uintptr(fd), at), nil
}

// reopen opens a file from openPath for reading, even if its name now refers to another file.
func reopen(f *os.File) (*os.File, error) {
	fd, err := unix.Open(procPath(f), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: f.Name(), Err: err}
	}
	return os.NewFile(uintptr(fd), f.Name()), nil
}

// procPath returns a path that refers to an open file regardless of its current name.
func procPath(f *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", f.Fd()) }

// parent opens the directory that contains a path, and returns it with the base name.
func parent(at string) (*os.File, string, error) {
	if !path.IsAbs(at) || path.Clean(at) != at || at == "/" {
		return nil, "", fmt.Errorf("%q is not the plain absolute path of a file or directory", at)
	}
	dir, name := path.Split(at)
	d, err := openPath(nil, dir, 0)
	switch {
	case errors.Is(err, unix.ELOOP):
		return nil, "", fmt.Errorf("a symbolic link leads to %s: use the path of the link's target", dir)
	case err != nil:
		return nil, "", fmt.Errorf("the directory of %s: %w", at, err)
	}
	return d, name, nil
}

// scan lists the files at a path, and reads their contents if whole is set. It returns
// fs.ErrNotExist if the path does not exist, and a descriptive error if it cannot be a checkpoint.
func scan(at string, whole bool) (list []file, is stamp, err error) {
	dir, base, err := parent(at)
	if err != nil {
		return nil, stamp{}, err
	}
	defer dir.Close() //nolint:errcheck // nothing was written
	metaHash, contentHash := sha256.New(), sha256.New()
	size := 0
	err = walk(dir, base, func(found *os.File, info fs.FileInfo) (err error) {
		s, ok := info.Sys().(*syscall.Stat_t)
		switch kind := info.Mode().Type(); {
		case kind == fs.ModeSymlink && found.Name() == at: // the files that were meant would not be stored
			return fmt.Errorf("%s is a symbolic link: use the path of its target, or the directory that contains it", at)
		case kind != 0 && kind != fs.ModeDir && kind != fs.ModeSymlink || !ok:
			return fmt.Errorf("%s is neither file nor directory (%s): a checkpoint cannot include it", found.Name(), info.Mode())
		}
		if whole && len(aclsOf(found)) > 0 { // setting an ACL changes ctime, so polling notices it
			return fmt.Errorf("%s has an access control list (see getfacl): a checkpoint stores only the owner, group and mode", found.Name())
		}
		name := "." + strings.TrimPrefix(found.Name(), at)
		fmt.Fprintln(metaHash, name, s.Ino, s.Size, s.Ctim)
		f := file{Name: name, Mode: info.Mode(), UID: int(s.Uid), GID: int(s.Gid)}
		if whole {
			f.label = labelOf(found)
		}
		size += len(name)
		if !info.IsDir() {
			size += int(min(s.Size, maxBytes+1))
		}
		if whole && !info.IsDir() && size <= maxBytes {
			if f.isLink() {
				f.Data, err = readLink(found)
			} else {
				f.Data, err = read(found, s.Size)
			}
			if err != nil {
				return err
			}
		}
		// This hash is stored in marks. Changing its format would make every node treat its files
		// as never stored.
		fmt.Fprintf(contentHash, "%q %d %d %d %q", f.Name, f.Mode, f.UID, f.GID, f.Data)
		list = append(list, f)
		switch {
		case len(list) > maxFiles:
			return fmt.Errorf("%s holds more than %d files and directories, which is the limit of a checkpoint", at, maxFiles)
		case size > maxBytes:
			return fmt.Errorf("%s holds more than %d bytes, which is the limit of a checkpoint", at, maxBytes)
		}
		return nil
	})
	if whole && err == nil {
		is.mounts = mounts(at)
	}
	metaHash.Sum(is.metaHash[:0])
	contentHash.Sum(is.contentHash[:0])
	return list, is, err
}

// mounts counts the mount points along a path, excluding the root directory.
func mounts(at string) (n uint8) {
	for ; at != "/"; at = path.Dir(at) {
		var s unix.Statx_t
		how := unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT | unix.AT_STATX_DONT_SYNC
		if unix.Statx(unix.AT_FDCWD, at, how, 0, &s) == nil && s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 {
			n++
		}
	}
	return n
}

// walk visits name in dir and everything below it, parents first and sorted by name. It skips files
// that disappear during the walk. If visit returns fs.SkipDir, the children are skipped. The path
// itself may be a mount point, but nothing below it may.
func walk(dir *os.File, name string, visit func(found *os.File, info fs.FileInfo) error) error {
	return step(dir, name, 0, visit)
}

func step(dir *os.File, name string, resolve uint64, visit func(found *os.File, info fs.FileInfo) error) error {
	found, err := openPath(dir, name, resolve)
	if err != nil {
		return err
	}
	defer found.Close() //nolint:errcheck // nothing was written
	info, err := found.Stat()
	if err == nil {
		err = visit(found, info)
	}
	if errors.Is(err, fs.SkipDir) {
		return nil
	}
	if err != nil || !info.IsDir() {
		return err
	}
	list, err := reopen(found)
	if err != nil {
		return err
	}
	names, err := list.Readdirnames(-1)
	if err = errors.Join(err, list.Close()); err != nil {
		return err
	}
	slices.Sort(names)
	for _, n := range names {
		if err := step(found, n, unix.RESOLVE_NO_XDEV, visit); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// acls names the extended attributes that hold POSIX ACLs. If a file has an ACL, the group bits of
// its mode are not the group's rights.
var acls = [...]string{"system.posix_acl_access", "system.posix_acl_default"}

func aclsOf(f *os.File) (list []string) {
	for _, name := range acls {
		if n, err := unix.Getxattr(procPath(f), name, nil); err == nil && n > 0 {
			list = append(list, name)
		}
	}
	return list
}

// read returns up to size bytes of a file, or nil if it is empty.
func read(found *os.File, size int64) ([]byte, error) {
	f, err := reopen(found)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	b, err := io.ReadAll(io.LimitReader(f, size))
	if len(b) == 0 {
		return nil, err
	}
	return b, err
}

// temporary returns the name of the temporary file that will replace at. The name depends on the
// path, because several resources may be restoring files in one directory at the same time.
func temporary(at string) string { return ".clusd-checkpoint-" + schema.ContentsValue(at) }

// place is a name in a directory that was opened without following symbolic links.
type place struct {
	*os.Root
	name string
}

// open returns the place of a path. Use only base names with it, because os.Root follows links that
// stay inside the root.
func open(at string) (place, error) {
	dir, name, err := parent(at)
	if err != nil {
		return place{}, err
	}
	defer dir.Close() //nolint:errcheck // nothing was written
	root, err := os.OpenRoot(procPath(dir))
	return place{root, name}, err
}

// errStopped ends a restore when the resource is asked to stop.
var errStopped = errors.New("stopped before all files were restored")

// restore makes the files at a path match the checkpoint. Each file is replaced atomically, a
// missing directory appears atomically, and files that already match are left alone. After ctx
// ends, no further file is touched.
func restore(ctx context.Context, at string, want []file) error {
	if i := slices.IndexFunc(want, func(f file) bool { return !filepath.IsLocal(f.Name) }); i >= 0 {
		return fmt.Errorf("restore %s: the stored name %q is outside of it", at, want[i].Name)
	}
	p, err := open(at)
	if err != nil {
		return err
	}
	defer p.Close() //nolint:errcheck // what was written is synced
	have, _, bad := scan(at, true)
	switch {
	case ctx.Err() != nil:
		return errStopped
	case errors.Is(bad, errMounted):
		return bad
	case bad != nil:
		have = nil // the list is incomplete or lacks contents
	}
	if err = p.RemoveAll(temporary(at)); err != nil { // left by a restore that was killed
		return err
	}
	want = withLocalLabels(want, have)
	wrong := others(want, have)
	if bad == nil && len(wrong) == 0 && len(have) == len(want) {
		return nil
	}
	to := at
	if errors.Is(bad, fs.ErrNotExist) && len(wrong) > 1 { // after a crash here, a partial directory would look complete
		to = path.Join(path.Dir(at), temporary(at))
		defer p.RemoveAll(temporary(at)) //nolint:errcheck // the next restore does so, too
	}
	if err = prune(ctx, to, want); err != nil {
		return fmt.Errorf("restore %s: %w", at, err)
	}
	for _, f := range wrong {
		if ctx.Err() != nil {
			return errStopped
		}
		if err = put(path.Join(to, f.Name), f); err != nil {
			return fmt.Errorf("restore %s: %w", path.Join(at, f.Name), err)
		}
	}
	err = syncAll(context.WithoutCancel(ctx), to, directories(to, have, want)) // not cancellable: the next restore would not sync these
	if err != nil || to == at {
		return err
	}
	if err = p.Rename(temporary(at), p.name); err != nil {
		return err
	}
	return atomicfile.SyncDirIn(p.Root, ".")
}

// others returns the files in list that are missing from than or differ there.
func others(list, than []file) []file {
	by := map[string]file{}
	for _, f := range than {
		by[f.Name] = f
	}
	return slices.DeleteFunc(slices.Clone(list), func(f file) bool {
		same, ok := by[f.Name]
		return ok && reflect.DeepEqual(f, same)
	})
}

// directories returns the directories whose entries differ between was and is. Syncing them makes
// the current set of files durable.
func directories(at string, was, is []file) map[string]bool {
	names := map[string]bool{}
	for _, f := range slices.Concat(others(is, was), others(was, is)) {
		names[path.Dir(path.Join(at, f.Name))] = true
	}
	return names
}

// syncFiles makes the changed files and their directory entries durable. This is needed because the
// files of the node that last ran the resource take precedence over the database.
func syncFiles(ctx context.Context, at string, was, is []file) error {
	names := directories(at, was, is)
	for _, f := range others(is, was) {
		names[path.Join(at, f.Name)] = true
	}
	return syncAll(ctx, at, names)
}

// syncAll syncs the files and directories in names. They may be the path itself, its parent, or
// anything below it. After ctx ends, no further sync is started.
func syncAll(ctx context.Context, at string, names map[string]bool) error {
	dir, name, err := parent(at)
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // nothing was written
	info, err := dir.Stat()
	if err == nil {
		err = syncNamed(names, dir, info)
	}
	if err == nil {
		err = walk(dir, name, func(found *os.File, info fs.FileInfo) error {
			if ctx.Err() != nil {
				return errStopped
			}
			return syncNamed(names, found, info)
		})
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func syncNamed(names map[string]bool, found *os.File, info fs.FileInfo) error {
	if !names[path.Clean(found.Name())] || !info.IsDir() && !info.Mode().IsRegular() {
		return nil
	}
	f, err := reopen(found)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// backupPath returns the first unused name of the form PATH.clusd-N. If an existing backup already
// contains files, it returns that name instead, with there set.
func backupPath(at string, files []file) (to string, there bool, err error) {
	for n := 1; ; n++ {
		to = fmt.Sprintf("%s.clusd-%d", at, n)
		if _, err = os.Lstat(to); errors.Is(err, fs.ErrNotExist) {
			return to, false, nil
		}
		if err != nil {
			return "", false, err
		}
		if files == nil {
			continue
		}
		if have, _, bad := scan(to, true); bad == nil && !loses(files, have) {
			return to, true, nil
		}
	}
}

// setAside renames a path to its backup name and returns that name. A mount point cannot be
// renamed, so its files are copied. If a backup with these files exists, nothing changes. files is
// nil if they could not be read.
func setAside(ctx context.Context, at string, files []file) (string, error) {
	p, err := open(at)
	if err != nil {
		return "", err
	}
	defer p.Close() //nolint:errcheck // what was written is synced
	to, there, err := backupPath(at, files)
	switch {
	case err != nil || there:
		return to, err
	case ctx.Err() != nil:
		return "", errStopped
	}
	err = p.Rename(p.name, path.Base(to))
	if errors.Is(err, unix.EBUSY) && files != nil {
		return to, restore(ctx, to, files)
	}
	return to, errors.Join(err, atomicfile.SyncDirIn(p.Root, "."))
}

// prune removes files that are not in the checkpoint or have a different type there.
func prune(ctx context.Context, at string, want []file) error {
	kinds := map[string]fs.FileMode{}
	for _, f := range want {
		kinds[path.Join(at, f.Name)] = f.Mode.Type()
	}
	dir, name, err := parent(at)
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // nothing was written
	err = walk(dir, name, func(found *os.File, info fs.FileInfo) (err error) {
		if kind, ok := kinds[found.Name()]; ok && kind == info.Mode().Type() {
			return nil
		}
		if ctx.Err() != nil {
			return errStopped
		}
		p, err := open(found.Name())
		if err != nil {
			return err
		}
		defer p.Close() //nolint:errcheck // nothing was written
		if err = p.RemoveAll(p.name); err != nil {
			return err
		}
		return fs.SkipDir
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// put writes one file, link or directory. The parent must exist, and the caller must sync it.
func put(at string, f file) error {
	p, err := open(at)
	if err != nil {
		return err
	}
	defer p.Close() //nolint:errcheck // what was written is synced
	if f.Mode.IsDir() {
		if err = p.Mkdir(p.name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		return f.ownDirectory(at)
	}
	fresh := temporary(at)
	if err = p.Remove(fresh); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if f.isLink() {
		err = f.createLink(p, at, fresh)
	} else {
		err = f.create(p, fresh)
	}
	if err == nil {
		err = p.Rename(fresh, p.name)
	}
	if err != nil {
		return errors.Join(err, p.RemoveAll(fresh))
	}
	return nil
}

// create writes the file under an unused name.
func (f *file) create(p place, name string) error {
	w, err := p.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = w.Write(f.Data)
	return errors.Join(err, f.own(w), w.Sync(), w.Close())
}

// own sets the owner, mode and label of an open file or directory, and removes inherited ACLs.
func (f *file) own(w *os.File) error {
	f.setLabel(w)
	err := w.Chown(f.UID, f.GID)
	for _, name := range aclsOf(w) {
		err = errors.Join(err, unix.Fremovexattr(int(w.Fd()), name))
	}
	return errors.Join(err, w.Chmod(f.Mode))
}

// ownDirectory calls own for the directory at a path. It fails if the path is not a directory.
func (f *file) ownDirectory(at string) error {
	found, err := openPath(nil, at+"/", 0)
	if err != nil {
		return err
	}
	defer found.Close() //nolint:errcheck // nothing was written
	d, err := reopen(found)
	if err != nil {
		return err
	}
	return errors.Join(f.own(d), d.Close())
}
