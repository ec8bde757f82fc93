package engine

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/resmon"
)

// The guardian's leftovers are stopped even if the node has a different database, which does not
// know them.
func TestLeftovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		m.die()
		w.must(m.mon.Stop(t.Context()))
		var tries atomic.Int32
		w.left = []string{"r1"}
		w.script = func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Fail: c.Kind == resmon.Terminate && tries.Add(1) == 1}
		}
		m.start()
		m.ready()
		if on := m.mon.Running(); slices.Contains(on, "r1") || tries.Load() != 2 {
			t.Errorf("the node is Up and runs %v; %d tries to stop it", on, tries.Load())
		}
	})
}

// A node that cannot read the resources to probe retries later.
func TestProbeAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.die()
		w.must(m.mon.Stop(t.Context()))
		var said heard
		w.log = zerolog.New(&said)
		w.set(func(p point) error {
			if p == onRead && !said.Load() {
				return errors.New("of a test")
			}
			return nil
		})
		m.start()
		m.ready()
		if done := m.mon.Done(); !said.Load() || len(done) == 0 || done[0].Kind != resmon.Check {
			t.Errorf("the node is Up after %+v", done)
		}
	})
}

// heard becomes true when the log reports that the resources could not be read.
type heard struct{ atomic.Bool }

func (h *heard) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("failed to read the resources to probe")) {
		h.Store(true)
	}
	return len(line), nil
}

// A service that the machine started itself is found before the cluster starts it, even on a new
// node with an empty replica.
func TestFoundOnNewNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1", "r2")
		w.script = func(c resmon.Command) fakemon.Behaviour {
			return fakemon.Behaviour{Active: c.Kind == resmon.Check && c.Resource.ID == "r1"}
		}
		m := w.add()
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 0)
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		m.until(failover.GroupOnline, 2)
		var got []resmon.Kind
		for _, c := range m.mon.Done() {
			if c.Resource.ID == "r1" {
				got = append(got, c.Kind)
			}
		}
		if want := []resmon.Kind{resmon.Check, resmon.Terminate, resmon.Online}; !slices.Equal(got, want) {
			t.Errorf("done with r1: %v, want %v", got, want)
		}
	})
}

// Nothing starts on a node that could not read the resources to probe when it came Up. The node
// retries the read.
func TestSearchAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.stop() // from here on the test drives the executor
		broken := true
		s := newExecutor(&Engine{db: m.db, mon: m.mon, node: 1, hook: func(p point) error {
			if p == onRead && broken {
				return errors.New("of a test")
			}
			return nil
		}})
		start := failover.Action{Kind: failover.ActionOnline, Resource: "r1", Group: "g"}
		s.applyChanges(t.Context(), nil, false)
		s.record(t.Context(), resourcesAt+"r1", nil) // comes with the order to start it
		s.retry()
		if !s.held(start) || s.left["r1"] != nil {
			t.Error("r1 starts, though it may run already")
		}
		broken = false
		s.retry()
		if r := s.left["r1"]; r == nil || !r.asked || !s.held(start) {
			t.Fatal("r1 is not looked for")
		}
		if s.clear(resmon.Event{Kind: resmon.Stopped, Resource: "r1"}); s.held(start) {
			t.Error("r1 does not start")
		}
	})
}

// A resource created while a node is active is not probed when the node loses its lease and
// rejoins, so its group can start.
func TestMadeWhileActive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"}) // the engine knows of it then
		m.until(failover.GroupOnline, 1)
		m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		m.until(failover.GroupOffline, 0)
		before := len(m.mon.Done())
		was, _ := m.db.RunLease()
		m.db.ReportStopped(was)
		for end := time.Now().Add(limit); ; <-time.After(time.Millisecond) {
			if now, until := m.db.RunLease(); now > was && until != 0 {
				break
			}
			if time.Now().After(end) {
				t.Fatal("the node does not rejoin")
			}
		}
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		for _, c := range m.mon.Done()[before:] {
			if c.Kind == resmon.Check && c.Resource.ID == "r1" {
				t.Error("r1 was looked for")
			}
		}
	})
}

