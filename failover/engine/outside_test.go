package engine

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/health"
	"clusd/resmon"
	"clusd/resmon/types"
)

// The verdict and the time of a stop reach the planner, which waits for a lost node. A stop that
// ends later still is an event and a finding for a while.
func TestTakeoverWaitsForOutsideWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, 3, 1000, 3)
		w.group("g", "r1")
		first, last := w.list[0], w.list[2]
		last.mon.Script(func(c resmon.Command) fakemon.Behaviour {
			if c.Kind == resmon.Offline {
				return fakemon.Behaviour{Delay: 20 * time.Second}
			}
			return fakemon.Behaviour{}
		})
		first.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 3})
		first.do(online("g"))
		first.until(failover.GroupOnline, 3)
		last.mon.Report(resmon.Event{Kind: resmon.StatusText, Resource: "r1", Facts: &types.Facts{Work: &types.Work{Outside: true, Reason: "a test"}}})
		first.untilResource("the default wait", func(l *failover.ResourceLive) bool { return l.OutsideWait > 10_000 && l.OutsideWait < 13_000 })
		first.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
		time.Sleep(20 * time.Second)
		first.until(failover.GroupOffline, 3)
		first.do(online("g"))
		first.until(failover.GroupOnline, 3)

		last.die()
		first.eventually("why explains the wait", func(tx *registry.Tx) bool {
			var a Answer
			return first.e.why(tx, "g", &a, runningResources{}) == nil && strings.Contains(a.Waits, "the group waits 29.")
		})
		time.Sleep(25 * time.Second)
		if started := slices.Concat(first.kinds(), w.list[1].kinds()); slices.Contains(started, resmon.Online) {
			t.Errorf("the other nodes got %v", started)
		}
		time.Sleep(15 * time.Second)
		first.until(failover.GroupOnline, 0)

		w.must(last.mon.Stop(t.Context()))
		last.start()
		last.mon.Report(resmon.Event{Kind: resmon.StoppedLate, Resource: "r1", Duration: 40 * time.Second})
		first.untilHistory("may have run twice")
		found := func() bool {
			s, err := first.e.Health(t.Context())
			w.must(err)
			return slices.ContainsFunc(health.Assess(s).Problems, func(p health.Problem) bool { return p.Kind == health.StoppedLate })
		}
		if !found() {
			t.Error("the overlap is no finding")
		}
		if time.Sleep(health.OverlapWindow + time.Minute); found() {
			t.Error("the finding stays")
		}
	})
}
