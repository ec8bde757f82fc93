package engine

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/resmon"
	"clusd/resmon/guard"
)

// A cluster shutdown takes all resources offline and makes all nodes exit. A node that comes up
// later keeps running and starts the resources again.
func TestHalt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.group("g", "r1", "r2")
		w.list[0].do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		w.list[0].until(failover.GroupOnline, 0)
		w.list[1].do(failover.Request{Kind: failover.RequestShutdown})
		for _, m := range w.list {
			select {
			case <-m.e.Halted():
			case <-time.After(limit):
				t.Fatalf("node %d is not told", m.id)
			}
		}
		w.list[0].until(failover.GroupOffline, 0)
		for _, m := range w.list {
			if on := m.mon.Running(); len(on) > 0 {
				t.Errorf("node %d still runs %v", m.id, on)
			}
		}
		last := w.list[2]
		last.stop()
		w.must(last.mon.Stop(context.Background()))
		inc, _ := last.db.RunLease()
		last.db.ReportLeft(inc)
		w.must(last.db.Close())
		last.start()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		w.must(last.db.WaitReady(ctx))
		last.until(failover.GroupOnline, 0)
		select {
		case <-last.e.Halted():
			t.Error("a node that came up later is told to end")
		default:
		}
	})
}

// Maintenance mode survives a cold start.
func TestMaintenanceKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		m.do(failover.Request{Kind: failover.RequestSetMaintenance, Object: "r1", Value: 3})
		m.stop()
		w.must(m.mon.Stop(context.Background()))
		inc, _ := m.db.RunLease()
		m.db.ReportLeft(inc)
		w.must(m.db.Close())
		m.start()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		w.must(m.db.WaitReady(ctx))
		m.until(failover.GroupOnline, 1)
		var live *failover.ResourceLive
		w.must(m.db.View(ctx, func(tx *registry.Tx) (err error) { live, err = m.e.ViewResource(tx, "r1"); return err }))
		if live == nil || live.Maintenance != 3 {
			t.Errorf("after the start: %+v", live)
		}
		for deadline := time.Now().Add(limit); ; {
			told := false
			for _, c := range m.mon.Done() {
				told = told || c.Resource.ID == "r1" && c.Resource.Maintenance
			}
			if told {
				return
			}
			if time.Now().After(deadline) {
				t.Fatal("the monitor does not know")
			}
			<-time.After(time.Millisecond)
		}
	})
}

// A resource that came online just after a halt counts as failed when it fails later, unless the
// monitor says that the halt stopped it. The text does not matter.
func TestFailsAfterHalt(t *testing.T) {
	const halt = "the run lease ends"
	for reason, want := range map[string]failover.Outcome{halt: failover.OutcomeFailed, "in any words": failover.OutcomeHalted} {
		t.Run(reason, func(t *testing.T) {
			s := newExecutor(&Engine{})
			s.inc = 1
			s.event(resmon.Event{Kind: resmon.Halting, Reason: halt})
			s.runs["a"] = &run{number: 1, local: 1, halted: s.halting} // as begin does
			s.given[1] = failover.Action{Kind: failover.ActionOnline, Resource: "a", Number: 1}
			s.event(resmon.Event{Kind: resmon.Halted})
			s.event(resmon.Event{Kind: resmon.Onlined, Number: 1, Resource: "a"})
			s.event(resmon.Event{Kind: resmon.Failing, Number: 1, Resource: "a", Reason: reason, Blameless: want == failover.OutcomeHalted})
			list := s.reports.take().List
			if len(list) != 2 || list[1].Event.Outcome != want || list[1].Event.Text != reason {
				t.Errorf("%+v", list)
			}
		})
	}
}

// A start that the guardian refused is no failure, and a program cannot claim that in its output.
func TestRefusedStart(t *testing.T) {
	for blameless, want := range map[bool]failover.Outcome{false: failover.OutcomeFailed, true: failover.OutcomeHalted} {
		s := newExecutor(&Engine{})
		s.inc = 1
		s.runs["a"] = &run{number: 1, local: 1}
		s.given[1] = failover.Action{Kind: failover.ActionOnline, Resource: "a", Number: 1}
		s.event(resmon.Event{Kind: resmon.OnlineFailed, Number: 1, Resource: "a", Reason: guard.LeaseOver, Blameless: blameless})
		if list := s.reports.take().List; len(list) != 1 || list[0].Event.Outcome != want {
			t.Errorf("blameless %t: %+v", blameless, list)
		}
	}
}
