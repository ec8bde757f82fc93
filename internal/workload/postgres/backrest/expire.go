package backrest

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"clusd/internal/api/postgres"
)

// This file removes old backups, in all stanzas of the database.

// expireTime limits one expiry.
const expireTime = time.Hour

// shortWrite matches how pgBackRest reports a write of which only a part fits. It gives no cause, or
// the errno that an earlier call has left: ENOENT, EINTR, EAGAIN or EEXIST.
const shortWrite = `unable to write '[^']*'($|[^:]|: \[(2|4|11|17)\])`

// NoRoom matches the errors of a full repository.
var NoRoom = regexp.MustCompile(`(?i)no space left|quota ?exceeded|insufficient storage|StorageFull|` + shortWrite)

var backupLabel = regexp.MustCompile(`^\d{8}-\d{6}F(_\d{8}-\d{6}[DI])?$`)

// Retention says which backups must stay. All its conditions hold together.
type Retention struct {
	Keep  uint32    // the number of full backups
	Since time.Time // the earliest time that a restore must reach, or zero
	// MayExpire reports whether the backups of an earlier epoch count with those of the present
	// one. Otherwise they all stay. last is when the newest of them began.
	MayExpire func(epoch string, last time.Time) bool
}

// Expiry returns the stanzas that have too many full backups, each with the number that remains. 0
// stands for the whole stanza. Only usable backups count towards Keep, and one that remains in the
// current stanza must have no fault.
func (c Catalog) Expiry(self Identity, r Retention) map[string]int {
	current := postgres.StanzaOf(self.Epoch)
	own := c.Of(current)
	if len(own) == 0 {
		return nil
	}
	// A forced promotion may have lost the list of epochs. A stanza with later backups is in use.
	plan := map[string]int{}
	for stanza, system := range c.systems {
		last := c.Last(stanza, "").Began
		earlier := (self.hasWritten(stanza) || system == self.System) && last.Before(own[0].Began)
		discarded := earlier && r.MayExpire(postgres.EpochOf(stanza), last)
		if stanza == current || discarded && !c.keptForGood(stanza) {
			plan[stanza] = 0
		}
	}
	var usable uint32
	var sound bool
	for _, b := range slices.Backward(c.Backups) {
		if _, belongs := plan[b.Stanza]; !belongs {
			continue
		}
		sound = sound || b.Stanza == current && b.Fault() == ""
		if b.Kind != "full" {
			continue
		}
		plan[b.Stanza]++
		if b.Unusable == "" {
			usable++
		}
		reaches := r.Since.IsZero() || b.Unusable == "" && !b.Ended.After(r.Since)
		if usable >= r.Keep && sound && reaches {
			maps.DeleteFunc(plan, func(stanza string, kept int) bool { return kept > 0 && kept == countFull(c.Of(stanza)) })
			return plan
		}
	}
	return nil
}

// keptForGood reports whether an earlier stanza has only backups of release 0.4.0, which promised
// that it never expires. It may hold the commits that a forced promotion has lost.
func (c Catalog) keptForGood(stanza string) bool {
	list := c.Of(stanza)
	noted := func(b postgres.Backup) bool { return c.Details[b.Label].Notes[NoteExpires] != "" }
	return len(list) > 0 && !slices.ContainsFunc(list, noted)
}

func countFull(list []postgres.Backup) (count int) {
	for _, b := range list {
		if b.Kind == "full" {
			count++
		}
	}
	return count
}

// Expire carries out a plan. It deletes whole stanzas first, because that needs no room.
func (b Tool) Expire(ctx context.Context, c Catalog, plan map[string]int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, expireTime)
	defer cancel()
	for stanza, kept := range plan {
		if err == nil && kept == 0 {
			err = b.deleteStanza(ctx, stanza)
		}
	}
	for stanza, kept := range plan {
		if err == nil && kept > 0 {
			err = b.shortenStanza(ctx, stanza, c.Of(stanza), kept)
		}
	}
	return err
}

func (b Tool) deleteStanza(ctx context.Context, stanza string) error {
	if _, err := b.Ask(ctx, "stop", "--stanza="+stanza); err != nil { // stanza-delete requires it
		return err
	}
	_, err := b.Ask(ctx, "stanza-delete", "--stanza="+stanza, "--pg1-path="+b.Work.Path()) // no server runs there
	return err
}

// shortenStanza keeps the newest full backups of a list, with all that follows them.
func (b Tool) shortenStanza(ctx context.Context, stanza string, list []postgres.Backup, kept int) error {
	args := []string{"expire", "--stanza=" + stanza, fmt.Sprint("--repo1-retention-full=", kept)}
	_, err := b.Ask(ctx, args...)
	if err == nil || !NoRoom.MatchString(err.Error()) {
		return err
	}
	// pgBackRest writes its list before it removes a file. It drops backups whose files are gone.
	for i, old := range list {
		if countFull(list[i+1:]) < kept || !backupLabel.MatchString(old.Label) {
			break
		}
		if err = b.RemoveTree(ctx, "backup/"+stanza+"/"+old.Label); err != nil {
			return err
		}
	}
	_, err = b.Ask(ctx, args...)
	return err
}

// RemoveUnfinished removes the backups that are not in the catalog. It spares one with a manifest
// from before the failed backup began, which pgBackRest would list again.
func (b Tool) RemoveUnfinished(ctx context.Context, began time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, expireTime)
	defer cancel()
	c, err := b.Catalog(ctx)
	if err != nil {
		return err
	}
	home := "backup/" + b.Stanza
	entries, err := b.List(ctx, home)
	if err != nil {
		return err
	}
	for label := range entries {
		if _, listed := c.Details[label]; listed || !backupLabel.MatchString(label) {
			continue
		}
		files, failed := b.List(ctx, home+"/"+label)
		manifest, finished := files["backup.manifest"]
		if failed == nil && (!finished || manifest.Time >= began.Unix()) {
			failed = b.RemoveTree(ctx, home+"/"+label)
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}
