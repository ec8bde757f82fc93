package engine

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/resmon"
)

// Each node is reloaded in turn. Resources keep running, and the new processes carry out later
// requests without reusing old numbers.
func TestSuccession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.group("g", "a", "b")
		first := w.list[0]
		first.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		first.until(failover.GroupOnline, 1)
		for range 2 {
			for _, m := range w.list {
				before := w.commands()
				m.replace()
				m.until(failover.GroupOnline, 1) // it serves again
				first.until(failover.GroupOnline, 1)
				for what, n := range since(w.commands(), before) {
					if kind := what[len("node 1: "):][:1]; kind != "7" { // Configure
						t.Errorf("%s: %d times", what, n)
					}
				}
			}
			// Both nodes receive requests and carry out actions.
			for _, m := range w.list {
				m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
				m.until(failover.GroupOnline, 2)
				m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1})
				m.until(failover.GroupOnline, 1)
			}
		}
	})
}

// Clients are served for a moment after Yield. The new process must not reuse their request
// numbers, or it would mistake old replies for its own.
func TestRequestAfterYield(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "a")
		m := w.list[0]
		f, err := m.e.Yield(t.Context())
		w.must(err)
		m.do(failover.Request{Kind: failover.RequestSetLocked, Object: "a", Value: 1})
		next := newExecutor(&Engine{})
		next.succeed(f)
		if last, first := m.e.numbers.Load(), next.e.numbers.Add(1); first <= last {
			t.Errorf("%d after %d", first, last)
		}
	})
}

// A resource that stops during a reload is detected and restarted.
func TestEndedMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "a", "b")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		before := w.commands()
		m.mon.Lose("b")
		m.replace()
		deadline := time.Now().Add(limit)
		for since(w.commands(), before)["node 1: 2 b"] == 0 { // Online
			if time.Now().After(deadline) {
				t.Fatalf("done: %v", since(w.commands(), before))
			}
			<-time.After(time.Millisecond)
		}
		m.until(failover.GroupOnline, 1)
	})
}

// A node with pending work is not handed over, and keeps running.
func TestYieldBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "a")
		m := w.list[0]
		begun := m.hold("a")
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		<-begun
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := m.e.Yield(ctx); !errors.Is(err, ErrBusy) {
			t.Errorf("%v", err)
		}
		m.mon.Release()
		m.until(failover.GroupOnline, 1)
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, "x", 1) }))
	})
}

// An action held back by a failure prevents the handover, because the new process would consider it
// done.
func TestYieldHeldBack(t *testing.T) {
	s := newExecutor(&Engine{})
	s.inc = 1
	s.runs["a"], s.last["a"], s.failed["a"] = &run{number: 1, group: "g", told: true}, 1, true
	if s.succession() == nil {
		t.Error("nothing is under way, and the node is not handed over")
	}
	s.action(failover.Action{Kind: failover.ActionOnline, Place: failover.Place{Incarnation: 1}, Resource: "b", Group: "g", Number: 2})
	s.beginReady()
	if next := s.succession(); next != nil {
		t.Errorf("%+v", next)
	}
}

// Published properties are stored once. The process after a reload receives them again, but does
// not overwrite a client's later change.
func TestPublishedBefore(t *testing.T) {
	former, next := newExecutor(&Engine{}), newExecutor(&Engine{})
	former.inc, former.runs["a"] = 1, &run{number: 1, local: 1}
	publish := func(s *executor, port uint32) bool {
		s.event(resmon.Event{Kind: resmon.Published, Number: 1, Resource: "a", Published: resmon.Properties{"Port": port}})
		return len(s.reports.take().public) > 0
	}
	if !publish(former, 80) {
		t.Error("not stored")
	}
	former.reports.take() // it is committed
	data, err := json.Marshal(former.succession())
	if err != nil {
		t.Fatal(err)
	}
	var f Succession
	if err := json.Unmarshal(data, &f); err != nil {
		t.Fatal(err)
	}
	next.succeed(&f)
	if publish(next, 80) {
		t.Error("stored again")
	}
	if !publish(next, 81) {
		t.Error("what is new is not stored")
	}
}
