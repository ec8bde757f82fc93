package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// readSourceFiles fails if the server cannot read a file that an administrator has put into its
// directory. pg_rewind would fail at that file, halfway through.
const readSourceFiles = `with recursive files(path) as (
		select name from pg_ls_dir('.') name where name !~ '^(base|global|pg_[a-z_]+|pgsql_tmp.*)$'
		union all select path || '/' || pg_ls_dir(path, true, false) from files where (pg_stat_file(path, true)).isdir)
	select count(pg_read_binary_file(path, 0, 1, true)) from files, pg_stat_file(path, true) where not isdir and size > 0`

// notConnected matches the errors of a pg_rewind that has not begun. It connects only once.
var notConnected = regexp.MustCompile(`^pg_rewind: (connection to server (at|on) |could not connect)`)

// awaitsRewind reports whether the server has failed to start because it has got beyond a fork in
// the newest history that it has received. Further starts would fail too, and the cleanup after
// each would kill the programs with which the member archives.
func (s *supervisor) awaitsRewind() bool {
	failed := s.server == nil && s.failedStarts > 0
	outside := s.record != nil && !s.isRecordedPrimary() && !s.isRecordedStandby()
	if !failed || !outside || s.dir.Has("backup_label") {
		return false
	}
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return false
	}
	h, err := pgwal.NewestHistory(s.dir.Below(pgdata.WALLink), control.Checkpoint().Timeline)
	return err == nil && h.Excludes(control.Reached())
}

// rewind takes the directory back to where the primary's history left it. If that fails halfway,
// the directory is no member, and the next step copies it.
func (s *supervisor) rewind(ctx context.Context, from *source, at pgwal.Point) error {
	s.log("rewinding to follow %s", from.peer.Name)
	// pg_rewind reads the primary's timeline from its last checkpoint.
	if _, err := s.onSource(ctx, from, readSourceFiles+"; checkpoint"); err != nil {
		return err
	}
	if err := s.stop(ctx); err != nil {
		return err
	}
	m := pgdata.Marker{System: s.self.System, Epoch: s.self.Epoch}
	if err := errors.Join(pgdata.CheckUnused(s.dir), s.saveUnarchived(ctx, from), s.keepDiverged(ctx, from, at)); err != nil {
		return err
	}
	if err := s.dir.Mark(m); err != nil {
		return err
	}
	if err := s.recoverForRewind(ctx, from); err != nil {
		return err
	}
	err := s.dir.SetOwnFilesAside()
	if err == nil {
		_ = s.runTool(ctx, "/bin/chmod", "", "--recursive", "u+w", s.dir.Path()) // pg_rewind names a file that it cannot write
		err = s.runFrom(ctx, from, "pg_rewind", "--target-pgdata", s.dir.Path(), "--no-ensure-shutdown",
			"--source-server", s.connectionString(from.peer, copyPatience)+" dbname="+from.database)
	}
	if ctx.Err() != nil { // pg_rewind may still run
		return context.Cause(ctx)
	}
	if failed := errors.Join(s.dir.TakeOwnFilesBack(), s.dir.Write(standbyFile, "")); failed != nil {
		return errors.Join(err, failed)
	}
	switch {
	case err != nil && notConnected.MatchString(err.Error()):
		return errors.Join(err, s.dir.Mark(s.self))
	case err != nil:
		return err
	case !s.dir.Has("backup_label"):
		return errors.New("pg_rewind found nothing to do, although the server cannot follow the primary")
	}
	m.Member, s.failedStarts, s.nextStart = newMember(s.config.node), 0, time.Time{}
	return s.dir.Mark(m)
}

// recoverForRewind makes the control file show a clean shutdown after the fork. pg_rewind could
// recover from a crash itself, but the checkpoint at the end would remove WAL that it needs.
func (s *supervisor) recoverForRewind(ctx context.Context, from *source) error {
	control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path())
	if err != nil {
		return err
	}
	stopped := control.StoppedAsPrimary() || control["Database cluster state"] == "shut down in recovery"
	if stopped && from.history.Excludes(control.Reached()) {
		return nil
	}
	if err = errors.Join(s.dir.Remove(standbyFile), s.dir.Remove("postmaster.pid")); err != nil {
		return err
	}
	settings := append(control.PrimaryLimits(), []postgres.Setting{{Name: "wal_keep_size", Value: "1TB"}, {Name: "wal_log_hints", Value: "on"}}...)
	args := append([]string{"--single", "-D", s.dir.Path()}, pgconf.Arguments(settings)...)
	return s.runTool(ctx, s.programs.Path("postgres"), "\n", append(args, from.database)...)
}

// endInterruptedRewind returns the node's own files to the directory, unless that has been replaced
// with another database.
func (s *supervisor) endInterruptedRewind() error {
	if !s.dir.Beside(pgdata.OwnEnding).Has(".") {
		return nil
	}
	if control, err := pgwal.ReadControlFile(s.dir.Owner(), s.programs, s.dir.Path()); err == nil && s.record != nil && control.System() != s.record.System {
		return nil
	}
	return s.dir.TakeOwnFilesBack()
}

// keepDiverged copies the WAL that a rewind drops. It holds no acknowledged commit, so a lack of
// room does not hold the rewind up.
func (s *supervisor) keepDiverged(ctx context.Context, from *source, at pgwal.Point) error {
	wal, kept := pgdata.NewDirectory(filepath.Join(s.dir.Path(), "pg_wal"), s.dir.Owner()), s.dir.Beside(pgdata.DivergedEnding)
	names, err := wal.Names()
	if err != nil {
		return err
	}
	fork, size := from.history.Ends[at.Timeline], postgres.LSN(from.segment)
	var files []string
	for _, name := range names {
		if start, ok := pgwal.SegmentStart(name, from.segment); ok && start+size > fork && start <= at.LSN {
			files = append(files, filepath.Join(wal.Path(), name))
		}
	}
	if err = kept.Renew(); err == nil {
		err = s.copyInto(ctx, kept, files...)
	}
	if err != nil {
		s.log("failed to keep the WAL that the rewind drops: %v", err)
		return os.RemoveAll(kept.Path())
	}
	return nil
}
