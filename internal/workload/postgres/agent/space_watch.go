package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
)

// This file keeps the reserves, and has a running server free WAL while its disk is short.

const (
	// spareSlotTime is how long a primary that lacks room keeps WAL for a running instance that
	// does not stream.
	spareSlotTime = 10 * time.Second
	// yieldTime is how long a read-only primary keeps the role beside a standby with room.
	yieldTime = 10 * time.Second
	// maxSpacePause is the longest pause after a failure.
	maxSpacePause = time.Minute
)

// spaceWatch is the state of the task that looks after the disks.
type spaceWatch struct {
	s         *supervisor
	noReserve map[string]bool // by path, those that the file system cannot allocate

	swept     string    // the run of the server whose useless slots have been dropped
	retention []string  // what decided which WAL the last checkpoint could remove
	released  time.Time // when the reserve of the WAL was last seen released
	hoarding  time.Time // since when an unused slot of clusd has kept too much WAL
	outdone   time.Time // since when a standby has had the room that this primary lacks
	yielded   bool      // the primary has given the role up since its reserve was released

	failure  string // the last that was logged
	failures int
}

func (s *supervisor) watchSpace(ctx context.Context) {
	w := &spaceWatch{s: s, noReserve: map[string]bool{}}
	changes := s.changes.Subscribe()
	var limit time.Duration
	for ; ctx.Err() == nil; changes.Wait(ctx, limit) {
		limit = task.FileInterval
		now := s.situation.Load()
		if !now.HoldsEpoch() {
			s.reportSpace(nil)
			continue
		}
		if s.suspended.Load() {
			continue
		}
		err := w.step(ctx, now)
		if task.HasFinding(s.findings.List(), postgres.DiskFull) {
			limit = task.SlowTick
		}
		w.noteFailure(ctx, err)
		if w.failures > 0 {
			limit = min(task.SlowTick<<min(w.failures, 7), maxSpacePause)
		}
	}
}

func (w *spaceWatch) noteFailure(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil {
		w.failure, w.failures = "", 0
		return
	}
	if err.Error() != w.failure {
		w.s.log("failed to look after the free space: %v", err)
	}
	w.failure = err.Error()
	w.failures++
}

func (w *spaceWatch) step(ctx context.Context, now *situation) error {
	s := w.s
	err := w.keepReserves()
	disks := s.dir.Disks()
	s.reportSpace(disks)
	if s.env.InMaintenance() || len(disks) == 0 {
		return err
	}
	if slices.ContainsFunc(disks, func(d pgdata.Disk) bool { return d.Room < d.Ample() }) {
		err = errors.Join(err, s.dir.Beside(pgdata.OldEnding).Discard())
	}
	w.yield(now, slices.ContainsFunc(disks, isReleased))
	switch {
	case !now.answered || now.server.end() != nil:
	case now.RunsPrimary():
		err = errors.Join(err, w.freeWAL(ctx, now, disks[len(disks)-1]))
	case slices.ContainsFunc(disks, pgdata.Disk.Short):
		c := s.localSession()
		defer c.Close()
		_, _ = c.Run(ctx, "checkpoint") // a standby with a full disk may stop at any time
	}
	return err
}

// keepReserves allocates the reserves for which there is room. A file system that cannot allocate
// without writing gets none.
func (w *spaceWatch) keepReserves() (err error) {
	for _, d := range w.s.dir.Disks() {
		if w.noReserve[d.Reserve] || !d.LacksReserve() {
			continue
		}
		if failed := d.Allocate(); !errors.Is(failed, errors.ErrUnsupported) {
			err = errors.Join(err, failed)
		} else {
			w.noReserve[d.Reserve] = true
		}
		if d.Released {
			w.s.log("the disk of %s has room again", d.Path)
			w.s.wake()
		}
	}
	return err
}

// yield ends a read-only primary if a standby could accept writes. It does so only once, because the
// standby may be barred from the role.
func (w *spaceWatch) yield(now *situation, released bool) {
	w.yielded = w.yielded && released
	heir := standbyWithRoom(now.Record, now.View, now.config.clone)
	switch {
	case !released || w.yielded || heir == "" || !now.RunsPrimary():
		w.outdone = time.Time{}
	case w.outdone.IsZero():
		w.outdone = time.Now()
	case time.Since(w.outdone) > yieldTime:
		w.yielded = true
		now.server.condemned.CompareAndSwap(nil, new(fmt.Errorf("its disk is full, and %s has room", heir)))
		w.s.wake()
	}
}

