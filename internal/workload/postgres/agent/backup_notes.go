package agent

import (
	"cmp"
	"slices"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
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
	noteProperties = "clusd-properties"  // the encoded properties of the clone
)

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
		if at := time.Unix(int64(uint32(pgdata.ParseNumber(d.notes[noteVerified]))), 0).UTC(); at.Unix() > 0 && at.After(verified[b.Stanza]) {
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
	return pgdata.ParseNumber(c.details[full.Label].notes[noteRepairs])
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

// properties returns the newest properties, or "". A text that is too long is cut, but stays so.
func (c catalog) properties() string {
	for _, b := range slices.Backward(c.backups) {
		if encoded := c.details[b.Label].notes[noteProperties]; encoded != "" {
			return encoded[:min(len(encoded), postgres.MaxSavedProperties+1)]
		}
	}
	return ""
}
