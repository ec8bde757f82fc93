package agent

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

// ownFiles lists the entries of the directory that belong to the node. PostgreSQL's files of
// configuration are among them only if they are protected from its account.
func (d directory) ownFiles() ([]string, error) {
	names, err := d.names()
	return slices.DeleteFunc(names, func(name string) bool {
		if configurationName.MatchString(name) {
			info, missing := os.Lstat(d.below(name).path)
			return missing != nil || info.Sys().(*syscall.Stat_t).Uid == d.owner.Uid && info.Mode()&0o200 != 0
		}
		return databaseName.MatchString(name) && name != "pg_log"
	}), err
}

// between calls do for some entries of a directory, with their paths there and in a directory
// beside it. The paths are relative to the parent of both.
func between(from, to directory, names []string, do func(parent *os.Root, from, to string) error) error {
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

// shareOwnFiles puts the node's files into a copy.
func (d directory) shareOwnFiles(staged directory) error {
	names, err := d.ownFiles()
	return cmp.Or(err, between(d, staged, names, overlay))
}

// setOwnFilesAside moves the node's files out of the reach of pg_rewind. The marker goes with them,
// because it says that the remains of a failed rewind need not be kept.
func (d directory) setOwnFilesAside() error {
	aside := d.beside(ownEnding)
	names, err := d.ownFiles()
	if err = cmp.Or(err, aside.make()); err != nil {
		return err
	}
	return between(d, aside, append(names, markerFile), (*os.Root).Rename)
}

// takeOwnFilesBack undoes setOwnFilesAside, also if either was interrupted.
func (d directory) takeOwnFilesBack() error {
	aside := d.beside(ownEnding)
	if !aside.has(".") {
		return nil
	}
	names, err := aside.names()
	if err == nil && !d.has(".") {
		err = d.make()
	}
	if err = cmp.Or(err, between(aside, d, names, overlay)); err != nil {
		return err
	}
	return cmp.Or(os.RemoveAll(aside.path), atomicfile.SyncDir(filepath.Dir(d.path)))
}

// unreadable returns the node's files that PostgreSQL's account cannot read. Each of them keeps
// pg_rewind and pg_basebackup from using this directory as their source.
func (d directory) unreadable() (paths []string) {
	names, _ := d.ownFiles() // the server reports a disk that fails
	for _, name := range names {
		_ = filepath.WalkDir(d.below(name).path, func(path string, _ fs.DirEntry, _ error) error { // it returns no error
			if info, err := os.Stat(path); err == nil && !d.owner.mayRead(path, info) {
				paths = append(paths, path)
			}
			return nil
		})
	}
	return paths
}

// mayRead takes a file with an access control list for readable.
func (a *account) mayRead(path string, info fs.FileInfo) bool {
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
