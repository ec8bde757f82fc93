package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file frees the disk of a member that does not lead. PostgreSQL archives and removes WAL only
// with a primary, and a promotion needs room. So one member archives the backlog while there is no
// primary, and each member deletes its oldest WAL. Neither needs a server or any room.

// relief is the state of archiving without a primary.
type relief struct {
	short   time.Time // when the disk was last short
	next    time.Time // when it may go on
	lacking time.Time // since when it has lacked a segment of the backlog
	fault   string    // why the archive has not got the next file, or ""
	logged  string    // the last failure of another kind
}

// relieve does nothing unless the disk of the WAL is short, or has been so lately.
func (a *archivist) relieve(ctx context.Context, now *situation) {
	var wal pgdata.Disk
	if now.HoldsEpoch() && !now.Primary && a.s.parameters.Load() != nil && !a.s.instance.InMaintenance() {
		if disks := a.s.dir.Disks(); len(disks) > 0 {
			wal = disks[len(disks)-1]
		}
	}
	if wal.Short() {
		a.relief.short = time.Now()
	}
	if !wal.HasWAL || !wal.Short() && time.Since(a.relief.short) > pgdata.AftercareTime {
		a.relief = relief{}
		return
	}
	if !wal.Short() && wal.Room >= wal.Comfortable() {
		a.relief.fault = ""
		return
	}
	if err := a.freeWAL(ctx, now, wal); err != nil && err.Error() != a.relief.logged && ctx.Err() == nil {
		a.relief.logged = err.Error()
		a.s.log("failed to free the disk of %s: %v", wal.Path, err)
	}
}

func (a *archivist) freeWAL(ctx context.Context, now *situation, wal pgdata.Disk) error {
	if err := a.refresh(now); err != nil {
		return err
	}
	w, err := pgwal.List(a.s.dir)
	if err != nil {
		return err
	}
	a.mergeLedgers(now)
	a.fillHole(ctx, now, w)
	goal := wal.Ample() + 2*wal.Unit
	if !wal.Short() {
		goal = wal.Comfortable()
	}
	switch {
	case !a.active || !wal.Full() || !archivesWithoutPrimary(now):
		a.relief.fault, a.relief.lacking = "", time.Time{}
	case time.Now().After(a.relief.next):
		err = a.archiveBacklog(ctx, now, w, int(goal/w.Size)+1)
		_ = a.shareLedger(ctx, now) // the disk may have no room for its file
		// The pause also lets a member be promoted, whose archiver must not meet this one.
		a.relief.next = time.Now().Add(archiveRetryPause)
	}
	if wal.Room >= goal {
		return err
	}
	return errors.Join(err, a.deleteOldWAL(now, w, goal-wal.Room))
}

// archivesWithoutPrimary reports whether no node has the role, and this member is the first of the
// record that lacks room. The WAL of each of them is a prefix of the last primary's.
func archivesWithoutPrimary(now *situation) bool {
	if slices.ContainsFunc(now.View.Peers, func(p types.PeerView) bool { return p.Role }) {
		return false
	}
	for _, m := range slices.Concat([]rule.Member{now.Record.Primary}, now.Record.Standbys) {
		if m == now.Self.Member {
			return true
		}
		if slices.ContainsFunc(now.View.Peers, func(p types.PeerView) bool { return p.Node == m.Node && task.ReportsFullDisk(p, now.config.Clone) }) {
			return false
		}
	}
	return false
}

// archiveBacklog archives up to count segments, and moves the ledger past them. It stops when a role
// starts.
func (a *archivist) archiveBacklog(ctx context.Context, now *situation, w *pgwal.Listing, count int) error {
	l := &a.ledger
	a.relief.fault = ""
	pending := slices.Collect(w.Between(l.Archived, pgwal.BoundAfter(w.Newest())))
	// Only one member may raise the serial.
	if now.Record.Primary == now.Self.Member && a.limitBacklog(now, pending, w.Size) {
		l.Serial++
		return nil
	}
	if a.bypassesScript() {
		return nil
	}
	if err := a.prepareScript(now, w); err != nil {
		return err
	}
	ctx, stop := task.While(ctx, func() bool { return a.mayGoOn(now) }) // an archive that hangs must not delay another cure
	defer stop()
	var passed gap
	for _, name := range pending {
		if count == 0 || !a.mayGoOn(now) {
			return nil
		}
		if !pgwal.InSorted(w.Files, name) || !a.archiveWithHistory(ctx, now, w, name) {
			if !a.passOver(now, w, name, &passed) {
				return nil
			}
			continue
		}
		if err := a.settleGap(ctx, now, w, passed); err != nil {
			return err
		}
		l.Archived, a.relief.fault = pgwal.BoundAfter(name), ""
		if passed.lacked != nil { // the others can fill the hole in the pause, before a primary has them rewound
			return nil
		}
		passed = gap{}
		count--
	}
	return nil
}

