package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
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
	"clusd/internal/api/health"
	"clusd/resmon"
	"clusd/resmon/types"
)

func (m *machine) readiness(context.Context) (map[string]health.Obstacle, error) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	return maps.Clone(m.obstacles), nil
}

func (m *machine) setObstacles(obstacles map[string]health.Obstacle) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	m.obstacles = obstacles
}

// report returns the health of the cluster, and its findings about resources as lines.
func (m *machine) report() (health.Report, string) {
	m.w.t.Helper()
	s, err := m.e.Health(m.w.t.Context())
	m.w.must(err)
	r := health.Assess(s)
	lines := ""
	for _, p := range slices.Concat(r.Problems, r.Notes) {
		if p.Object.Class == health.ClassResource {
			lines += fmt.Sprintf("%s: %s\n", p.Kind, p.Finding())
		}
	}
	return r, lines
}

func (m *machine) routineProbes() (count int) {
	for _, c := range m.mon.Done() {
		if c.Routine && c.Resource.ID == "r1" {
			count++
		}
	}
	return count
}

// standbyWorld has the service r1 online on the first node. The second one finds a copy of it while
// the result is true.
func standbyWorld(t *testing.T) (w *world, copyRuns *atomic.Bool) {
	t.Helper()
	w = newWorld(t, 2)
	return w, w.addService()
}

func (w *world) addService() (copyRuns *atomic.Bool) {
	w.t.Helper()
	copyRuns = &atomic.Bool{}
	w.group("g", "r1")
	w.service("a")
	w.list[1].mon.Script(func(c resmon.Command) fakemon.Behaviour {
		if c.Resource.ID == "r1" && (c.Kind == resmon.Offline || c.Kind == resmon.Terminate) {
			copyRuns.Store(false)
		}
		return fakemon.Behaviour{Active: c.Resource.ID == "r1" && copyRuns.Load()}
	})
	w.list[0].do(online("g"))
	w.list[0].until(failover.GroupOnline, 1)
	return copyRuns
}

const round = time.Minute + 5*time.Second

// A healthy cluster gets one probe a minute on the standby, and no stop and no report.
func TestStandbySparesHealthyCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		owner, standby := w.list[0], w.list[1]
		time.Sleep(round)
		probes, commands := standby.routineProbes(), len(standby.kinds())
		reports, _ := standby.e.executor.reports.last()
		time.Sleep(3 * time.Minute)
		if got := standby.routineProbes() - probes; got != 3 || owner.routineProbes() != 0 || len(standby.kinds()) != commands {
			t.Errorf("%d probes on the standby, %d on the owner, commands %v", got, owner.routineProbes(), standby.kinds())
		}
		if now, _ := standby.e.executor.reports.last(); now != reports {
			t.Errorf("the standby has sent %d reports", now-reports)
		}
	})
}

func TestSecondCopyIsStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, copyRuns := standbyWorld(t)
		time.Sleep(round)
		copyRuns.Store(true)
		time.Sleep(round)
		if kinds := w.list[1].kinds(); copyRuns.Load() || kinds[len(kinds)-1] != resmon.Offline {
			t.Fatalf("the copy runs: %v; commands %v", copyRuns.Load(), kinds)
		}
		w.list[0].untilHistory("a copy was running, and was stopped")
		if kinds := w.list[0].kinds(); !slices.Equal(kinds, []resmon.Kind{resmon.Online}) {
			t.Errorf("the owner got %v", kinds)
		}
	})
}

// A script whose isalive sees the owner's copy is stopped once, and then reported. The standby stops
// copies again when the script has proved that it can tell the nodes apart.
func TestScriptSeesTheOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		owner, standby := w.list[0], w.list[1]
		w.group("g", "r1")
		w.must(owner.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetString(key, schema.ValType, typeScript))
		}))
		var alive atomic.Bool
		var stops atomic.Int32
		script := func(c resmon.Command) fakemon.Behaviour {
			if c.Resource.ID == "r1" && (c.Kind == resmon.Offline || c.Kind == resmon.Terminate) {
				stops.Add(1)
				alive.Store(false)
			}
			return fakemon.Behaviour{Active: c.Resource.ID == "r1" && alive.Load()}
		}
		standby.mon.Script(script)
		owner.do(online("g"))
		owner.until(failover.GroupOnline, 1)
		for i, step := range []struct {
			reload   bool
			alive    bool
			stops    int32
			reported bool
		}{
			{},
			{alive: true, stops: 1},
			{stops: 1}, // the owner has yet to notice the stop
			{alive: true, stops: 1, reported: true},
			{alive: true, stops: 1, reported: true},
			{stops: 1},
			{stops: 1},
			{reload: true, alive: true, stops: 1, reported: true},
			{stops: 1},
			{stops: 1},
			{alive: true, stops: 2},
		} {
			if step.reload {
				standby.replace()
				standby.mon.Script(script)
			}
			alive.Store(step.alive)
			time.Sleep(round)
			_, lines := owner.report()
			reported := strings.HasPrefix(lines, "in-danger: ") && strings.Contains(lines, "also seems to run on")
			if stops.Load() != step.stops || reported != step.reported || !reported && lines != "" {
				t.Fatalf("step %d: %d stops, and the findings %q", i, stops.Load(), lines)
			}
		}
	})
}