// At startup only a few resources are probed at a time. They share one copy of the networks, which
// is read once.
func TestFewAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		most := slotsPerCPU * runtime.GOMAXPROCS(0)
		names := make([]string, 2*most)
		for i := range names {
			names[i] = fmt.Sprintf("r%03d", i)
		}
		w.group("g", names...)
		m := w.list[0]
		m.die()
		w.must(m.mon.Stop(t.Context()))
		w.script = func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: true} }
		m.start()
		for round := 1; round <= 2; round++ {
			for end := time.Now().Add(limit); len(m.mon.Done()) < round*most; <-time.After(time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("%d of %d were looked for", len(m.mon.Done()), len(names))
				}
			}
			done := m.mon.Done()
			if len(done) != round*most {
				t.Fatalf("%d are looked for at a time, want %d", len(done)-(round-1)*most, most)
			}
			if first, last := done[0].Resource.Networks, done[most-1].Resource.Networks; len(first) == 0 || &first[0] != &last[0] {
				t.Error("the networks were read for each resource")
			}
			if round == 2 {
				m.mon.Script(nil)
			}
			m.mon.Release()
		}
		m.ready()
	})
}

// Hanging probes, such as those of a dead server's disks, delay the others for only a few seconds.
func TestHangingKeepNoPlace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.script = func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: true} }
		s := newExecutor(&Engine{db: w.list[0].db, mon: w.list[0].mon, node: 1})
		most := slotsPerCPU * runtime.GOMAXPROCS(0)
		for i := range most + 1 {
			s.suspect(fmt.Sprint(i), false)
		}
		s.ask()
		last := s.left[fmt.Sprint(most)]
		for tick := range maxSlotTicks {
			if last.asked {
				t.Errorf("%d are dealt with at a time after %d ticks", most+1, tick)
			}
			s.retry()
		}
		if !last.asked || s.busy != 1 {
			t.Errorf("asked: %t, places taken: %d", last.asked, s.busy)
		}
		for i := range most + 1 {
			s.clear(resmon.Event{Kind: resmon.Stopped, Resource: fmt.Sprint(i)})
		}
		if s.busy != 0 {
			t.Errorf("%d slots were not released", s.busy)
		}
	})
}

// A failed stop is retried with a growing backoff, and each reason is logged once. The backoff
// stays short while the node is out of the cluster.
func TestCannotBeStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		var log bytes.Buffer
		s := newExecutor(&Engine{db: w.list[0].db, mon: w.list[0].mon, node: 1, log: zerolog.New(&log)})
		s.suspect("r1", true)
		s.ask()
		var tries []int
		for tick := range 200 {
			if tick == 185 {
				s.stopAll(1)
			}
			if s.left["r1"].asked {
				tries = append(tries, tick)
				reason := "it hangs"
				if tick > 100 {
					reason = "it hangs elsewhere"
				}
				s.clear(resmon.Event{Kind: resmon.NotStopped, Resource: "r1", Reason: reason})
			}
			s.retry()
		}
		if want := []int{0, 1, 3, 7, 15, 31, 63, 123, 183, 186, 191, 196}; !slices.Equal(tries, want) {
			t.Errorf("tried at %v, want %v", tries, want)
		}
		if n := strings.Count(log.String(), "cannot be stopped"); n != 2 {
			t.Errorf("said %d times:\n%s", n, log.String())
		}
		s.inc, s.out = 1, false
		former := s.succession()
		if former == nil {
			t.Fatalf("%d places are taken", s.busy)
		}
		next := newExecutor(&Engine{})
		if next.succeed(former); next.left["r1"] == nil {
			t.Error("a successor does not know of it")
		}
	})
}
