package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// All groups of a lost node come online elsewhere: 500 with SOAK, 60 without.
func TestManyGroups(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		count := 60
		if soak() {
			count = 500
		}
		w := newHastyWorld(t, 3)
		for i := range count {
			g := fmt.Sprintf("g%03d", i)
			w.group(g, g+"-a", g+"-b", g+"-c")
		}
		lost, rest := w.list[1], w.list[0]
		for i := range count {
			g := fmt.Sprintf("g%03d", i)
			rest.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: g})
		}
		w.all(rest, 0, count)
		for i := range count {
			rest.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: fmt.Sprintf("g%03d", i), Node: lost.id})
		}
		w.all(rest, lost.id, count)
		lost.die()
		w.all(rest, 0, count)
		w.must(lost.mon.Stop(t.Context()))
	})
}

// all waits until count groups are online and settled on a node, or on any live node if node is 0.
func (w *world) all(m *machine, node uint32, count int) {
	w.t.Helper()
	deadline := time.Now().Add(2 * limit)
	var online int
	for time.Now().Before(deadline) {
		online = 0
		err := m.db.View(w.t.Context(), func(tx *registry.Tx) error {
			for v, err := range tx.Volatiles(groupsAt + "g") {
				if err != nil {
					return err
				}
				var g failover.GroupLive
				if err := decode(v.Name, v.Data, &g); err != nil {
					return err
				}
				if g.State == failover.GroupOnline && g.Move == nil && w.list[g.Owner-1].db != nil && (node == 0 || g.Owner == node) {
					online++
				}
			}
			return nil
		})
		if err == nil && online == count {
			return
		}
		<-time.After(5 * time.Millisecond)
	}
	w.t.Fatalf("%d of %d groups are online", online, count)
}
