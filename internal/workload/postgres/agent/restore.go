package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/backup"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// This file makes a database from backups. It only reads the repository.

// restorePause is the least time before a restore is repeated that has failed after it began to copy.
const restorePause = time.Minute

// restoreState is what an instance remembers for restores.
type restoreState struct {
	failure failedRestore // belongs to the loop
	tests   restoreTests
}

type failedRestore struct {
	config backup.Policy
	err    error
	until  time.Time
}

func (c *config) restores() bool { return c.backup.Source.Location != "" }

// restoreFirst restores the first member of a new clone, as its properties say.
func (s *supervisor) restoreFirst(ctx context.Context, staged pgdata.Directory) error {
	last, c := &s.restores.failure, s.config.backup.Policy
	if last.config == c && time.Now().Before(last.until) {
		return last.err
	}
	wanted := func() error {
		if latest := s.latest.Load().backup; latest.Source != c.Source || latest.Target != c.Target {
			return errors.New("its properties have changed")
		}
		return nil
	}
	began := time.Now()
	result, err := s.restore(ctx, staged, restoreOrder{source: c.Source, target: c.Target, wanted: wanted})
	*last = failedRestore{config: c, err: err}
	if err != nil && result.backup.Label != "" {
		last.until = time.Now().Add(max(restorePause, 2*time.Since(began)))
	}
	return err
}

// restoreOrder says what to restore.
type restoreOrder struct {
	source postgres.Repository
	target postgres.RestoreTarget
	state  string // the ID of the state whose backups it takes, or "" for the one that has the target
	// inPlace keeps the result the same database, with its origin and its archiving.
	inPlace bool
	// wanted is called at least once a second. An error ends the restore.
	wanted func() error
}

// restored describes the result of a restore.
type restored struct {
	backup     postgres.Backup // also set after a failure, if the restore has begun to copy
	lastCommit time.Time       // zero if it is unknown
	epochs     []string        // all that have a stanza in the repository
	failures   backupFailures  // of the backups that were tried first
}

// restore fills an empty directory with a primary that has shut down cleanly and has postgres.Role.
// It selects the programs for it. It runs in the loop while no server runs.
func (s *supervisor) restore(ctx context.Context, staged pgdata.Directory, o restoreOrder) (restored, error) {
	var shown time.Time
	r := &restoration{
		restoreOrder: o, s: s, config: s.config, dir: staged, await: s.await,
		tablespaces: s.dir.Beside("~tablespaces-" + pgdata.NewID()),
		tool:        backrest.Tool{Work: pgdata.NewDirectory(s.run.Path("restore"), staged.Owner()), Repository: o.source},
		show: func(progress string) {
			if now := s.voice.last; time.Since(shown) > time.Second && !s.suspended.Load() {
				now.report.Detail = "restoring: " + progress
				shown = time.Now()
				_ = s.publish(ctx, now) // the next call repeats it
			}
		},
	}
	err := r.run(ctx)
	if err == nil {
		err = r.detach()
	}
	if err != nil {
		if kept := errors.Join(staged.Discard(), os.RemoveAll(r.tablespaces.Path())); kept != nil {
			s.log("failed to remove an incomplete restore: %v", kept)
		}
		return r.restored, fmt.Errorf("the restore has failed: %w", err)
	}
	_ = os.Remove(r.tablespaces.Path()) // it stays if it has any
	s.programs = r.programs
	return r.restored, nil
}

// restoration is one restore, which may try several backups.
type restoration struct {
	restoreOrder
	restored
	s           *supervisor // it uses nothing that belongs to the loop
	config      *config
	dir         pgdata.Directory
	tablespaces pgdata.Directory // their own paths are the original's
	tool        backrest.Tool
	// scratch says that the original runs on this node. Nothing may be written outside the two
	// directories.
	scratch bool
	await   func(ctx context.Context, p *pgdata.Process, meanwhile func() error) error
	show    func(progress string)

	programs  pgdata.Programs
	lastWAL   string            // in the archive
	earliest  time.Time         // when the newest backup for the target has ended
	lastWhole *postgres.LSN     // the commit after which the replay must stop, or nil; see restore_tail.go
	successor string            // a clause about the next epoch, or "" if the stanza is the newest
	control   pgwal.ControlFile // has the latest settings of the original that are known
}

// finalError is a failure that no other backup cures.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// backupFailure says why a backup was of no use.
type backupFailure struct{ label, cause string }

type backupFailures []backupFailure

// clauses names each backup. Neighbours with the same cause share a clause. The last failure comes
// first, because it has ended the restore, and a report has little room.
func (list backupFailures) clauses() (clauses []string) {
	var labels []string
	for i, f := range slices.Backward(list) {
		labels = append(labels, f.label)
		if i == 0 || list[i-1].cause != f.cause {
			clause := "backup " + labels[0] + ": " + f.cause
			if len(labels) > 1 {
				clause += " (also " + strings.Join(labels[1:], ", ") + ")"
			}
			clauses = append(clauses, clause)
			labels = nil
		}
	}
	return clauses
}

