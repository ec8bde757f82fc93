package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/api/walltime"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
)

// This file takes the backups. The primary reads from the repository which one is due, so the
// schedule survives a failover.

const (
	// visitPause is the time between two looks at a repository.
	visitPause = time.Minute
	// After a failure the pause is firstBackupPause. It doubles for each backup that has begun and
	// failed, because those load the server.
	firstBackupPause = 5 * time.Second
	maxBackupPause   = 30 * time.Minute
	// firstRepairPause follows a backup that has replaced a damaged one. It grows fourfold for each
	// replacement that is damaged too.
	firstRepairPause = time.Minute
)

// sighting is what a primary has found in a repository that it has set up.
type sighting struct {
	run, place string
	last       backupAge
}

// backupOrder is an administrator's request for a backup.
type backupOrder struct {
	full   bool
	done   chan struct{}
	backup postgres.Backup // set before done is closed, like err
	err    error
}

// duty is all that decides what the scheduler does. It starts afresh when that changes.
type duty struct {
	run      string // "" if there is nothing to do
	primary  bool
	config   Policy
	setUp    bool
	unbroken string
	discards rule.Discard // the last one, after which backups may expire
}

func (s *Service) duty() (*situation, duty) {
	now, l := s.situation(), s.ledger.Load()
	if !now.RunsMember() || l == nil || now.config.Repository.Location == "" {
		return now, duty{}
	}
	c, discard := now.config.Policy, *cmp.Or(now.Record.Discarded, &rule.Discard{})
	return now, duty{now.Report.Run, now.Primary && l.Term == now.Record.Term, c, l.Place == c.Repository.Place(), l.Unbroken, discard}
}

// scheduler is the state of the task that takes backups.
type scheduler struct {
	s        *Service
	duty     duty
	next     time.Time
	failures int
	upkeep   upkeep
	waits    bool // for the silence of another cluster; an order waits too

	// These fields outlast a change of the duty.
	unsaved map[note]string // the notes that the repository has not taken yet
	cause   string          // of the last failure of a backup
}

var errNotPrimary = errors.New("this instance is not the primary of a database with a repository")

// Run archives WAL and takes backups until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.runArchivist(ctx) })
	wg.Go(func() { s.runAside(ctx) })
	wg.Go(func() { s.runPresence(ctx) })
	changes := s.changes.Subscribe()
	for k := (scheduler{s: s, unsaved: map[note]string{}}); ctx.Err() == nil; changes.Wait(ctx, k.nextPause()) {
		now, d := s.duty()
		if d != k.duty {
			k.begin(d)
		}
		switch order := s.order.Load(); {
		case s.instance.Suspended():
		case order != nil && (!now.Primary || s.instance.Settings().Repository.Location == ""):
			k.answer(order, postgres.Backup{}, errNotPrimary)
		case d.run == "":
			s.seen.Store(nil)
		case order != nil && d.primary && !k.waits, !time.Now().Before(k.next):
			k.step(ctx, now, order)
		}
	}
}

// begin takes up another duty.
func (k *scheduler) begin(d duty) {
	if !d.primary || d.config.Repository.Place() != k.duty.config.Repository.Place() {
		k.cause = ""
		k.s.findings.Set(postgres.BackupFailing, "", "")
	}
	*k = scheduler{s: k.s, duty: d, unsaved: k.unsaved, cause: k.cause}
}

// nextPause returns the time until the next step, unless the duty changes or an order arrives.
func (k *scheduler) nextPause() time.Duration {
	switch {
	case k.s.order.Load() != nil:
		return task.SlowTick
	case k.duty.run == "":
		return task.UntilChange
	}
	return max(time.Until(k.next), task.SlowTick)
}

func (k *scheduler) answer(order *backupOrder, b postgres.Backup, err error) {
	order.backup, order.err = b, err
	k.s.order.Store(nil)
	close(order.done)
}

