package engine

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/failover/query"
	"clusd/resmon"
)

// eventually waits until cond holds in a transaction of the node.
func (m *machine) eventually(what string, cond func(tx *registry.Tx) bool) {
	m.w.t.Helper()
	for end, done := time.Now().Add(limit), false; !done; <-time.After(2 * time.Millisecond) {
		err := m.db.Local(func(tx *registry.Tx) error { done = cond(tx); return nil })
		if time.Now().After(end) {
			m.w.t.Fatalf("timed out until %s (%v)", what, err)
		}
	}
}

// untilResource waits until the live record of the resource r1 satisfies cond.
func (m *machine) untilResource(what string, cond func(l *failover.ResourceLive) bool) {
	m.w.t.Helper()
	m.eventually(what, func(tx *registry.Tx) bool {
		l, err := peek[failover.ResourceLive](tx, resourceRecord("r1"))
		return err == nil && l != nil && cond(l)
	})
}

func (m *machine) untilHistory(text string) {
	m.w.t.Helper()
	m.eventually("the history has "+text, func(tx *registry.Tx) bool {
		list, _ := history(tx, query.Question{})
		return slices.ContainsFunc(list, func(e Entry) bool { return strings.Contains(e.Action.Text+" "+e.Action.Reason.Cause, text) })
	})
}

// kinds returns the commands that the node's monitor got for r1, except for Configure and routine probes.
func (m *machine) kinds() (list []resmon.Kind) {
	for _, c := range m.mon.Done() {
		if c.Resource.ID == "r1" && c.Kind != resmon.Configure && !c.Routine {
			list = append(list, c.Kind)
		}
	}
	return list
}

// service makes r1 a Generic Service, which can run without the cluster.
func (w *world) service(name string) {
	w.t.Helper()
	w.must(w.list[0].db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
		if kind, _ := tx.String(key, schema.ValType); err == nil && kind != "Generic Service" {
			err = tx.SetString(key, schema.ValType, "Generic Service")
		}
		private, _, createErr := tx.CreateKey(key, schema.KeyParameters, nil)
		return errors.Join(err, createErr, tx.SetString(private, "ServiceName", name))
	}))
}