// mayGoOn reports whether archiving without a primary is still this member's task, with the same
// configuration. Any goroutine may call it.
func (a *archivist) mayGoOn(began *situation) bool {
	now := a.s.situation()
	return now.HoldsEpoch() && now.Self == began.Self && now.config == began.config && archivesWithoutPrimary(now) && !a.s.instance.Suspended()
}

// archiveWithHistory archives a segment after the history files that it needs. It reports whether
// the archive has taken all.
func (a *archivist) archiveWithHistory(ctx context.Context, now *situation, w *pgwal.Listing, segment string) bool {
	l := &a.ledger
	known := max(l.Timeline, pgwal.TimelineOfFile(l.Archived))
	files := slices.DeleteFunc(slices.Clone(w.Files), func(name string) bool {
		return !pgwal.HistoryFileName.MatchString(name) || pgwal.TimelineOfFile(name) <= known || pgwal.TimelineOfFile(name) > pgwal.TimelineOfFile(segment)
	})
	for _, name := range append(files, segment) {
		if a.s.archiveFile(ctx, w.Dir, name) != nil {
			said, _ := a.work.Read("kept") // the script may not have started
			cause := cmp.Or(backrest.Cause(said, now.config.Repository), "the archive has not taken it")
			a.relief.fault = cmp.Or(a.relief.fault, fmt.Sprintf("archiving fails at %s: %s", name, cause))
			return false
		}
		if name != segment {
			l.Timeline = pgwal.TimelineOfFile(name)
		}
	}
	return true
}

// deleteOldWAL deletes the oldest segments that can be spared, until it has freed some bytes. It
// disregards wal_keep_size and the slots of clusd, which only save a copy.
func (a *archivist) deleteOldWAL(now *situation, w *pgwal.Listing, bytes uint64) error {
	needed, err := a.firstNeeded(now, w)
	if err != nil {
		return err
	}
	var freed uint64
	for _, name := range w.Files {
		if freed >= bytes || !pgdata.SegmentName.MatchString(name) || w.Index(name) >= needed {
			continue
		}
		if err = errors.Join(w.Dir.Remove(name), w.Statuses().Remove(name+".ready"), w.Statuses().Remove(name+".done")); err != nil {
			return err
		}
		freed += w.Size
	}
	if freed > 0 {
		a.s.log("the disk of its WAL is full, so %d MiB of old WAL are deleted", freed>>20)
		a.s.instance.Wake()
	}
	return nil
}

// firstNeeded returns the number of the oldest segment that must stay, for a server or for the
// archive.
func (a *archivist) firstNeeded(now *situation, w *pgwal.Listing) (uint64, error) {
	used, err := a.firstUsed(now, w)
	switch {
	case err != nil:
		return 0, err
	case standbysArchive(a.own.parameters):
		return min(used, w.Index(w.Archived())), nil
	case a.active:
		return min(used, w.First(a.ledger.Archived)), nil
	}
	return used, nil
}

// firstUsed returns the number of the oldest segment that a server may read. The member needs all
// from the start of its last checkpoint, for its recovery and its position. The slots of users and
// the synchronous standbys may need more.
func (a *archivist) firstUsed(now *situation, w *pgwal.Listing) (uint64, error) {
	d := a.s.dir
	if d.Has("backup_label") { // the recovery begins before the checkpoint of the control file
		return 0, nil
	}
	control, err := pgwal.ReadControlFile(d.Owner(), now.Programs, d.Path())
	if err != nil {
		return 0, err
	}
	slots, err := pgwal.UserSlots(d)
	if err != nil {
		return 0, err
	}
	positions := append(slices.Collect(maps.Values(slots)), postgres.ParseLSN(control["Latest checkpoint's REDO location"]))
	for _, p := range now.View.Peers {
		at := task.ReportOf(p, now.config.Clone).Position
		if at != nil && slices.Contains(now.Record.Standbys, rule.Member{Node: p.Node, ID: at.Member}) {
			positions = append(positions, at.LSN)
		}
	}
	return uint64(slices.Min(positions)) / w.Size, nil
}
