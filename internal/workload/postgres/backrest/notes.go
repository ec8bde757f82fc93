package backrest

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
	NoteVerified   = "clusd-verified"    // when this backup and all earlier ones were read, in Unix time
	NoteFiles      = "clusd-files"       // "damaged" if some of its files are
	NoteDamagedWAL = "clusd-damaged-wal" // the first segment that has a wrong checksum
	NoteMissingWAL = "clusd-missing-wal" // the first file that the archive lacks
	NoteFailed     = "clusd-failed"      // the kind of the next backup, which has failed
	NoteRepairs    = "clusd-repairs"     // how many damaged backups in a row this one replaces
	NoteExpires    = "clusd-expires"     // "yes" on each backup, except those of release 0.4.0
	NoteProperties = "clusd-properties"  // the encoded properties of the clone
)

// Annotation returns the flag that sets an annotation. An empty value removes it.
func Annotation(key, value string) string { return "--annotation=" + key + "=" + value }

// Judged returns the catalog with the fields of its backups that follow from the notes.
func (c Catalog) Judged() Catalog {
	c.Backups = slices.Clone(c.Backups)
	verified, gaps := map[string]time.Time{}, map[string]string{} // of the later backups, by stanza
	hasDamagedFiles := func(label string) bool { return c.Details[label].Notes[NoteFiles] != "" }
	for i := range slices.Backward(c.Backups) {
		b := &c.Backups[i]
		d := c.Details[b.Label]
		if at := time.Unix(int64(uint32(pgdata.ParseNumber(d.Notes[NoteVerified]))), 0).UTC(); at.Unix() > 0 && at.After(verified[b.Stanza]) {
			verified[b.Stanza] = at
		}
		gap := cmp.Or(firstOf(d.Notes[NoteMissingWAL], d.Notes[NoteDamagedWAL]), gaps[b.Stanza])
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

// FailedKind returns the kind of the backup that has failed since the last one, or "".
func (c Catalog) FailedKind(stanza string) string {
	return c.Details[c.Last(stanza, "").Label].Notes[NoteFailed]
}

// Repairs returns how many damaged backups in a row a full backup has replaced.
func (c Catalog) Repairs(full postgres.Backup) uint64 {
	return pgdata.ParseNumber(c.Details[full.Label].Notes[NoteRepairs])
}

// Unrepaired returns the newest damaged backup of a stanza, or a zero one if a sound backup follows
// it. With verifies, only a verified backup counts as sound.
func (c Catalog) Unrepaired(stanza string, verifies bool) postgres.Backup {
	for _, b := range slices.Backward(c.Of(stanza)) {
		if b.Fault() != "" {
			return b
		}
		if !verifies || !b.Verified.IsZero() {
			break
		}
	}
	return postgres.Backup{}
}

// Properties returns the newest properties, or "". A text that is too long is cut, but stays so.
func (c Catalog) Properties() string {
	for _, b := range slices.Backward(c.Backups) {
		if encoded := c.Details[b.Label].Notes[NoteProperties]; encoded != "" {
			return encoded[:min(len(encoded), postgres.MaxSavedProperties+1)]
		}
	}
	return ""
}
