package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
	"clusd/internal/workload/postgres/pgdata"
)

// This file puts the WAL where the property WALDirectory says.

// withNewWAL runs initdb or pg_basebackup with the arguments that put the WAL into a home, which
// may be "".
func (s *supervisor) withNewWAL(home string, run func(args ...string) error) error {
	if home == "" {
		return run()
	}
	wal, err := pgdata.NewWAL(pgdata.NewDirectory(home, s.dir.Owner()), s.config.clone)
	if err != nil {
		return err
	}
	if err = run("--waldir", wal.Path()); err != nil {
		_ = unix.Rmdir(wal.Path()) // if it has files, it has a link too, and is discarded with that
	}
	return err
}

// placeWAL moves the WAL into a home, unless it is there. No server runs. After a failure or a loss
// of power, pg_wal has either all the old files or all the new ones.
func (s *supervisor) placeWAL(ctx context.Context, home string) error {
	if err := s.dir.RemoveSpareWAL(); err != nil || home == "" || s.dir.WALHome() == home && pgdata.PlacedWAL.MatchString(s.dir.LinkTarget(pgdata.WALLink)) {
		return err
	}
	if err := pgdata.CheckUnused(s.dir); err != nil {
		return err
	}
	s.log("moving the WAL to %s", home)
	wal, err := pgdata.NewWAL(pgdata.NewDirectory(home, s.dir.Owner()), s.config.clone)
	if err != nil {
		return err
	}
	if err = s.dir.RemoveWALReserve(); err == nil { // the next one is in the new home
		err = s.fillSpareWAL(ctx, wal)
	}
	if err == nil {
		err = os.NewSyscallError("exchange pg_wal",
			unix.Renameat2(unix.AT_FDCWD, s.dir.Below(pgdata.SpareLink).Path(), unix.AT_FDCWD, s.dir.Below(pgdata.WALLink).Path(), unix.RENAME_EXCHANGE))
	}
	return errors.Join(err, s.dir.RemoveSpareWAL())
}

func (s *supervisor) fillSpareWAL(ctx context.Context, wal pgdata.Directory) error {
	// The link comes first, because RemoveSpareWAL finds the new directory through it.
	if err := s.runTool(ctx, "/bin/ln", "", "-s", wal.Path(), s.dir.Below(pgdata.SpareLink).Path()); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(s.dir.Path()); err != nil {
		return err
	}
	names, err := s.dir.WALNames(pgdata.WALLink)
	if err != nil {
		return err
	}
	args := []string{"--archive"}
	if s.dir.LinkTarget(pgdata.WALLink) == filepath.Dir(wal.Path()) { // the disk need not have room for both
		args = append(args, "--link")
	}
	for _, name := range names {
		args = append(args, filepath.Join(s.dir.Path(), pgdata.WALLink, name))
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
