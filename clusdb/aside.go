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
)

// A copy of the database that is of no use any more is set aside whole, to be looked at. What takes its place is made beside it,
// complete, before it moves, so that a crash leaves one or the other.

// readyFile marks a directory that is to take the place of another as complete.
const readyFile = "ready"

// Exists says whether dir holds a database. It first ends a replacement that was interrupted.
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
	return true, errors.Join(os.Rename(fresh, dir), disk.SyncDir(filepath.Dir(dir)))
}

// removeLeftovers removes what was begun beside an open database and never took its place: a copy that would come to life if this one were removed, and
// parts of snapshots, logs and trees, which may be what fills the disk.
func removeLeftovers(dir string) error {
	parts, err := fs.Glob(os.DirFS(dir), "snap-*.tmp")
	logs, globErr := fs.Glob(os.DirFS(dir), disk.FreshDir(logDir)+"*")
	err = errors.Join(err, globErr)
	for _, name := range slices.Concat(parts, logs, []string{freshTree}) {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return errors.Join(err, os.RemoveAll(disk.FreshDir(dir)))
}

// CheckPlace refuses a directory that is a disk of its own: it cannot be renamed, so no other copy could ever take its place. Who makes a database
// there shall hear of that, and not who forces quorum years later.
func CheckPlace(dir string) error {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, unix.AT_STATX_DONT_SYNC, 0, &s) != nil || s.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return nil // or not there yet
	}
	return fmt.Errorf("%s is a mount point, where a database cannot be set aside: mount that disk at %s, and move the files of that directory to it", dir, filepath.Dir(dir))
}

// SetAside renames the directory of a database to one that says why, which it returns. The node can then join a cluster.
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
		return to, disk.SyncDir(filepath.Dir(dir))
	}
}

// replace makes another database in the place of dir, which is set aside. make fills an empty directory; the credentials are kept.
func replace(dir, why string, make func(fresh string) error) (aside string, err error) {
	if err = CheckPlace(dir); err != nil { // before there is a second copy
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
	if err == nil {
		err = os.WriteFile(filepath.Join(fresh, readyFile), nil, 0o600)
	}
	if err == nil {
		err = disk.SyncFiles(fresh)
	}
	if err != nil {
		return "", fmt.Errorf("make the new copy of the database: %w", err)
	}
	if aside, err = SetAside(dir, why); err != nil {
		return "", err
	}
	return aside, errors.Join(os.Rename(fresh, dir), disk.SyncDir(filepath.Dir(dir)))
}

// firstEpoch is that of a cluster whose quorum was never forced.
const firstEpoch = 1

func logEpoch(id *pb.LogID) uint64 { return max(id.Epoch, firstEpoch) }

// Epoch numbers the histories of a cluster: each forced quorum begins a new one. The number grows. When quorum was forced on two nodes that do not
// know of each other, the later one has the higher number; EpochGeneration tells it for people.
func (db *DB) Epoch() uint64 { return logEpoch(db.id) }

// EpochGeneration counts epochs from 1.
func EpochGeneration(epoch uint64) uint64 { return epoch>>48 + 1 }

// epochAfter begins an epoch: the generation, the seconds since 1970, and random bits, for two that begin in the same second are not one history.
func epochAfter(epoch uint64, now time.Time) uint64 {
	return EpochGeneration(epoch)<<48 | uint64(uint32(now.Unix()))<<16 | uint64(randomUint32()>>16)
}

// IsWitness says whether the copy in dir is that of a witness.
func IsWitness(dir string) (bool, error) {
	if _, err := Exists(dir); err != nil {
		return false, err
	}
	id, err := raftlog.ReadID(filepath.Join(dir, logDir))
	return err == nil && id.Node == quorum.WitnessNode, err
}
