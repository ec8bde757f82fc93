package backup

import (
	"context"
	"maps"
	"slices"
	"strings"

	"clusd/internal/workload/postgres/backrest"
)

// This file changes the notes of backups. A full repository takes none, so they wait in memory.

// note identifies an annotation.
type note struct{ label, key string }

// note changes a note of a backup in the catalog. saveNotes makes it take effect.
func (k *scheduler) note(c backrest.Catalog, label, key, value string) {
	if c.Details[label].Notes[key] != value {
		k.unsaved[note{label, key}] = value
	}
}

// noteWAL replaces the notes of one key about the WAL of a stanza. files is sorted.
func (k *scheduler) noteWAL(c backrest.Catalog, stanza, key string, files []string) {
	for _, b := range slices.Backward(c.Of(stanza)) {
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
func (k *scheduler) withUnsaved(c backrest.Catalog) backrest.Catalog {
	maps.DeleteFunc(k.unsaved, func(n note, _ string) bool { return c.Details[n.label].Notes == nil })
	for n, value := range k.unsaved {
		c.Details[n.label].Notes[n.key] = value
	}
	return c.Judged()
}

// saveNotes returns the catalog with the new notes, and tries to store them. A full repository takes
// none, so a later call tries again. The time of a verification is stored after its results.
func (k *scheduler) saveNotes(ctx context.Context, b backrest.Tool, c backrest.Catalog) backrest.Catalog {
	c = k.withUnsaved(c)
	for _, backup := range c.Of(b.Stanza) {
		var flags []string
		for n, value := range k.unsaved {
			if n.label == backup.Label {
				flags = append(flags, backrest.Annotation(n.key, value))
			}
		}
		if flags == nil {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, backrest.VisitTime)
		_, err := b.Ask(limited, append(flags, "annotate", b.StanzaFlag(), "--set="+backup.Label)...)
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
