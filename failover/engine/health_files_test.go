package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/health"
)

// A checkpoint that a node could not store is a problem for as long as the node says so.
func TestUnstoredCheckpointIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		m := w.list[0]
		reported := func() bool {
			report, _ := m.report()
			return slices.ContainsFunc(report.Problems, func(p health.Problem) bool {
				return p.Kind == health.FilesNotCopied && strings.HasPrefix(p.Finding(), `files only on NODE1: resource "r1": it is too large`)
			})
		}
		var refusals registry.KeyID
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) (err error) {
			paths, _, errPaths := tx.CreateKey(registry.Root, schema.KeyResources+`\r1\`+schema.KeyRegSync, nil)
			refusals, _, err = tx.CreateKey(registry.Root, schema.RefusalsKey("r1", "/etc/shop"), nil)
			return errors.Join(errPaths, err, tx.SetString(paths, "00000001", "/etc/shop"), tx.SetString(refusals, "1", "it is too large"))
		}))
		before := reported()
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error { return tx.DeleteValue(refusals, "1") }))
		if after := reported(); !before || after {
			t.Errorf("reported: %v, and after the repair: %v", before, after)
		}
	})
}