// dropUselessSlots drops the slots of clusd whose WAL was deleted before the promotion. They would
// keep all later WAL, although their nodes need a copy.
const dropUselessSlots = `select pg_drop_replication_slot(slot_name) from pg_replication_slots
	where ` + isOwnSlot + ` and not active and substr(pg_walfile_name(restart_lsn + 1), 9) collate "C" <
		(select min(substr(name, 9) collate "C") from pg_ls_waldir() where name ~ '^[0-9A-F]{24}$')`

// retentionQuery yields all that decides which segments a checkpoint removes.
const retentionQuery = `select concat_ws(' ', pg_walfile_name(pg_current_wal_lsn()), current_setting('wal_keep_size'),
	current_setting('wal_recycle'), (select pg_walfile_name(min(restart_lsn)) from pg_replication_slots),
	(select min(name) from pg_ls_archive_statusdir() where name ~ '^[0-9A-F]{24}[.]ready$'))`

// freeWAL has a primary remove the WAL that it can spare. A standby can remove only the WAL before a
// checkpoint of the primary, so a standby that runs out of room gets one too.
func (w *spaceWatch) freeWAL(ctx context.Context, now *situation, wal pgdata.Disk) error {
	c := w.s.localSession()
	defer c.Close()
	if w.swept != now.Report.Run {
		if _, err := c.Rows(ctx, dropUselessSlots); err != nil {
			return err
		}
		w.swept = now.Report.Run
	}
	var retention []string
	for _, p := range now.View.Peers {
		if task.ReportsFullDisk(p, now.config.clone) {
			retention = append(retention, p.Node)
		}
	}
	room := w.s.roomForWAL(wal)
	var dropped bool
	var err error
	if !wal.Released && room >= wal.Ample() {
		w.hoarding = time.Time{}
	} else if dropped, err = w.dropHoardingSlots(ctx, c, now, wal); err != nil {
		return err
	}
	if wal.Released {
		w.released = time.Now()
	}
	recovers := wal.Room < wal.Comfortable() && time.Since(w.released) < pgdata.AftercareTime
	if dropped || wal.Released || recovers || room < 3*wal.Unit {
		row, failed := c.Row(ctx, 1, retentionQuery)
		if failed != nil {
			return failed
		}
		retention = append(retention, row[0])
	}
	if retention != nil && !slices.Equal(retention, w.retention) {
		if _, err = c.Run(ctx, "checkpoint"); err != nil {
			return err
		}
	}
	w.retention = retention
	return nil
}

// roomForWAL returns the bytes of WAL that the server can still write. It counts the recycled
// segments only if the disk is nearly full.
func (s *supervisor) roomForWAL(wal pgdata.Disk) uint64 {
	if wal.Room >= wal.Ample() {
		return wal.Room
	}
	w, err := pgwal.List(s.dir)
	if err != nil {
		return wal.Room
	}
	return wal.Room + uint64(len(w.Recycled()))*w.Size
}

// dropHoardingSlots gives up the archived WAL that a primary keeps only for nodes that do not
// stream. The loop creates their slots again. Such a node is copied when it returns.
func (w *spaceWatch) dropHoardingSlots(ctx context.Context, c *pgclient.Session, now *situation, wal pgdata.Disk) (dropped bool, err error) {
	listing, err := pgwal.List(w.s.dir)
	if err != nil {
		return false, err
	}
	hoarders := fmt.Sprintf("from pg_replication_slots where %s and not active and pg_lsn(%d) - restart_lsn > %d",
		isOwnSlot, listing.Index(listing.Archived())*listing.Size, wal.ReserveSize())
	row, err := c.Row(ctx, 1, "select count(*) > 0 "+hoarders)
	if err != nil {
		return false, err
	}
	var rewinds bool
	var absent []string
	for _, p := range now.View.Peers {
		state := task.ReportOf(p, now.config.clone).State
		rewinds = rewinds || p.Up && state == postgres.Rewinding
		if !p.Up || state == "" {
			absent = append(absent, slotOf(p), reserveSlot)
		}
	}
	if row[0] != "t" || rewinds {
		w.hoarding = time.Time{}
		return false, nil
	}
	if w.hoarding.IsZero() {
		w.hoarding = time.Now()
	}
	if time.Since(w.hoarding) < spareSlotTime {
		hoarders += " and slot_name = any ('{" + strings.Join(absent, ",") + "}')"
	}
	rows, err := c.Rows(ctx, "select slot_name, pg_drop_replication_slot(slot_name) "+hoarders)
	for _, slot := range rows {
		w.s.log("the disk of %s is nearly full, so the WAL for the slot %s is given up", wal.Path, slot[0])
	}
	return len(rows) > 0, err
}
