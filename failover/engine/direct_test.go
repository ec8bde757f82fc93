package engine

import (
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
)

// The reports of a start, a move and a stop are part of the resulting plans, and need no commits of
// their own. The results of a chain arrive together.
func TestReportsInPlans(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "r1", "r2")
		w.directReportTimeout = limit
		for _, m := range w.list {
			m.replace()
		}
		watch := w.list[0].db.WatchCommitted(0)
		w.story()
		last := w.list[0].db
		w.must(last.Update(t.Context(), registry.Who{Call: "end"}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "end", 1) }))
		calls := map[string]int{}
		for calls["end"] == 0 {
			c, err := watch.Next(t.Context())
			w.must(err)
			calls[c.Who.Call]++
		}
		const most = 2 + 6*3 + 2 // a start, moves and a stop: plans for the request, the stops and the starts
		if calls[ReportCall] > 0 || calls[planCall] < 10 || calls[planCall] > most {
			t.Errorf("commits: %v", calls)
		}
	})
}