// run restores the first backup from which the target can be reached, and opens the result once.
func (r *restoration) run(ctx context.Context) error {
	defer os.RemoveAll(r.tool.Work.Path()) //nolint:errcheck // it ends with the instance at the latest
	candidates, err := r.choose(ctx)
	if err != nil {
		return err
	}
	for len(candidates) > 0 {
		r.backup, candidates = candidates[0], candidates[1:]
		r.control, r.lastWhole = nil, nil
		err = r.attempt(ctx)
		for errors.Is(err, errLimitsRaised) || errors.Is(err, errPartReplayed) {
			err = r.attempt(ctx)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		r.s.log("the backup %s cannot be restored: %v", r.backup.Label, err)
		r.failures = append(r.failures, backupFailure{r.backup.Label, err.Error()})
		if errors.As(err, new(finalError)) {
			break
		}
		if hole, ok := errors.AsType[holeError](err); ok {
			candidates = slices.DeleteFunc(candidates, func(b postgres.Backup) bool { return b.FirstWAL <= hole.after })
		}
	}
	return errors.New(strings.Join(r.failures.clauses(), "; "))
}

// choose returns the backups to try, and finds the programs for them.
func (r *restoration) choose(ctx context.Context) ([]postgres.Backup, error) {
	ctx, cancel := context.WithTimeout(ctx, backrest.VisitTime)
	defer cancel()
	if err := r.tool.Prepare(ctx, 0); err != nil {
		return nil, err
	}
	c, err := r.tool.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	for _, stanza := range slices.Sorted(maps.Keys(c.LastWAL)) {
		r.epochs = append(r.epochs, postgres.EpochOf(stanza))
	}
	writer, err := r.tool.ReadOwner(ctx)
	if err != nil {
		return nil, err
	}
	newest := ""
	if writer.Epoch != "" {
		newest = postgres.StanzaOf(writer.Epoch)
	}
	backups := c.Backups
	if r.state != "" {
		if backups, err = postgres.BackupsOf(backups, r.state); err != nil {
			return nil, err
		}
		newest = backups[0].Stanza
	}
	plan, err := postgres.PlanRestore(backups, newest, r.target, time.Now())
	if err != nil {
		return nil, err
	}
	first := plan.Backups[0]
	r.programs, err = pgdata.FindPrograms(r.dir.Owner(), r.config.bin, first.Major)
	if err != nil {
		return nil, err
	}
	r.lastWAL = c.LastWAL[first.Stanza]
	r.earliest, r.successor = plan.Earliest, plan.Successor
	r.tool.Stanza, r.tool.Options = first.Stanza, []string{"pg1-path=" + r.dir.Path()}
	return plan.Backups, r.tool.Prepare(ctx, first.Major)
}

// attempt restores r.backup.
func (r *restoration) attempt(ctx context.Context) error {
	r.s.log("restoring the backup %s from %s", r.backup.Label, r.source.Location)
	r.lastCommit = time.Time{}
	if err := r.wanted(); err != nil {
		return finalError{err}
	}
	if err := removeScratch(ctx, r.dir); err != nil {
		return finalError{err}
	}
	if err := errors.Join(r.dir.Renew(), r.tablespaces.Renew()); err != nil {
		return finalError{err}
	}
	if err := r.copyFiles(ctx); err != nil {
		return err
	}
	if r.control == nil {
		control, err := pgwal.ReadControlFile(r.dir.Owner(), r.programs, r.dir.Path())
		if err != nil {
			return err
		}
		r.control = control
	}
	libraries := r.libraries()
	// A server always reads this file, and the original's settings may not suit this node.
	altered, err := r.dir.Read(pgconf.AlteredFile)
	if pgdata.IgnoreMissing(err) != nil {
		return err
	}
	if err = r.dir.Write(pgconf.AlteredFile, ""); err != nil {
		return err
	}
	if err = r.replay(ctx, libraries); err != nil {
		return err
	}
	if err = r.open(ctx); err != nil {
		return finalError{fmt.Errorf("the result does not open: %w", err)}
	}
	return r.dir.Write(pgconf.AlteredFile, altered)
}

func (r *restoration) copyFiles(ctx context.Context) error {
	need := r.backup.Bytes + max(pgdata.PromotionRoom, r.reserve())
	if room, err := r.dir.Room(); err == nil && room < need {
		return finalError{fmt.Errorf("it needs %d MiB in %s, but %d MiB are free", need>>20, r.dir.Path(), room>>20)}
	}
	p, said, err := r.tool.Launch(r.s.env.Scope(), "restore", "--set="+r.backup.Label, "--tablespace-map-all="+r.tablespaces.Path(),
		"--log-level-stderr=detail")
	if err != nil {
		return finalError{err}
	}
	err = r.watch(ctx, p, func() string {
		share, _ := said.Read()
		return fmt.Sprintf("%s%% of %d MiB", cmp.Or(share, "0"), r.backup.Bytes>>20)
	})
	if errors.As(err, new(finalError)) {
		return err
	}
	return said.Explain(err, r.source)
}

// watch waits for a program, and reports its progress. It ends the program if the restore is not
// wanted.
func (r *restoration) watch(ctx context.Context, p *pgdata.Process, progress func() string) error {
	return r.await(ctx, p, func() error {
		if err := r.wanted(); err != nil {
			return finalError{err}
		}
		r.show(progress())
		return nil
	})
}
