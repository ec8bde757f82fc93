package clusdb

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/internal/host/atomicfile"
)

// An obsolete database directory is renamed, so that an administrator can inspect it. Its
// replacement is completed beside it first, so a crash leaves one or the other.

// readyFile marks a replacement directory as complete.
const readyFile = "ready"

// Exists reports whether dir holds a database. It first finishes an interrupted replacement.
func Exists(dir string) (bool, error) {
	if _, err := os.Stat(filepath.Join(dir, logDir)); !errors.Is(err, fs.ErrNotExist) {
		return err == nil, err
	}
	fresh := disk.FreshDir(dir)
	if _, err := os.Stat(filepath.Join(fresh, readyFile)); err != nil {
		return false, nil //nolint:nilerr // there is none
	}
	if _, err := os.Stat(dir); err == nil {
		return false, nil
	}
	return true, errors.Join(os.Rename(fresh, dir), atomicfile.SyncDir(filepath.Dir(dir)))
}

// removeLeftovers removes unfinished files: a replacement directory, which would become the
// database if this one were removed, and partial snapshots, logs and stores, which may fill the
// disk.
func removeLeftovers(dir string) error {
	parts, err := fs.Glob(os.DirFS(dir), "snap-*.tmp")
	logs, globErr := fs.Glob(os.DirFS(dir), disk.FreshDir(logDir)+"*")
	err = errors.Join(err, globErr)
	for _, name := range slices.Concat(parts, logs, []string{freshTree}) {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return errors.Join(err, os.RemoveAll(disk.FreshDir(dir)))
}

// CheckPlace returns an error if dir is a mount point, because a mount point cannot be renamed or
// replaced. Checking when the database is created avoids a failure when quorum has to be forced.
func CheckPlace(dir string) error {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, unix.AT_STATX_DONT_SYNC, 0, &s) != nil || s.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return nil // not a mount point, or does not exist yet
	}
	return fmt.Errorf("%s is a mount point, where a database cannot be set aside: mount that disk at %s, and move the files of that directory to it", dir, filepath.Dir(dir))
}

// SetAside renames a database directory to dir.why-N and returns the new name. The node can then
// join a cluster.
func SetAside(dir, why string) (string, error) {
	if err := CheckPlace(dir); err != nil {
		return "", err
	}
	for n := 1; ; n++ {
		to := dir + "." + why + "-" + strconv.Itoa(n)
		if _, err := os.Lstat(to); err == nil {
			continue
		}
		if err := os.Rename(dir, to); err != nil {
			return "", fmt.Errorf("set the database aside: %w", err)
		}
		return to, atomicfile.SyncDir(filepath.Dir(dir))
	}
}

// replace puts a new database in the place of dir, which it renames. make fills an empty directory.
// The credentials are kept.
func replace(dir, why string, make func(fresh string) error) (aside string, err error) {
	return replaceWithHook(dir, why, func(string) {}, make)
}

// replaceWithHook is replace, and calls hook at each crash point. If dir does not exist, aside is "".
func replaceWithHook(dir, why string, hook func(point string), make func(fresh string) error) (aside string, err error) {
	if err = CheckPlace(dir); err != nil { // before a second database exists
		return "", err
	}
	fresh := disk.FreshDir(dir)
	if err = os.RemoveAll(fresh); err != nil {
		return "", err
	}
	if err = os.MkdirAll(fresh, 0o700); err != nil {
		return "", err
	}
	cred, err := os.ReadFile(filepath.Join(dir, credentialsFile))
	if err == nil {
		err = os.WriteFile(filepath.Join(fresh, credentialsFile), cred, 0o600)
	} else if errors.Is(err, fs.ErrNotExist) { // a database without a network
		err = nil
	}
	if err == nil {
		err = make(fresh)
	}
	if err == nil { // before the mark: without dir, the mark alone makes this the database
		err = disk.SyncFiles(fresh)
	}
	if err == nil {
		hook("before ready mark")
		err = os.WriteFile(filepath.Join(fresh, readyFile), nil, 0o600)
	}
	if err == nil {
		err = disk.SyncFiles(fresh)
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("create the new database directory: %w", err), os.RemoveAll(fresh))
	}
	hook("after ready mark")
	if aside, err = SetAside(dir, why); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	hook("between renames")
	return aside, errors.Join(os.Rename(fresh, dir), atomicfile.SyncDir(filepath.Dir(dir)))
}

// firstEpoch is the epoch of a cluster whose quorum was never forced.
const firstEpoch = 1

func logEpoch(id *pb.LogID) uint64 { return max(id.Epoch, firstEpoch) }

// Epoch returns the number of the cluster's current history. Each forced quorum or restore starts a
// new epoch with a higher number. If quorum was forced on two nodes independently, the later one has
// the higher number. EpochGeneration gives the form that is shown to users.
func (db *DB) Epoch() uint64 { return logEpoch(db.id) }

// EpochGeneration counts epochs from 1.
func EpochGeneration(epoch uint64) uint64 { return epoch>>48 + 1 }

// epochAfter returns the number of a new epoch. It consists of the generation, the Unix time and
// random bits, so that two epochs that start in the same second differ.
func epochAfter(epoch uint64, now time.Time) uint64 {
	return EpochGeneration(epoch)<<48 | uint64(uint32(now.Unix()))<<16 | uint64(randomUint32()>>16)
}

// IsWitness reports whether the replica in dir belongs to a witness.
func IsWitness(dir string) (bool, error) {
	if _, err := Exists(dir); err != nil {
		return false, err
	}
	id, err := raftlog.ReadID(filepath.Join(dir, logDir))
	return err == nil && id.Node == quorum.WitnessNode, err
}
