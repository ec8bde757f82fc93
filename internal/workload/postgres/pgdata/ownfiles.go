package pgdata

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"clusd/internal/host/atomicfile"
)

// This file preserves what an administrator has put into a node's data directory, such as keys and
// certificates. pg_rewind would overwrite or delete those files, and fails if it cannot.

var (
	databaseName = regexp.MustCompile(`^(PG_VERSION|base|global|core|current_logfiles|promote|pg_[a-z_]+|\w+\.signal|` +
		`(pgsql_tmp|postmaster\.|clusd\.|backup_label|backup_manifest|tablespace_map).*)$`)
	configurationName = regexp.MustCompile(`^(postgresql|postgresql\.auto|pg_hba|pg_ident)\.conf$`)
)

// OwnFiles lists the entries of the directory that belong to the node. PostgreSQL's files of
// configuration are among them only if they are protected from its account.
func (d Directory) OwnFiles() ([]string, error) {
	names, err := d.Names()
	return slices.DeleteFunc(names, func(name string) bool {
		if configurationName.MatchString(name) {
			info, missing := os.Lstat(d.Below(name).path)
			return missing != nil || info.Sys().(*syscall.Stat_t).Uid == d.owner.Uid && info.Mode()&0o200 != 0
		}
		return databaseName.MatchString(name) && name != "pg_log"
	}), err
}

// between calls do for some entries of a directory, with their paths there and in a directory
// beside it. The paths are relative to the parent of both.
func between(from, to Directory, names []string, do func(parent *os.Root, from, to string) error) error {
	parent, err := os.OpenRoot(filepath.Dir(from.path))
	if err != nil {
		return err
	}
	for _, name := range names {
		err = cmp.Or(err, do(parent, filepath.Join(filepath.Base(from.path), name), filepath.Join(filepath.Base(to.path), name)))
	}
	// The files that were handled before an error must be synced too.
	targetErr := atomicfile.SyncDir(to.path)
	parentErr := atomicfile.SyncDir(parent.Name())
	closeErr := parent.Close()
	return cmp.Or(err, targetErr, parentErr, closeErr)
}

// overlay gives a file a second name, or does so for all files below a directory. So they keep
// their owners and modes. An empty file, as a loss of power leaves it, replaces no other.
func overlay(parent *os.Root, from, to string) error {
	info, err := parent.Lstat(from)
	if err != nil {
		return err
	}
	if there, missing := parent.Lstat(to); missing == nil && (!there.IsDir() || !info.IsDir()) {
		if info.Mode().IsRegular() && info.Size() == 0 {
			return nil
		}
		if err = parent.RemoveAll(to); err != nil {
			return err
		}
	}
	if !info.IsDir() {
		return parent.Link(from, to)
	}
	if err = parent.MkdirAll(to, 0o700); err != nil {
		return err
	}
	dir, err := parent.OpenFile(to, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	entries, err := fs.ReadDir(parent.FS(), from)
	for _, e := range entries {
		err = cmp.Or(err, overlay(parent, filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	owner := info.Sys().(*syscall.Stat_t)
	return cmp.Or(err, dir.Chown(int(owner.Uid), int(owner.Gid)), dir.Chmod(info.Mode()), dir.Sync(), dir.Close())
}

// ShareOwnFiles puts the node's files into a copy.
func (d Directory) ShareOwnFiles(staged Directory) error {
	names, err := d.OwnFiles()
	return cmp.Or(err, between(d, staged, names, overlay))
}

// SetOwnFilesAside moves the node's files out of the reach of pg_rewind. The marker goes with them,
// because it says that the remains of a failed rewind need not be kept.
func (d Directory) SetOwnFilesAside() error {
	aside := d.Beside(OwnEnding)
	names, err := d.OwnFiles()
	if err = cmp.Or(err, aside.Make()); err != nil {
		return err
	}
	return between(d, aside, append(names, MarkerFile), (*os.Root).Rename)
}

// TakeOwnFilesBack undoes SetOwnFilesAside, also if either was interrupted.
func (d Directory) TakeOwnFilesBack() error {
	aside := d.Beside(OwnEnding)
	if !aside.Has(".") {
		return nil
	}
	names, err := aside.Names()
	if err == nil && !d.Has(".") {
		err = d.Make()
	}
	if err = cmp.Or(err, between(aside, d, names, overlay)); err != nil {
		return err
	}
	return cmp.Or(os.RemoveAll(aside.path), atomicfile.SyncDir(filepath.Dir(d.path)))
}

// UnreadableFiles returns the node's files that PostgreSQL's account cannot read. Each of them keeps
// pg_rewind and pg_basebackup from using this directory as their source.
func (d Directory) UnreadableFiles() (paths []string) {
	names, _ := d.OwnFiles() // the server reports a disk that fails
	for _, name := range names {
		_ = filepath.WalkDir(d.Below(name).path, func(path string, _ fs.DirEntry, _ error) error { // it returns no error
			if info, err := os.Stat(path); err == nil && !d.owner.mayRead(path, info) {
				paths = append(paths, path)
			}
			return nil
		})
	}
	return paths
}

// mayRead takes a file with an access control list for readable.
func (a *Account) mayRead(path string, info fs.FileInfo) bool {
	bit := fs.FileMode(0o004)
	if owner := info.Sys().(*syscall.Stat_t); owner.Uid == a.Uid {
		bit = 0o400
	} else if owner.Gid == a.Gid || slices.Contains(a.Groups, owner.Gid) {
		bit = 0o040
	}
	if info.Mode()&bit != 0 {
		return true
	}
	_, err := syscall.Getxattr(path, "system.posix_acl_access", nil)
	return err == nil
}
