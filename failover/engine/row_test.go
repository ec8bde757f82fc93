package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/resmon"
)

// told returns the monitor's commands for the test's resources, in order.
func (m *machine) told() []string {
	var list []string
	for _, c := range m.mon.Done() {
		if len(c.Resource.ID) == 1 && (c.Kind == resmon.Online || c.Kind == resmon.Offline || c.Kind == resmon.Terminate) {
			list = append(list, fmt.Sprint(c.Kind, " ", c.Resource.ID))
		}
	}
	return list
}

// holdFirst makes the first Online of a resource wait until Release.
func holdFirst(resource string) func(resmon.Command) fakemon.Behaviour {
	var held atomic.Bool
	return func(c resmon.Command) fakemon.Behaviour {
		return fakemon.Behaviour{Hold: c.Kind == resmon.Online && c.Resource.ID == resource && !held.Swap(true)}
	}
}

// A node starts each resource of a chain when the previous one is online, and none after a failure.
func TestRow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "a", "b", "c")
		w.group("other", "x")
		m := w.list[0]
		m.mon.Script(holdFirst("a"))
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "other"})
		for !slices.Contains(m.told(), "2 x") { // committed after the chain
			<-time.After(time.Millisecond)
		}
		if got := m.told(); !slices.Equal(got, []string{"2 a", "2 x"}) {
			t.Errorf("while the first one is on its way: %v", got)
		}
		m.mon.Release()
		m.until(failover.GroupOnline, 1)
		var failed atomic.Bool
		m.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Fail: c.Kind == resmon.Online && c.Resource.ID == "b" && !failed.Swap(true)}
		})
		before := len(m.told())
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		m.until(failover.GroupOffline, 1)
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		want := []string{"3 c", "3 b", "3 a", "2 a", "2 b", "4 b", "2 b", "2 c"}
		if got := m.told()[before:]; !slices.Equal(got, want) {
			t.Errorf("done: %v, want %v", got, want)
		}
	})
}

// Chained actions that are waiting when their node is drained never begin there.
func TestRowGivenUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "a", "b")
		m := w.list[0]
		m.mon.Script(holdFirst("a"))
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		for len(m.told()) == 0 {
			<-time.After(time.Millisecond)
		}
		m.do(failover.Request{Kind: failover.RequestPauseNode, Node: 1, Drain: true})
		m.until(failover.GroupOnline, 2)
		if got := m.told(); !slices.Equal(got, []string{"2 a", "4 b", "4 a"}) {
			t.Errorf("done: %v", got)
		}
	})
}

// While a failed resource waits for its dependents to stop, unrelated resources still start.
func TestRowBesidesFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "a", "b", "x")
		m := w.list[0]
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			x, err := tx.OpenKey(registry.Root, schema.KeyResources+`\x`)
			return errors.Join(err, tx.SetString(x, schema.ValDependencies, ""))
		}))
		m.do(failover.Request{Kind: failover.RequestOnlineResource, Object: "b"})
		m.until(failover.GroupPartialOnline, 1)
		await := func(what string) {
			t.Helper()
			for deadline := time.Now().Add(limit); !slices.Contains(m.told(), what); <-time.After(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("done: %v, but not %s", m.told(), what)
				}
			}
		}
		await("2 b")
		m.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Hold: c.Kind == resmon.Offline && c.Resource.ID == "b"}
		})
		if !m.mon.Fail("a", "it has burnt down") {
			t.Fatal("a does not run")
		}
		await("3 b")
		m.do(failover.Request{Kind: failover.RequestOnlineResource, Object: "x"})
		await("2 x")
		m.mon.Script(nil)
		m.mon.Release()
		m.until(failover.GroupOnline, 1)

		s := newExecutor(m.e) // a has failed, and the plan knows
		s.runs["a"], s.last["a"], s.failed["a"] = &run{number: 1, group: "g", told: true, planned: true}, 1, true
		for id, want := range map[string]bool{"b": true, "x": false} {
			if got := s.held(failover.Action{Resource: id, Group: "g"}); got != want {
				t.Errorf("%s is held back: %t", id, got)
			}
		}
	})
}
