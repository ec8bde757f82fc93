package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/workload/drbd/rule"
)

// These tests hold a disk that nothing writes to a budget of no stamps and no commits.

// runFor runs the model for a virtual time. Its supervisors wake even if nothing has changed.
func (w *world) runFor(t *testing.T, d time.Duration) {
	t.Helper()
	for _, n := range w.nodes {
		n.instanceHost.idle = nil
	}
	end := time.Now().Add(d)
	w.until(t, "the time has passed", func() bool { return time.Now().After(end) })
}

// checkIdleMinute lets the disk settle, and then counts its writes during one virtual minute.
func (w *world) checkIdleMinute(t *testing.T) {
	t.Helper()
	w.idle = true
	w.runFor(t, 2*time.Minute)
	stamps := func() uint32 { return w.nodes[0].device.Stamp + w.nodes[1].device.Stamp }
	stampsBefore, commitsBefore := stamps(), w.version+w.reports
	w.seen = map[string]int{}
	w.runFor(t, time.Minute)
	if written, commits := stamps()-stampsBefore, w.version+w.reports-commitsBefore; written > 0 || commits > 0 {
		t.Errorf("an idle minute has %d stamps and %d commits, want none", written, commits)
	}
}

func TestIdleDiskWritesNothing(t *testing.T) {
	for name, slow := range map[string]bool{"quick devices": false, "slow devices": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := calmWorld(t)
				primary, secondary := w.healthyPair(t)
				primary.slow, secondary.slow = slow, slow
				w.idle = true
				w.until(t, "no write is in flight", func() bool { return primary.flight.block == 0 })
				before := [2]uint32{w.nodes[0].device.Stamp, w.nodes[1].device.Stamp}
				w.block <<= 1
				primary.submit(w.block)
				w.checkIdleMinute(t)
				for i, n := range w.nodes {
					if recorded := w.record.Copies[i].Stamp; recorded <= before[i] || recorded != n.device.Stamp {
						t.Errorf("%s had the stamp %d before the last write, and has %d; the record has %d", n.name, before[i], n.device.Stamp, recorded)
					}
				}
			})
		})
	}
}

func TestFailingConnectionWritesNothing(t *testing.T) {
	checkRetries := func(t *testing.T, w *world) {
		t.Helper()
		w.checkIdleMinute(t)
		if w.seen["connect"] < 2 {
			t.Errorf("the minute has only %d attempts to connect", w.seen["connect"])
		}
	}
	t.Run("the port is taken", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := calmWorld(t)
			_, secondary := w.healthyPair(t)
			secondary.portTaken = true
			secondary.hangUp(unconfigured)
			checkRetries(t, w)
			secondary.portTaken = false
			w.healthyPair(t)
		})
	})
	t.Run("DRBD refuses on both nodes", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := calmWorld(t)
			w.adopt()
			w.nodes[1].device.current = w.newID() // the copies are unrelated
			w.until(t, "both are refused", func() bool { return w.nodes[0].facts().Refused && w.nodes[1].facts().Refused })
			checkRetries(t, w)
		})
	})
}

// The supervisor's first attempt may be the one that reaches the device, before the second write.
func TestLateStampCoversNoLaterWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		n, _ := w.healthyPair(t)
		w.checkIdleMinute(t)
		s := n.supervisor
		s.disk.backing = &modelBacking{p: &process{n: n}, count: n.device.Stamp} // for calls from the test
		n.slow = true
		for range 2 {
			n.writtenKiB += blockKiB
			time.Sleep(stampInterval)
			s.stamp(t.Context(), rule.Counters{WrittenKiB: n.writtenKiB})
		}
		n.landStamp()
		n.slow = false
		late := n.device.Stamp
		w.checkIdleMinute(t)
		if recorded := w.record.Copies[n.index].Stamp; recorded != late+1 {
			t.Errorf("the record has the stamp %d after the late stamp %d, want one more", recorded, late)
		}
	})
}

// Each case breaks one condition under which DESIGN.md lets a Connect skip its swap.
func TestConnectSwapsUnlessItIsRetry(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *supervisor, *rule.Step){
		"another action":   func(_ *testing.T, _ *supervisor, step *rule.Step) { step.Action = rule.Promote },
		"a changed record": func(_ *testing.T, s *supervisor, _ *rule.Step) { s.record.Alone = true },
		"a new stamp":      func(_ *testing.T, _ *supervisor, step *rule.Step) { step.Record.Copies[0].Stamp++ },
		"a lock":           func(_ *testing.T, s *supervisor, _ *rule.Step) { s.facts.Locked = true },
		"a swap in doubt": func(t *testing.T, s *supervisor, step *rule.Step) {
			t.Helper()
			s.env.(*process).n.isolated = true
			wantError(t, s.swap(t.Context(), step.Record), errTimeout.Error())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := calmWorld(t)
				_, n := w.healthyPair(t)
				n.portTaken = true
				n.hangUp(unconfigured)
				w.until(t, "a retry is next", func() bool { return n.supervisor.retriesConnect(n.nextStep()) })
				s, step := n.supervisor, n.nextStep()
				s.env = &process{n: n} // for calls from the test
				change(t, s, &step)
				if s.retriesConnect(step) {
					t.Error("the step skips its swap")
				}
			})
		})
	}
}
