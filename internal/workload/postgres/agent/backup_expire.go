package agent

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

// noRoom matches the errors of a full repository.
var noRoom = regexp.MustCompile(`(?i)no space left|quota ?exceeded|insufficient storage|StorageFull|` + shortWrite)

var backupLabel = regexp.MustCompile(`^\d{8}-\d{6}F(_\d{8}-\d{6}[DI])?$`)

// expiry returns the stanzas that have too many full backups, each with the number that remains. 0
// stands for the whole stanza. Only usable backups count towards keep, and one that remains in the
// current stanza must have no fault.
func (c catalog) expiry(self tenancy, keep uint32) map[string]int {
	current := stanzaOf(self.Epoch)
	own := c.of(current)
	if len(own) == 0 {
		return nil
	}
	if countFull(own) == 1 { // a restore to a wrong time must leave the history that it has replaced
		keep = max(keep, 2)
	}
	// A forced promotion may have lost the list of epochs. A stanza with later backups is in use.
	plan := map[string]int{}
	for stanza, system := range c.systems {
		earlier := (self.hasWritten(stanza) || system == self.System) && c.last(stanza, "").Began.Before(own[0].Began)
		if stanza == current || earlier && !c.keptForGood(stanza) {
			plan[stanza] = 0
		}
	}
	var usable uint32
	var sound bool
	for _, b := range slices.Backward(c.backups) {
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
		if usable >= keep && sound {
			maps.DeleteFunc(plan, func(stanza string, kept int) bool { return kept > 0 && kept == countFull(c.of(stanza)) })
			return plan
		}
	}
	return nil
}

// keptForGood reports whether an earlier stanza has only backups of release 0.4.0, which promised
// that it never expires. It may hold the commits that a forced promotion has lost.
func (c catalog) keptForGood(stanza string) bool {
	list := c.of(stanza)
	noted := func(b postgres.Backup) bool { return c.details[b.Label].notes[noteExpires] != "" }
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

// expire carries out a plan. It deletes whole stanzas first, because that needs no room.
func (b backRest) expire(ctx context.Context, c catalog, plan map[string]int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, expireTime)
	defer cancel()
	for stanza, kept := range plan {
		if err == nil && kept == 0 {
			err = b.deleteStanza(ctx, stanza)
		}
	}
	for stanza, kept := range plan {
		if err == nil && kept > 0 {
			err = b.shortenStanza(ctx, stanza, c.of(stanza), kept)
		}
	}
	return err
}

func (b backRest) deleteStanza(ctx context.Context, stanza string) error {
	if _, err := b.ask(ctx, "stop", "--stanza="+stanza); err != nil { // stanza-delete requires it
		return err
	}
	_, err := b.ask(ctx, "stanza-delete", "--stanza="+stanza, "--pg1-path="+b.work.Path()) // no server runs there
	return err
}

// shortenStanza keeps the newest full backups of a list, with all that follows them.
func (b backRest) shortenStanza(ctx context.Context, stanza string, list []postgres.Backup, kept int) error {
	args := []string{"expire", "--stanza=" + stanza, fmt.Sprint("--repo1-retention-full=", kept)}
	_, err := b.ask(ctx, args...)
	if err == nil || !noRoom.MatchString(err.Error()) {
		return err
	}
	// pgBackRest writes its list before it removes a file. It drops backups whose files are gone.
	for i, old := range list {
		if countFull(list[i+1:]) < kept || !backupLabel.MatchString(old.Label) {
			break
		}
		if err = b.removeTree(ctx, "backup/"+stanza+"/"+old.Label); err != nil {
			return err
		}
	}
	_, err = b.ask(ctx, args...)
	return err
}

// removeUnfinished removes the backups that are not in the catalog. It spares one with a manifest
// from before the failed backup began, which pgBackRest would list again.
func (b backRest) removeUnfinished(ctx context.Context, began time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, expireTime)
	defer cancel()
	c, err := b.catalog(ctx)
	if err != nil {
		return err
	}
	home := "backup/" + b.stanza
	entries, err := b.list(ctx, home)
	if err != nil {
		return err
	}
	for label := range entries {
		if _, listed := c.details[label]; listed || !backupLabel.MatchString(label) {
			continue
		}
		files, failed := b.list(ctx, home+"/"+label)
		manifest, finished := files["backup.manifest"]
		if failed == nil && (!finished || manifest.Time >= began.Unix()) {
			failed = b.removeTree(ctx, home+"/"+label)
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}
