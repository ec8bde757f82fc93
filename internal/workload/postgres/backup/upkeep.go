package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"clusd/internal/api/walltime"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
)

// This file finds damage in the stanza of the current epoch. It reads only the repository.

const (
	// The archive is listed at each visit, but the pause is at least listPausePerFile for each file.
	listPausePerFile = 200 * time.Millisecond
	listTime         = 5 * time.Minute
	// The pause after a verification or an expiry has failed doubles from the first to the longest.
	firstUpkeepPause = 10 * time.Second
	maxUpkeepPause   = 6 * time.Hour
)

// upkeep is the state of the checks and of expiry.
type upkeep struct {
	listAt, retryAt time.Time
	failures        int
	archiveFault    string // why the archive could not be listed
	fault           string // why the last verification or expiry has failed
	propertiesFault string // why the properties of the clone could not be stored
}

func (k *scheduler) verifies() bool { return k.duty.config.Verify.Every != 0 }

// maintain verifies the backups if that is due, and removes those that are too old. It gives way to
// any order but the one that is being served.
func (k *scheduler) maintain(ctx context.Context, now *situation, b backrest.Tool, c backrest.Catalog, serving *backupOrder) backrest.Catalog {
	u := &k.upkeep
	if time.Now().Before(u.retryAt) {
		return c
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		for ; ctx.Err() == nil; task.Pause(ctx, task.SlowTick) {
			if k.s.order.Load() != serving {
				cancel()
			}
		}
	})
	c, err := k.verifyAndExpire(ctx, now, b, c)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		k.s.log("%v", err)
		u.fault = err.Error()
		u.retryAt = time.Now().Add(min(firstUpkeepPause<<min(u.failures, 20), maxUpkeepPause))
		u.failures++
		k.wakeAt(u.retryAt)
	default:
		u.fault, u.failures = "", 0
		if at, scheduled := k.nextVerification(c, b.Stanza); scheduled {
			k.wakeAt(at)
		}
	}
	return c
}

// wakeAt brings the next step forward.
func (k *scheduler) wakeAt(at time.Time) {
	if at.Before(k.next) {
		k.next = at
	}
}

// verifyAndExpire removes a backup only right after it has verified those that remain.
func (k *scheduler) verifyAndExpire(ctx context.Context, now *situation, b backrest.Tool, c backrest.Catalog) (backrest.Catalog, error) {
	self, err := k.s.identity(now)
	if err != nil {
		return c, err
	}
	keep := backrest.Retention{Keep: k.duty.config.Keep, MayExpire: now.Record.MayExpire}
	if age := k.duty.config.KeepTime; age != 0 {
		keep.Since = time.Now().Add(-age)
	}
	at, scheduled := k.nextVerification(c, b.Stanza)
	if scheduled && (!time.Now().Before(at) || len(c.Expiry(self, keep)) > 0) {
		if c, err = k.verify(ctx, b, c); err != nil {
			return c, fmt.Errorf("it cannot verify its backups: %w", err)
		}
	}
	plan := c.Expiry(self, keep)
	if len(plan) == 0 {
		return c, nil
	}
	if err = b.Expire(ctx, c, plan); err != nil {
		return c, fmt.Errorf("it cannot remove its old backups: %w", err)
	}
	k.s.log("the backups that were too old are removed")
	remaining, err := k.visit(ctx, now, b)
	if err != nil {
		return c, err
	}
	return remaining, nil
}

// nextVerification returns when the stanza is to be verified, if ever. The schedule counts from the
// last verification, or else from the oldest backup.
func (k *scheduler) nextVerification(c backrest.Catalog, stanza string) (at time.Time, scheduled bool) {
	list := c.Of(stanza)
	if len(list) == 0 || !k.verifies() {
		return at, false
	}
	since, newest := list[0].Verified, list[len(list)-1]
	if since.IsZero() {
		since = list[0].Began
	}
	replaces := newest.Fault() == "" && c.Unrepaired(stanza, true).Label != ""
	if replaces || walltime.Postdated(since, time.Now()) && !list[0].Verified.IsZero() {
		return time.Now(), true
	}
	return k.duty.config.Verify.Next(since), true
}