// step visits the repository, and reports the result. It gives up when the server or the repository
// changes.
func (k *scheduler) step(ctx context.Context, now *situation, order *backupOrder) {
	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() {
		for ; ctx.Err() == nil; task.Pause(ctx, task.SlowTick) {
			if _, d := k.s.duty(); d.run != k.duty.run || d.primary != k.duty.primary || d.config.Repository != k.duty.config.Repository {
				cancel(errors.New("the primary or the repository has changed"))
			}
		}
	})
	k.next = time.Now().Add(visitPause)
	b := k.s.toolOf(now, pgdata.NewDirectory(k.s.run.Path("backup"), k.s.dir.Owner()))
	c, err := k.visit(ctx, now, b)
	leads := err == nil && k.duty.primary && k.duty.setUp
	if leads {
		c, err = k.backUpIfDue(ctx, now, b, c, order)
	}
	if leads && err == nil {
		k.upkeep.propertiesFault = ""
		if failed := keepProperties(ctx, now, b, c); failed != nil {
			k.upkeep.propertiesFault = failed.Error()
		}
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	k.report(ctx, c, b.Stanza, err)
	k.waits = errors.Is(err, errOriginalMayRun)
	ended := !k.waits && (err != nil || k.duty.setUp)
	if order != nil && k.duty.primary && ended {
		last := c.Last(b.Stanza, "")
		task.Pause(ctx, min(time.Until(last.Ended), time.Second)) // so that any later time can be restored
		k.answer(order, last, err)
	}
	if err != nil {
		k.next = time.Now().Add(min(firstBackupPause<<min(k.failures, 10), maxBackupPause))
		return
	}
	if leads {
		c = k.maintain(ctx, now, b, c, nil)
		k.report(ctx, c, b.Stanza, nil)
		if c.Last(b.Stanza, "").Fault() != "" && k.due(c, b.Stanza, nil) != "" {
			k.next = time.Now()
		}
	}
}

// report sets the finding. err is the failure of the current step.
func (k *scheduler) report(ctx context.Context, c backrest.Catalog, stanza string, err error) {
	var detail, advice string
	last, damaged := c.Last(stanza, ""), c.Unrepaired(stanza, k.verifies())
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && damaged.Label != "":
		detail = fmt.Sprintf("the backup %s is damaged, and %v", damaged.Label, err)
	case err != nil:
		detail = err.Error()
	case damaged.Label != "":
		detail = fmt.Sprintf("the backup %s is damaged: %s", damaged.Label, damaged.Fault())
		advice = "check the storage of the repository, while clusd takes a full backup"
	case c.FailedKind(stanza) != "" || last.Label == "" && k.cause != "":
		detail = cmp.Or(k.cause, "its last backup has failed")
	case last.Damaged:
		detail = "the backup " + last.Label + " has pages with wrong checksums"
		advice = "switch over to a sound standby, and take a full backup"
	default:
		detail = cmp.Or(k.upkeep.archiveFault, k.upkeep.fault, k.upkeep.propertiesFault)
	}
	if backrest.NoRoom.MatchString(detail) {
		advice = "make room in the repository, or lower " + postgres.PropBackupKeep
		if slices.ContainsFunc(c.Backups, func(b postgres.Backup) bool { return b.Stanza != stanza }) {
			advice += "; the backups of earlier states stay until clusctl postgres discard"
		}
	}
	k.s.findings.Set(postgres.BackupFailing, detail, advice)
}

// visit sets the repository up and lists it. A standby only checks that it could take over.
func (k *scheduler) visit(ctx context.Context, now *situation, b backrest.Tool) (c backrest.Catalog, err error) {
	ctx, cancel := context.WithTimeout(ctx, backrest.VisitTime)
	defer cancel()
	self, err := k.s.identity(now)
	switch err = cmp.Or(err, b.Prepare(ctx, now.Record.Major)); {
	case err != nil:
	case k.duty.primary:
		c, err = k.setUp(ctx, now, b, self)
	case k.duty.setUp:
		_, err = b.Admit(ctx, self, true)
	}
	if err != nil {
		return c, fmt.Errorf("it cannot use its repository: %w", err)
	}
	if k.duty.primary {
		c = k.withUnsaved(c)
		seen := &sighting{run: k.duty.run, place: b.Repository.Place()}
		if last := c.Last(b.Stanza, ""); last.Label != "" {
			seen.last = backupAge{last.Began.Unix(), last.Ended.Unix(), last.FirstWAL}
			k.next = time.Now().Add(min(time.Until(k.duty.config.Schedule.Next(last.Began)), visitPause))
		}
		k.s.seen.Store(seen)
	}
	return c, nil
}

