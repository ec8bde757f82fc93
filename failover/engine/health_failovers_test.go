package engine

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
)

// A group that has used up its FailoverThreshold gets a note, and still survives the loss of its node.
func TestHealthOfUsedUpFailovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 3)
		one := w.list[0]
		w.group("g", "r1")
		w.must(one.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetDWord(key, "RestartThreshold", 0))
		}))
		one.startOn("g", 1)
		for failovers, m := range w.list {
			one.until(failover.GroupOnline, m.id)
			s, err := one.e.Health(t.Context())
			w.must(err)
			r, last := health.Assess(s), failovers == 2
			if slices.ContainsFunc(r.Notes, func(p health.Problem) bool { return p.Kind == health.FailoversUsedUp }) != last {
				t.Fatalf("after %d failovers: %q", failovers, health.Lines(r.Notes))
			}
			if !last {
				m.mon.Fail("r1", "crashed")
			}
		}
		w.list[2].die()
		one.eventually("the group runs on another node", func(tx *registry.Tx) bool {
			g, err := one.e.ViewGroup(tx, "g")
			return err == nil && g.State == failover.GroupOnline && g.Owner != 3
		})
	})
}
