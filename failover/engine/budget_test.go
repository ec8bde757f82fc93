package engine

import (
	"testing"
	"testing/synctest"

	"clusd/failover"
)

// A move of three dependent resources takes few commits, and no cache reads everything again for it.
func TestCostOfMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const maxCommits = 8
		w := newWorld(t, 3)
		w.group("g", "r1", "r2", "r3")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 0)
		move := func(to uint32) uint64 {
			before := m.db.Applied()
			m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: to})
			m.until(failover.GroupOnline, to)
			synctest.Wait()
			return m.db.Applied() - before
		}
		fallbacks := func() (sum uint64) {
			for _, each := range w.list {
				for _, n := range each.db.Fallbacks().All() {
					sum += n
				}
			}
			return sum
		}
		move(1)
		before := fallbacks()
		for _, to := range []uint32{2, 3, 1} {
			if commits := move(to); commits == 0 || commits > maxCommits {
				t.Errorf("the move to node %d takes %d commits, want 1 to %d", to, commits, maxCommits)
			}
		}
		if n := fallbacks() - before; n > 0 {
			t.Errorf("caches have read everything again %d times", n)
		}
	})
}