// A script whose isalive has always seen the owner's copy is reported at once, and is never
// stopped.
func TestNewScriptSeesTheOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		owner, standby := w.list[0], w.list[1]
		w.group("g", "r1")
		w.must(owner.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\r1`)
			return errors.Join(err, tx.SetString(key, schema.ValType, typeScript))
		}))
		standby.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Active: c.Resource.ID == "r1" && slices.Contains(owner.kinds(), resmon.Online)}
		})
		time.Sleep(2 * round)
		owner.do(online("g"))
		owner.until(failover.GroupOnline, 1)
		for _, wait := range []time.Duration{5 * time.Second, 3 * round} {
			time.Sleep(wait)
			_, lines := owner.report()
			stopped := slices.Contains(standby.kinds(), resmon.Offline) || slices.Contains(standby.kinds(), resmon.Terminate)
			if stopped || !strings.HasPrefix(lines, `in-danger: resource "r1" also seems to run on NODE2`) {
				t.Fatalf("after %v: the commands %v, and the findings %q", wait, standby.kinds(), lines)
			}
		}
	})
}

// A hazard is a warning, but the cluster still counts on the node.
func TestHazardOnStandby(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		w.list[1].setObstacles(map[string]health.Obstacle{"r1": {Problem: "it starts at boot", Doubt: true, Hazard: true}})
		time.Sleep(round)
		if _, found := w.list[0].report(); found != "in-danger: resource \"r1\" is in danger on NODE2: it starts at boot\n" || w.drainIsOutage("") {
			t.Errorf("findings %q; a drain is an outage: %v", found, w.drainIsOutage(""))
		}
	})
}

// The probes of a new resource begin after a minute, whenever the resource was created.
func TestSecondCopyOfNewResource(t *testing.T) {
	t.Parallel()
	for _, age := range []time.Duration{0, 65 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 2)
			time.Sleep(age)
			copyRuns := w.addService()
			copyRuns.Store(true)
			time.Sleep(round)
			if copyRuns.Load() {
				t.Errorf("the copy still runs in a cluster that was %v old", age)
			}
		})
	}
}

// Many resources are probed in a few ticks, and a deleted one loses its turn.
func TestStandbyTurns(t *testing.T) {
	x := &executor{standby: newStandby(), out: true}
	s := x.standby
	for i := range 1000 {
		s.add(fmt.Sprint(i))
		s.add("7")
	}
	s.remove("3")
	probes := map[string]int{}
	for range 2*roundTicks + spreadTicks {
		x.tickStandby()
		count := 0
		for id := s.next(); id != ""; id = s.next() {
			probes[id]++
			count++
		}
		if count > 110 {
			t.Fatalf("%d probes in tick %d", count, s.ticks)
		}
	}
	maps.DeleteFunc(probes, func(_ string, count int) bool { return count != 2 })
	if len(probes) != 999 || len(s.turns) != 999 || len(s.exists) != 999 {
		t.Errorf("%d resources were probed twice; %d turns of %d resources are left", len(probes), len(s.turns), len(s.exists))
	}
}

func TestCopyInMaintenanceStays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, copyRuns := standbyWorld(t)
		w.list[0].do(failover.Request{Kind: failover.RequestGroupMaintenance, Object: "g", Value: 1})
		copyRuns.Store(true)
		time.Sleep(2 * round)
		if !copyRuns.Load() {
			t.Error("the copy was stopped")
		}
	})
}

// The only copy is no second one. It is named, and stopped before the next start.
func TestCopyOfOfflineResource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, copyRuns := standbyWorld(t)
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		m.until(failover.GroupOffline, 1)
		copyRuns.Store(true)
		time.Sleep(2 * round)
		if _, found := m.report(); !copyRuns.Load() || !strings.HasPrefix(found, `started-by-hand: resource "r1" runs outside of the cluster on NODE2`) {
			t.Fatalf("the copy runs: %v; findings %q", copyRuns.Load(), found)
		}
		m.do(online("g"))
		m.until(failover.GroupOnline, 1)
		if copyRuns.Load() {
			t.Error("it runs twice")
		}
		time.Sleep(2 * sweepTick)
		if _, found := m.report(); found != "" {
			t.Errorf("findings %q", found)
		}
	})
}

// A probe that cannot tell is a note. It stops nothing, and the node can still take the group.
func TestFailingStandbyProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		m, standby := w.list[0], w.list[1]
		commands := len(standby.kinds())
		standby.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			fails := c.Routine && c.Resource.ID == "r1"
			return fakemon.Behaviour{Active: fails, Fail: fails}
		})
		time.Sleep(3 * round)
		if _, found := m.report(); !strings.HasPrefix(found, `may-not-start: resource "r1" may not start on NODE2: its probe fails`) || len(standby.kinds()) != commands {
			t.Fatalf("findings %q, commands %v", found, standby.kinds())
		}
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		m.until(failover.GroupOnline, 2)
		time.Sleep(4 * round)
		if _, found := m.report(); found != "" {
			t.Errorf("findings %q", found)
		}
	})
}

// What a probe misses is an obstacle until a later probe no longer does.
func TestProbeMissesSomething(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		w.list[1].mon.Report(resmon.Event{Kind: resmon.StatusText, Resource: "r1", Facts: &types.Facts{Lack: "no device"}})
		time.Sleep(5 * time.Second)
		if _, found := w.list[0].report(); found != "cannot-start: resource \"r1\" could not start on NODE2: no device\n" {
			t.Errorf("findings %q", found)
		}
		time.Sleep(2 * round)
		if _, found := w.list[0].report(); found != "" {
			t.Errorf("findings %q", found)
		}
	})
}

// An answer reaches the findings, the outlook and forecasts, and the next process corrects it.
func TestUnreadyStandby(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		m, standby := w.list[0], w.list[1]
		standby.setObstacles(map[string]health.Obstacle{"r1": {Problem: "the unit b.service is not installed"}})
		w.service("b")
		time.Sleep(5 * time.Second) // a change does not wait for the next round
		report, found := m.report()
		if found != "cannot-start: resource \"r1\" could not start on NODE2: the unit b.service is not installed\n" {
			t.Errorf("findings %q", found)
		}
		if reasons := report.Survives[0].Reasons; len(reasons) != 1 || reasons[0].Cause != health.LossUnready {
			t.Errorf("outlook %+v", report.Survives)
		}
		if !w.drainIsOutage("") || w.drainIsOutage("c") {
			t.Errorf("a drain is an outage: %v; after a correction: %v", w.drainIsOutage(""), w.drainIsOutage("c"))
		}
		if kinds := m.kinds(); !slices.Equal(kinds, []resmon.Kind{resmon.Online}) {
			t.Errorf("the owner got %v", kinds)
		}
		standby.setObstacles(nil)
		standby.replace()
		time.Sleep(round)
		if _, found = m.report(); found != "" {
			t.Errorf("findings %q", found)
		}
	})
}

func TestRepairEndsFindingSoon(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		w.list[1].setObstacles(map[string]health.Obstacle{"r1": {Problem: "the unit b.service is not installed"}})
		w.service("b")
		time.Sleep(5 * time.Second)
		_, before := w.list[0].report()
		w.list[1].setObstacles(nil)
		time.Sleep(6 * time.Second)
		if _, after := w.list[0].report(); before == "" || after != "" {
			t.Errorf("findings %q, and after the repair %q", before, after)
		}
	})
}

// A check that meets a resource before its properties are set does not make the node unready.
func TestPassingObstacleIsNotReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		time.Sleep(10 * time.Second)
		w.list[1].setObstacles(map[string]health.Obstacle{"r1": {Problem: "CommandLine is empty"}})
		w.service("b")
		time.Sleep(readinessDelay * 3 / 2)
		w.list[1].setObstacles(nil)
		for range 20 {
			if _, found := w.list[0].report(); found != "" {
				t.Fatalf("findings %q", found)
			}
			time.Sleep(readinessDelay / 4)
		}
	})
}

// The first check of a new process is no exception.
func TestPassingObstacleIsNotReportedAfterStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, _ := standbyWorld(t)
		w.list[1].setObstacles(map[string]health.Obstacle{"r1": {Problem: "CommandLine is empty"}})
		w.list[1].replace()
		time.Sleep(readinessDelay * 5 / 2) // the first check comes after two delays
		w.list[1].setObstacles(nil)
		for range 20 {
			if _, found := w.list[0].report(); found != "" {
				t.Fatalf("findings %q", found)
			}
			time.Sleep(readinessDelay / 4)
		}
	})
}

// drainIsOutage forecasts the drain of the first node, after a change of ServiceName unless that is "".
func (w *world) drainIsOutage(service string) bool {
	w.t.Helper()
	ctx := w.t.Context()
	d, err := w.list[0].e.BeginDryRun(ctx)
	w.must(err)
	if service != "" {
		w.must(d.Update(ctx, w.who, func(tx *registry.Tx) error {
			key, missing := tx.OpenKey(registry.Root, schema.KeyResources+`\r1\`+schema.KeyParameters)
			return errors.Join(missing, tx.SetString(key, "ServiceName", service))
		}))
	}
	_, _, _, err = d.DoExplained(ctx, w.who, failover.Request{Kind: failover.RequestPauseNode, Node: 1, Drain: true})
	w.must(err)
	f, err := d.Forecast(ctx)
	w.must(err)
	return f.Effects["g"].Outage
}
