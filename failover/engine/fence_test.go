package engine

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/resmon"
)

// newSingle returns a one-node cluster on which group g with r1 is online.
func newSingle(t *testing.T) (*world, *machine) {
	t.Helper()
	w := newWorld(t, 1)
	w.group("g", "r1")
	m := w.list[0]
	m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
	m.until(failover.GroupOnline, 1)
	return w, m
}

// A node could not follow a fence order, and the resource then stopped after all. The node's next
// process, which can fence, ignores that order.
func TestFenceTooLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, m := newSingle(t)
		inc, _ := m.db.RunLease()
		order := failover.Action{Kind: failover.ActionFence, Resource: "r1", Group: "g", Place: failover.Place{Node: 1, Incarnation: inc}}
		w.must(m.db.Commit(t.Context(), registry.Who{Call: planCall}, func(tx *registry.Tx) error { return put(tx, fenceRecord(order.Place), order) }))
		m.mon.Watchdog()
		m.replace()
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"}) // handled after all records were read
		m.until(failover.GroupOffline, 1)
		if m.e.executor.fenced.Load() != 0 {
			t.Error("the node is fenced")
		}
	})
}

// A fence order applies if an unreadable record hides whether a resource is blocked.
func TestFenceUnknown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, m := newSingle(t)
		m.stop() // from here on the test drives the executor
		w.must(m.db.Commit(t.Context(), registry.Who{Call: planCall}, func(tx *registry.Tx) error { return put(tx, resourceRecord("r1"), "unreadable") }))
		if s := m.e.executor; !s.blocked(failover.Place{Node: 1, Incarnation: s.inc}) {
			t.Error("the order was dropped permanently")
		}
	})
}

// A fence order that arrives while the guardian is being replaced waits for the new one, which
// knows whether the node can be fenced.
func TestFenceWithoutGuardian(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, m := newSingle(t)
		m.stop() // from here on the test drives the executor
		w.must(m.db.Commit(t.Context(), registry.Who{Call: planCall}, func(tx *registry.Tx) error {
			return put(tx, resourceRecord("r1"), failover.ResourceLive{At: &failover.Place{Node: 1, Incarnation: m.e.executor.inc}, Blocked: "it hangs"})
		}))
		s := m.e.executor
		m.mon.Watchdog()
		m.mon.Guardian(false)
		s.action(failover.Action{Kind: failover.ActionFence, Resource: "r1", Group: "g", Place: failover.Place{Node: 1, Incarnation: s.inc}})
		s.retry()
		if s.fenced.Load() != 0 {
			t.Error("no node can fence this node yet")
		}
		m.mon.Guardian(true)
		s.retry()
		if s.fenced.Load() != s.inc {
			t.Error("the order was dropped permanently")
		}
	})
}

// A node that is being fenced rejoins when its last resource stops after all. Otherwise its
// guardian would have nothing to stop at lease expiry, and would never allow another start.
func TestFencedEmpty(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, m := newSingle(t)
		m.stop() // from here on the test drives the executor
		s := m.e.executor
		inc := s.inc
		s.fenced.Store(inc)
		for id := range maps.Clone(s.runs) { // the cluster's own group runs here, too
			s.result(failover.Action{Kind: failover.ActionTerminate, Resource: id}, resmon.Event{Kind: resmon.Stopped, Resource: id})
		}
		if s.inc != 0 || s.over != inc {
			t.Errorf("incarnation %d continues as %d", inc, s.inc)
		}
	})
}

// A node that cannot stop a resource lets its lease expire, if it can be fenced. No renewal
// restores the lease.
func TestFence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 1)
		w.group("g", "r1")
		w.group("h", "r2")
		m := w.list[0]
		for _, id := range []string{"g", "h"} {
			m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: id})
		}
		m.until(failover.GroupOnline, 1)
		await := func(runs bool, otherwise string) {
			t.Helper()
			deadline := time.Now().Add(limit)
			for {
				w.mu.Lock()
				now := w.runs["r2"][1]
				w.mu.Unlock()
				if now == runs {
					return
				}
				if time.Now().After(deadline) {
					t.Fatal(otherwise)
				}
				<-time.After(time.Millisecond)
			}
		}
		await(true, "r2 does not run")
		m.mon.Watchdog()
		m.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			stuck := c.Resource.ID == "r1" && (c.Kind == resmon.Offline || c.Kind == resmon.Terminate)
			return fakemon.Behaviour{Fail: stuck, Unproved: stuck}
		})
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		await(false, "the guardian has not ended what can be ended")
		m.mon.Script(nil)
		await(true, "the node does not run anything again")
	})
}
