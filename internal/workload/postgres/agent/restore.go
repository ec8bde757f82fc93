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
)

// This file makes the first member of a database from a backup. It only reads the repository.

// restorePause is the least time before a restore is repeated that has failed after it began to copy.
const restorePause = time.Minute

type restoreFailure struct {
	config backupConfig
	err    error
	until  time.Time
}

func (c *config) restores() bool { return c.backup.Source.Location != "" }

// restoreFirst restores the first member of a new clone, as its properties say.
func (s *supervisor) restoreFirst(ctx context.Context, staged directory) error {
	last, c := &s.backups.restore, s.config.backup
	if last.config == c && time.Now().Before(last.until) {
		return last.err
	}
	wanted := func() error {
		if latest := s.latest.Load().backup; latest.Source != c.Source || !latest.Time.Equal(c.Time) {
			return errors.New("its properties have changed")
		}
		return nil
	}
	began := time.Now()
	result, err := s.restore(ctx, staged, restoreOrder{source: c.Source, target: c.Time, wanted: wanted})
	*last = restoreFailure{config: c, err: err}
	if err != nil && result.backup.Label != "" {
		last.until = time.Now().Add(max(restorePause, 2*time.Since(began)))
	}
	return err
}

// restoreOrder says what to restore.
type restoreOrder struct {
	source postgres.Repository
	target time.Time // zero for the end of the archive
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
}

// restore fills an empty directory with a primary that has shut down cleanly, and selects the
// programs for it. It runs in the loop while no server runs.
func (s *supervisor) restore(ctx context.Context, staged directory, o restoreOrder) (restored, error) {
	r := &restoration{s: s, dir: staged, restoreOrder: o}
	r.tool = backRest{work: directory{s.run.path("restore"), staged.owner}, repository: o.source}
	defer os.RemoveAll(r.tool.work.path) //nolint:errcheck // it ends with the instance at the latest
	if err := r.choose(ctx); err != nil {
		return restored{}, fmt.Errorf("the restore has failed: %w", err)
	}
	if err := r.run(ctx); err != nil {
		s.discardStaged()
		return r.restored, fmt.Errorf("the restore has failed: %w", err)
	}
	return r.restored, nil
}

// restoration is one attempt at a restore. It runs in the supervisor's loop.
type restoration struct {
	restoreOrder
	restored
	s       *supervisor
	dir     directory
	tool    backRest
	lastWAL string // in the archive
	shown   time.Time
}

// choose finds the backup, and the programs for it.
func (r *restoration) choose(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, visitTime)
	defer cancel()
	if err := r.tool.prepare(ctx, 0); err != nil {
		return err
	}
	c, err := r.tool.catalog(ctx)
	if err != nil {
		return err
	}
	if r.backup, err = postgres.ChooseBackup(c.backups, r.target, time.Now()); err != nil {
		return err
	}
	for _, stanza := range slices.Sorted(maps.Keys(c.lastWAL)) {
		r.epochs = append(r.epochs, strings.TrimPrefix(stanza, stanzaOf("")))
	}
	writer, err := r.tool.readTenant(ctx)
	if err != nil {
		return err
	}
	if r.target.IsZero() && writer.Epoch != "" && stanzaOf(writer.Epoch) != r.backup.Stanza {
		return errors.New("there is no backup since the last forced promotion: take one, or give a time before that promotion")
	}
	found, err := findPrograms(r.dir.owner, r.s.config.bin, r.backup.Major)
	if err != nil {
		return err
	}
	r.s.programs, r.lastWAL = found, c.lastWAL[r.backup.Stanza]
	r.tool.stanza, r.tool.options = r.backup.Stanza, []string{"pg1-path=" + r.dir.path}
	return r.tool.prepare(ctx, r.backup.Major)
}

func (r *restoration) run(ctx context.Context) (err error) {
	r.s.log("restoring the backup %s from %s", r.backup.Label, r.tool.repository.Location)
	tablespaces := r.s.dir.beside("~tablespaces-" + newID()) // their own paths are the original's
	if err = tablespaces.renew(); err != nil {
		return err
	}
	defer func() {
		if names, unread := tablespaces.names(); err != nil || unread == nil && names == nil {
			err = errors.Join(err, os.RemoveAll(tablespaces.path))
		}
	}()
	if err = r.copyFiles(ctx, tablespaces); err != nil {
		return err
	}
	control, err := readControlFile(r.dir.owner, r.s.programs, r.dir.path)
	if err != nil {
		return err
	}
	err = r.dir.edit("postgresql.auto.conf", without(func(name string) bool {
		return !r.inPlace && strings.HasPrefix(name, "archive_") || slices.Contains(postgres.ArchiveReaders, name) || postgres.Reserved(name)
	}))
	if err != nil {
		return err
	}
	if err = r.replay(ctx, control); err != nil {
		return err
	}
	return r.detach(ctx, control)
}

func (r *restoration) copyFiles(ctx context.Context, tablespaces directory) error {
	if room, err := r.dir.room(); err == nil && room < r.backup.Bytes+promotionRoom {
		return fmt.Errorf("it needs %d MiB in %s, but %d MiB are free", (r.backup.Bytes+promotionRoom)>>20, r.dir.path, room>>20)
	}
	p, said, err := r.s.launchBackRest(r.tool, "restore", "--set="+r.backup.Label, "--tablespace-map-all="+tablespaces.path,
		"--log-level-stderr=detail")
	if err != nil {
		return err
	}
	return said.explain(r.s.await(ctx, p, func() error {
		share, _ := said.read()
		return r.show(ctx, fmt.Sprintf("%s%% of %d MiB", cmp.Or(share, "0"), r.backup.Bytes>>20))
	}), r.tool.repository)
}

// show reports the progress. It fails if another restore is wanted now.
func (r *restoration) show(ctx context.Context, progress string) error {
	if err := r.wanted(); err != nil {
		return err
	}
	if now := r.s.voice.last; time.Since(r.shown) > time.Second && !r.s.suspended.Load() {
		now.report.Detail, r.shown = "restoring: "+progress, time.Now()
		_ = r.s.publish(ctx, now) // the next call repeats it
	}
	return nil
}

// detach makes the directory a database of its own. It keeps the original's limits, but neither its
// Parameters nor its archive. Its subscriptions would take changes that the original needs.
func (r *restoration) detach(ctx context.Context, original controlFile) error {
	prepared, err := r.dir.beside("/pg_twophase").names()
	if err != nil {
		return err
	}
	lines := "\n# Added by the restore of " + r.backup.Label + "\n"
	if !r.inPlace {
		lines += "archive_mode = off\narchive_command = ''\n"
	}
	if !r.inPlace && r.backup.Major >= 15 {
		lines += "archive_library = ''\n"
	}
	for _, limit := range original.primaryLimits() {
		value := number(limit.Value)
		if limit.Name == "max_prepared_transactions" { // it may have been raised after the backup
			value = max(value, uint64(len(prepared)))
		}
		lines += fmt.Sprintf("%s = %d\n", limit.Name, value)
	}
	err = errors.Join(r.dir.edit("postgresql.conf", func(text string) string { return text + lines }),
		r.dir.write(settingsFile, ""))
	if err == nil && !r.inPlace {
		err = r.dir.write(originFile, newID())
	}
	if err != nil {
		return err
	}
	return r.s.runTool(ctx, r.s.programs.path("postgres"), "update pg_catalog.pg_subscription set subenabled = false\n",
		"--single", "-D", r.dir.path, "-c", "exit_on_error=on", "-c", "synchronous_commit=local",
		"-c", "default_transaction_read_only=off", "postgres")
}
