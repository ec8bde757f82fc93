package agent

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
)

// This file keeps what a primary knows about the backups in their annotations. So the next primary
// and a restore know it too.

// The keys of the notes. A note about WAL is on the last backup that begins before that WAL.
const (
	noteVerified   = "clusd-verified"    // when this backup and all earlier ones were read, in Unix time
	noteFiles      = "clusd-files"       // "damaged" if some of its files are
	noteDamagedWAL = "clusd-damaged-wal" // the first segment that has a wrong checksum
	noteMissingWAL = "clusd-missing-wal" // the first file that the archive lacks
	noteFailed     = "clusd-failed"      // the kind of the next backup, which has failed
	noteRepairs    = "clusd-repairs"     // how many damaged backups in a row this one replaces
	noteExpires    = "clusd-expires"     // "yes" on each backup, except those of release 0.4.0
)

// note identifies an annotation.
type note struct{ label, key string }

// annotation returns the flag that sets an annotation. An empty value removes it.
func annotation(key, value string) string { return "--annotation=" + key + "=" + value }

// judged returns the catalog with the fields of its backups that follow from the notes.
func (c catalog) judged() catalog {
	c.backups = slices.Clone(c.backups)
	verified, gaps := map[string]time.Time{}, map[string]string{} // of the later backups, by stanza
	hasDamagedFiles := func(label string) bool { return c.details[label].notes[noteFiles] != "" }
	for i := range slices.Backward(c.backups) {
		b := &c.backups[i]
		d := c.details[b.Label]
		if at := time.Unix(int64(uint32(number(d.notes[noteVerified]))), 0).UTC(); at.Unix() > 0 && at.After(verified[b.Stanza]) {
			verified[b.Stanza] = at
		}
		gap := cmp.Or(firstOf(d.notes[noteMissingWAL], d.notes[noteDamagedWAL]), gaps[b.Stanza])
		gaps[b.Stanza] = gap
		b.Verified, b.MissingWAL = verified[b.Stanza], gap
		switch {
		case hasDamagedFiles(b.Label):
			b.Unusable = "some of its files are missing or have wrong checksums"
		case slices.ContainsFunc(d.references, hasDamagedFiles): // newer releases of pgBackRest call it valid
			b.Unusable = "it depends on a damaged backup"
		case gap != "" && gap <= d.lastWAL:
			b.Unusable = "it needs the WAL " + gap + ", which is missing or damaged"
		default:
			b.Unusable = ""
		}
	}
	return c
}

// firstOf returns the earlier of two files of WAL, each of which may be "".
func firstOf(a, b string) string { return cmp.Or(min(a, b), max(a, b)) }

// failedKind returns the kind of the backup that has failed since the last one, or "".
func (c catalog) failedKind(stanza string) string {
	return c.details[c.last(stanza, "").Label].notes[noteFailed]
}

func (c catalog) repairs(full postgres.Backup) uint64 {
	return number(c.details[full.Label].notes[noteRepairs])
}

// unrepaired returns the newest damaged backup of a stanza, or a zero one if a sound backup follows
// it. With verifies, only a verified backup counts as sound.
func (c catalog) unrepaired(stanza string, verifies bool) postgres.Backup {
	for _, b := range slices.Backward(c.of(stanza)) {
		if b.Fault() != "" {
			return b
		}
		if !verifies || !b.Verified.IsZero() {
			break
		}
	}
	return postgres.Backup{}
}

// note changes a note of a backup in the catalog. saveNotes makes it take effect.
func (k *scheduler) note(c catalog, label, key, value string) {
	if c.details[label].notes[key] != value {
		k.unsaved[note{label, key}] = value
	}
}

// noteWAL replaces the notes of one key about the WAL of a stanza. files is sorted.
func (k *scheduler) noteWAL(c catalog, stanza, key string, files []string) {
	for _, b := range slices.Backward(c.of(stanza)) {
		at, _ := slices.BinarySearch(files, b.FirstWAL)
		var first string
		if at < len(files) {
			first = files[at]
		}
		k.note(c, b.Label, key, first)
		files = files[:at]
	}
}

// withUnsaved adds the unsaved notes to a catalog, and forgets those of backups that it lacks.
func (k *scheduler) withUnsaved(c catalog) catalog {
	maps.DeleteFunc(k.unsaved, func(n note, _ string) bool { return c.details[n.label].notes == nil })
	for n, value := range k.unsaved {
		c.details[n.label].notes[n.key] = value
	}
	return c.judged()
}

// saveNotes returns the catalog with the new notes, and tries to store them. A full repository takes
// none, so a later call tries again. The time of a verification is stored after its results.
func (k *scheduler) saveNotes(ctx context.Context, b backRest, c catalog) catalog {
	c = k.withUnsaved(c)
	for _, backup := range c.of(b.stanza) {
		var flags []string
		for n, value := range k.unsaved {
			if n.label == backup.Label {
				flags = append(flags, annotation(n.key, value))
			}
		}
		if flags == nil {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, visitTime)
		_, err := b.ask(limited, append(flags, "annotate", b.stanzaFlag(), "--set="+backup.Label)...)
		cancel()
		if err != nil && strings.Contains(err.Error(), "no backup set") { // it has vanished, and leaves the list soon
			continue
		}
		if err != nil {
			k.s.log("failed to annotate the backup %s: %v", backup.Label, err)
			break
		}
		maps.DeleteFunc(k.unsaved, func(n note, _ string) bool { return n.label == backup.Label })
	}
	return c
}