// setUp writes nothing to a repository that the original of a restored database may still use.
func (k *scheduler) setUp(ctx context.Context, now *situation, b backrest.Tool, self backrest.Identity) (backrest.Catalog, error) {
	if !k.duty.setUp {
		if _, err := b.Admit(ctx, self, false); err != nil {
			return backrest.Catalog{}, err
		}
		if err := checkOriginalIsGone(ctx, b, now.Record); err != nil {
			return backrest.Catalog{}, err
		}
	}
	return b.SetUp(ctx, self, k.duty.setUp)
}

// backUpIfDue takes the backup that an order, the schedule or a fault asks for.
func (k *scheduler) backUpIfDue(ctx context.Context, now *situation, b backrest.Tool, c backrest.Catalog, order *backupOrder) (backrest.Catalog, error) {
	c = k.checkArchive(ctx, b, c)
	if c.FailedKind(b.Stanza) != "" { // the backup may need the room
		c = k.maintain(ctx, now, b, c, order)
	}
	kind := k.due(c, b.Stanza, order)
	if kind == "" {
		return c, nil
	}
	k.report(ctx, c, b.Stanza, nil)
	return k.backUp(ctx, now, b, c, kind)
}

// due returns the kind of the backup to take now, or "".
func (k *scheduler) due(c backrest.Catalog, stanza string, order *backupOrder) string {
	last, full, now := c.Last(stanza, ""), c.Last(stanza, "full"), time.Now()
	w, unread := pgwal.List(k.s.dir)
	wanted := order != nil || c.FailedKind(stanza) != "" || last.FirstWAL < k.duty.unbroken ||
		!now.Before(k.duty.config.Schedule.Next(last.Began)) || walltime.Postdated(last.Began, now)
	switch {
	case last.Label == "" || order != nil && order.full || c.FailedKind(stanza) == "full":
		return "full"
	case unread == nil && w.History.Excludes(c.Ends[last.Label]): // it ended with WAL that a failover has dropped
		return "full"
	case last.Fault() != "" && (wanted || now.Sub(full.Began) >= repairPause(c.Repairs(full))):
		return "full"
	case !wanted:
		return ""
	}
	// A backup begins a moment after it is due. That must not put the next full one off by a day.
	if now.Add(min(k.duty.config.Schedule.Every/2, time.Minute)).Before(k.duty.config.Full.Next(full.Began)) {
		return "incr"
	}
	return "full"
}

// repairPause returns the least time between a full backup and its replacement. repairs counts the
// replacements that have led to that backup.
func repairPause(repairs uint64) time.Duration {
	if repairs == 0 {
		return 0
	}
	return firstRepairPause << (2 * min(repairs-1, 10))
}

// backUp takes a backup. It expires none, because the new one is not verified yet.
func (k *scheduler) backUp(ctx context.Context, now *situation, b backrest.Tool, c backrest.Catalog, kind string) (backrest.Catalog, error) {
	args := []string{"backup", "--type=" + kind, "--start-fast", "--repo1-bundle", "--exclude=" + pgdata.MarkerFile, "--no-expire-auto"}
	args = append(args, backrest.Annotation(backrest.NoteExpires, "yes"))
	last := c.Last(b.Stanza, "")
	if last.Fault() != "" {
		k.s.log("replacing the backup %s: %s", last.Label, last.Fault())
		args = append(args, backrest.Annotation(backrest.NoteRepairs, strconv.FormatUint(c.Repairs(c.Last(b.Stanza, "full"))+1, 10)))
	}
	began := time.Now()
	p, said, err := b.Launch(k.s.instance.Scope(), args...)
	if err == nil {
		err = said.Explain(p.Wait(ctx), b.Repository)
		p.Signal(syscall.SIGKILL)
	}
	if err == nil {
		k.failures, k.cause = 0, ""
		k.s.log("a backup of the kind %s is complete", kind)
		return k.visit(ctx, now, b)
	}
	k.s.log("a backup has failed: %v", err)
	err = fmt.Errorf("its backup has failed: %w", err)
	if ctx.Err() != nil {
		return c, err
	}
	k.failures++
	k.cause = err.Error()
	k.releaseRoom(ctx, b, began)
	if last.Label != "" {
		k.note(c, last.Label, backrest.NoteFailed, kind)
	}
	return k.saveNotes(ctx, b, c), err
}