// verify reads all backups and WAL of the stanza, and notes the result.
func (k *scheduler) verify(ctx context.Context, b backrest.Tool, c backrest.Catalog) (backrest.Catalog, error) {
	v, err := b.Verify(ctx)
	if err != nil {
		return c, err
	}
	w, err := pgwal.List(k.s.dir)
	if err != nil {
		return c, err
	}
	k.upkeep.listAt = time.Time{}
	c = k.checkArchive(ctx, b, c)
	if k.upkeep.archiveFault != "" {
		return c, errors.New(k.upkeep.archiveFault)
	}
	dropped := func(segment string) bool { return segment != w.Name(w.Index(segment)) } // by a failover
	k.noteWAL(c, b.Stanza, backrest.NoteDamagedWAL, slices.DeleteFunc(v.DamagedWAL, dropped))
	for _, backup := range c.Of(b.Stanza) {
		var state string
		if !slices.Contains(v.Valid, backup.Label) { // older releases leave out a backup that has vanished
			state = "damaged"
			k.s.log("the backup %s has files that are missing or damaged", backup.Label)
		}
		k.note(c, backup.Label, backrest.NoteFiles, state)
		if walltime.Postdated(backup.Verified, time.Now()) { // it would hide this verification
			k.note(c, backup.Label, backrest.NoteVerified, "")
		}
	}
	k.unsaved[note{c.Last(b.Stanza, "").Label, backrest.NoteVerified}] = strconv.FormatInt(time.Now().Unix(), 10)
	return k.saveNotes(ctx, b, c), nil
}

// checkArchive notes the WAL that the archive lacks, which pgbackrest verify does not look for. It
// also stores the notes that are still unsaved.
func (k *scheduler) checkArchive(ctx context.Context, b backrest.Tool, c backrest.Catalog) backrest.Catalog {
	list, began := c.Of(b.Stanza), time.Now()
	if len(list) == 0 || began.Before(k.upkeep.listAt) {
		return k.saveNotes(ctx, b, c)
	}
	limited, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	l := k.s.ledger.Load() // before the listing, which then has all that the ledger counts
	files, err := b.List(limited, "archive/"+b.Stanza, "--recurse")
	var w *pgwal.Listing
	if err == nil {
		w, err = pgwal.List(k.s.dir)
	}
	if err != nil {
		k.upkeep.archiveFault = "it cannot check its archive: " + err.Error()
		return c
	}
	k.upkeep.archiveFault = ""
	k.upkeep.listAt = began.Add(time.Duration(len(files)) * listPausePerFile)
	k.noteWAL(c, b.Stanza, backrest.NoteMissingWAL, missingWAL(w, list[0].FirstWAL, *l, slices.Collect(maps.Keys(files))))
	return k.saveNotes(ctx, b, c)
}

var archivedName = regexp.MustCompile(`^(?:([0-9A-F]{24})-[0-9a-f]{40}(?:\.\w+)?|([0-9A-F]{8}\.history))$`)

// missingWAL returns the sorted names of the files that a restore needs from a segment on, and that
// the archive lacks. pgBackRest also refuses a segment of which it has two files.
func missingWAL(w *pgwal.Listing, from string, l ledger, archive []string) (missing []string) {
	copies := map[string]int{}
	for _, file := range archive {
		if match := archivedName.FindStringSubmatch(path.Base(file)); match != nil {
			copies[match[1]+match[2]]++
		}
	}
	needed := slices.Collect(w.Between(from, l.Archived))
	for _, timeline := range append(slices.Collect(maps.Keys(w.History.Ends)), w.History.Timeline) {
		if timeline > pgwal.TimelineOfFile(from) && timeline <= l.Timeline {
			needed = append(needed, fmt.Sprintf("%08X.history", timeline))
		}
	}
	slices.Sort(needed)
	return slices.DeleteFunc(needed, func(name string) bool { return copies[name] == 1 })
}

// releaseRoom removes what a failed backup has written if the repository is full, because the WAL
// needs the room. Otherwise the next backup resumes from those files.
func (k *scheduler) releaseRoom(ctx context.Context, b backrest.Tool, began time.Time) {
	archiving, _ := k.s.archiveWork().Read("failure") // it exists only while archiving fails
	if !backrest.NoRoom.MatchString(k.cause + archiving) {
		return
	}
	if err := b.RemoveUnfinished(ctx, began); err != nil {
		k.s.log("failed to remove the files of the unfinished backup: %v", err)
	}
}
