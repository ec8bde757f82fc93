package engine

import (
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// A new planner knows the last report of every node, wherever the marks are stored. The marks leave
// the plan record when the ninth node reports, and each node still notices its own.
func TestSeenReportsSurviveThePlanner(t *testing.T) {
	t.Parallel()
	for size, wantInPlan := range map[int]int{maxSeenInPlan: maxSeenInPlan, maxSeenInPlan + 1: 0} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, size)
			w.group("g", "r1")
			first := w.list[0]
			first.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
			first.until(failover.GroupOnline, 0)
			watch := first.db.WatchCommitted(0)
			for _, m := range append(w.list, first) {
				first.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: m.id})
				first.until(failover.GroupOnline, m.id)
			}
			w.story()
			w.must(first.db.Update(t.Context(), registry.Who{Call: "end"}, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "end", 1) }))
			for call := ""; call != "end"; {
				c, err := watch.Next(t.Context())
				w.must(err)
				if call = c.Who.Call; call == ReportCall {
					t.Errorf("%d nodes: a node has not noticed the plan with its reports", size)
				}
			}

			p := &planner{e: first.e}
			w.must(first.db.Local(p.read))
			if len(p.plan.Seen) != wantInPlan {
				t.Errorf("%d nodes: the plan record has %d marks, want %d", size, len(p.plan.Seen), wantInPlan)
			}
			b := newBatch(p, 0)
			for _, m := range w.list {
				incarnation, _ := m.db.RunLease()
				last, _ := m.e.executor.reports.last()
				e := failover.Event{Node: m.id, Incarnation: incarnation}
				if last == 0 || !b.repeated(e, last) || b.repeated(e, last+1) {
					t.Errorf("%d nodes: node %d has sent %d reports, but its mark is %v", size, m.id, last, p.seen[m.id])
				}
			}
		})
	}
}