func (w *world) stopTime(ms uint32) {
	w.t.Helper()
	w.must(w.list[0].db.Update(w.t.Context(), w.who, func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, schema.KeyGroups+`\g\`+schema.KeyParameters, nil)
		return errors.Join(err, tx.SetDWord(key, failover.ValueCleanStopTime, ms))
	}))
}

func online(group string) failover.Request {
	return failover.Request{Kind: failover.RequestOnlineGroup, Object: group}
}

// A leftover that cannot be stopped starts nowhere. Its node joins, runs another group and is not
// fenced.
func TestLeftoverBlocksItsGroupOnly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, 1, 1000, 3)
		w.group("g", "r1")
		w.group("h", "r2")
		m := w.list[0]
		m.do(online("g"))
		m.do(online("h"))
		m.until(failover.GroupOnline, 1)
		m.die()
		w.must(m.mon.Stop(t.Context()))
		var fixed atomic.Bool
		w.left = []string{"r1"}
		w.script = func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Fail: c.Resource.ID == "r1" && !fixed.Load()}
		}
		m.start()
		m.mon.Watchdog()
		m.ready()
		m.until(failover.GroupFailed, 1)
		m.eventually("r2 runs, and r1 is named", func(tx *registry.Tx) bool {
			lines, err := m.e.Blocked(tx)
			return err == nil && len(lines[1]) == 1 && strings.Contains(lines[1][0], `"r1" (Generic Application) may run on NODE1`) &&
				slices.Contains(m.mon.Running(), "r2")
		})
		if slices.Contains(m.kinds(), resmon.Online) || m.e.executor.fenced.Load() != 0 {
			t.Errorf("commands for r1: %v; fenced incarnation: %d", m.kinds(), m.e.executor.fenced.Load())
		}
		fixed.Store(true)
		m.until(failover.GroupOnline, 1)
	})
}

// The other node is probed before the first start, and again only after a property has changed.
func TestProbeBeforeFirstStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first, second := w.list[0], w.list[1]
		first.eventually("the second node has finished the sweep with which it joins", func(tx *registry.Tx) bool {
			l, err := first.e.ViewNode(tx, 2)
			return err == nil && l != nil && !l.Unchecked
		})
		second.mon.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Active: c.Kind == resmon.Check} })
		w.group("g", "r1")
		var want []resmon.Kind
		for _, name := range []string{"web", "", "db"} {
			if name != "" {
				w.service(name)
				want = append(want, resmon.Check, resmon.Offline)
			}
			first.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1})
			first.do(online("g"))
			first.until(failover.GroupOnline, 1)
			if got := second.kinds(); !slices.Equal(got, want) {
				t.Fatalf("after %q the other node got %v, want %v", name, got, want)
			}
			first.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
			first.until(failover.GroupOffline, 1)
		}
		first.untilHistory("r1: proved stopped on NODE2")
	})
}

// An Online that was committed before its node found a stray never reaches the monitor, and neither does
// the Terminate that may follow.
func TestStartRefusedForStray(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		x := newExecutor(&Engine{db: m.db, mon: m.mon, node: 1})
		x.inc, x.left["r1"] = 7, &stray{runs: true, pause: 1, reason: "it hangs"}
		x.begin(failover.Action{Kind: failover.ActionOnline, Resource: "r1", Number: 1})
		x.begin(failover.Action{Kind: failover.ActionTerminate, Resource: "r1", Number: 2})
		q := x.reports.queue
		if len(m.kinds()) > 0 || len(q) != 3 || q[0].Event.Kind != failover.EventStray || q[1].Event.Outcome != failover.OutcomeStopped {
			t.Errorf("commands %v, reports %+v", m.kinds(), q)
		}
	})
}

// A node stops a resource that the database places on another node, and the history says so.
func TestMisplacedIsStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.do(online("g"))
		m.until(failover.GroupOnline, 1)
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error { // as a damaged leader would
			l, err := view[failover.ResourceLive](tx, resourceRecord("r1"))
			if err != nil {
				return err
			}
			l.At.Node = 2
			return put(tx, resourceRecord("r1"), l)
		}))
		m.untilHistory("the database does not place it here")
		m.untilHistory("r1: proved stopped on NODE1")
		if on := m.mon.Running(); slices.Contains(on, "r1") {
			t.Errorf("the node runs %v", on)
		}
	})
}

// The monitor gets the committed stop time, and the planner shortens its wait only after Configured.
func TestStopTimeReachesMonitor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		w.stopTime(20_000)
		m := w.list[0]
		m.do(online("g"))
		m.until(failover.GroupOnline, 1)
		passed := func(kind resmon.Kind, d time.Duration) func(*registry.Tx) bool {
			return func(*registry.Tx) bool {
				return slices.ContainsFunc(m.mon.Done(), func(c resmon.Command) bool {
					return c.Kind == kind && c.Resource.Group == "g" && c.Resource.StopTime == d
				})
			}
		}
		m.eventually("Online has the stop time", passed(resmon.Online, 20*time.Second))
		m.mon.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: c.Kind == resmon.Configure} })
		w.stopTime(1000)
		m.eventually("Configure has the stop time", passed(resmon.Configure, time.Second))
		m.untilResource("the planner keeps the old wait", func(l *failover.ResourceLive) bool { return l.StopTime == 1000 && l.StopWait == 20_000 })
		m.mon.Release()
		m.untilResource("the planner has the new wait", func(l *failover.ResourceLive) bool { return l.StopWait == 1000 })
	})
}

// After the end of a lease the group waits for its stop time, and why says so.
func TestTakeoverWaitsForCleanStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, 3, 1000, 3)
		w.group("g", "r1")
		w.stopTime(failover.MaxStopTime)
		first, last := w.list[0], w.list[2]
		first.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 3})
		first.do(online("g"))
		first.until(failover.GroupOnline, 3)
		last.die()
		first.eventually("why explains the wait", func(tx *registry.Tx) bool {
			var a Answer
			return first.e.why(tx, "g", &a, runningResources{}) == nil && a.Owner != 3 && strings.Contains(a.Waits, "CleanStopTime of 10m0s")
		})
		if started := slices.Concat(first.kinds(), w.list[1].kinds()); slices.Contains(started, resmon.Online) {
			t.Errorf("the other nodes got %v", started)
		}
		w.must(last.mon.Stop(t.Context()))
		last.start()
		first.until(failover.GroupOnline, 0)
	})
}

func TestIdentity(t *testing.T) {
	const machine, agent = "Virtual Machine", "ocf:heartbeat:nginx"
	for _, c := range []struct {
		kind, property string
		counts         bool
	}{
		{"Generic Application", "CommandLine", false},
		{"Generic Service", "ServiceName", true},
		{"Generic Service", "HealthCheck", false},
		{"Container", "HealthCheckStartTime", false},
		{"IP Address", "address", true},
		{"IP Address", "DhcpAddress", false},
		{machine, "Domain", true},
		{machine, "MigratedFrom", false},
		{agent, "configfile", true},
	} {
		if differ := identity(c.kind, resmon.Properties{c.property: "a"}) != identity(c.kind, resmon.Properties{c.property: "b"}); differ != c.counts {
			t.Errorf("%s of %s changes the identity: %t", c.property, c.kind, differ)
		}
	}
}
