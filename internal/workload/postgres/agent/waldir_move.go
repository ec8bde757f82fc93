package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
)

// This file puts the WAL where the property WALDirectory says.

// withNewWAL runs initdb or pg_basebackup with the arguments that put the WAL into a home, which
// may be "".
func (s *supervisor) withNewWAL(home string, run func(args ...string) error) error {
	if home == "" {
		return run()
	}
	wal, err := newWAL(directory{home, s.dir.owner}, s.config.clone)
	if err != nil {
		return err
	}
	if err = run("--waldir", wal.path); err != nil {
		_ = unix.Rmdir(wal.path) // if it has files, it has a link too, and is discarded with that
	}
	return err
}

// placeWAL moves the WAL into a home, unless it is there. No server runs. After a failure or a loss
// of power, pg_wal has either all the old files or all the new ones.
func (s *supervisor) placeWAL(ctx context.Context, home string) error {
	if err := s.dir.removeSpareWAL(); err != nil || home == "" || s.dir.walHome() == home && placedWAL.MatchString(s.dir.linked(walLink)) {
		return err
	}
	if err := checkUnused(s.dir); err != nil {
		return err
	}
	s.log("moving the WAL to %s", home)
	wal, err := newWAL(directory{home, s.dir.owner}, s.config.clone)
	if err != nil {
		return err
	}
	if err = s.dir.removeWALReserve(); err == nil { // the next one is in the new home
		err = s.fillSpareWAL(ctx, wal)
	}
	if err == nil {
		err = os.NewSyscallError("exchange pg_wal",
			unix.Renameat2(unix.AT_FDCWD, s.dir.below(spareLink).path, unix.AT_FDCWD, s.dir.below(walLink).path, unix.RENAME_EXCHANGE))
	}
	return errors.Join(err, s.dir.removeSpareWAL())
}

func (s *supervisor) fillSpareWAL(ctx context.Context, wal directory) error {
	// The link comes first, because removeSpareWAL finds the new directory through it.
	if err := s.runTool(ctx, "/bin/ln", "", "-s", wal.path, s.dir.below(spareLink).path); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(s.dir.path); err != nil {
		return err
	}
	names, err := s.dir.walNames(walLink)
	if err != nil {
		return err
	}
	args := []string{"--archive"}
	if s.dir.linked(walLink) == filepath.Dir(wal.path) { // the disk need not have room for both
		args = append(args, "--link")
	}
	for _, name := range names {
		args = append(args, filepath.Join(s.dir.path, walLink, name))
	}
	return s.copyInto(ctx, wal, args...)
}

// applyWALDirectory runs before the server of a member starts. If the WAL cannot move, the server
// runs with it where it is, and the move is tried again at the next start of the instance.
func (s *supervisor) applyWALDirectory() {
	if s.slots.unmoved.Load() != nil {
		return
	}
	if err := s.placeWAL(s.lifetime, s.config.storage.wal); err != nil {
		s.slots.unmoved.Store(&err)
	}
}
