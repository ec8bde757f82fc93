package agent

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// These tests give the model faults that last.

// inCalmWorld runs a test on a healthy disk, and counts the events from then on.
func inCalmWorld(t *testing.T, test func(t *testing.T, w *world, primary, secondary *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := calmWorld(t)
		primary, secondary := w.healthyPair(t)
		w.seen = map[string]int{}
		test(t, w, primary, secondary)
	})
}

// insertBlank switches a node on with an empty disk.
func (n *node) insertBlank() {
	n.restore(image{Backing: rule.Backing{Content: rule.Blank}})
	n.off = false
}

func (w *world) wantEvents(t *testing.T, want map[string]int) {
	t.Helper()
	for event, count := range want {
		if w.seen[event] != count {
			t.Errorf("the event %q has happened %d times, want %d", event, w.seen[event], count)
		}
	}
}

func TestBadSectorDoesNotStopSourceOfFullCopy(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		primary.badSector = true
		secondary.insertBlank()
		w.until(t, "the sector is reported", func() bool { return primary.report.ReadError != "" })
		w.never(t, "the primary stops serving", func() bool { return !primary.serving || primary.frozen })
		w.wantEvents(t, map[string]int{"bad sector met": 0})
		if r := primary.report; r.Apart != drbd.ApartToRead || !strings.Contains(r.ReadError, primary.placement().Device) {
			t.Errorf("the primary reports %+v", r)
		}
		if r := secondary.report; !r.Incomplete || strings.Contains(r.Detail, "cannot reach") {
			t.Errorf("the secondary reports %+v", r)
		}
		primary.badSector = false
		w.healthyPair(t)
	})
}

// No reading precedes a small resync, so DRBD meets the sector once.
func TestResyncCostsSourceItsDiskOnlyOnce(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		secondary.crash()
		w.until(t, "the primary serves alone", func() bool { return w.record.Alone && !primary.frozen })
		primary.badSector = true
		primary.meta.dirty |= garbage
		primary.flush()
		secondary.off = false
		w.until(t, "the disk drops out", func() bool { return primary.disk == rule.DiskDetached })
		w.until(t, "it is attached and connected again", func() bool { return primary.disk != rule.DiskDetached && primary.linked() })
		w.stalled = stalledSupervisor << primary.index
		w.never(t, "DRBD reads before the supervisor can disconnect", func() bool { return primary.disk == rule.DiskDetached })
		w.stalled = 0
		w.until(t, "the primary serves again", func() bool { return w.serves() && w.record.Alone && primary.report.ReadError != "" })
		w.never(t, "the primary stops serving", func() bool { return !primary.serving })
		w.wantEvents(t, map[string]int{"bad sector met": 1})
		primary.badSector = false
		w.healthyPair(t)
	})
}

func TestSmallResyncNeedsNoReading(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		secondary.crash()
		w.until(t, "the primary serves alone", func() bool { return w.record.Alone && !primary.frozen })
		secondary.off = false
		w.healthyPair(t)
		w.wantEvents(t, map[string]int{"read": 0, "pause": 0})
	})
}

func TestLinkThatDropsLargePacketsIsTriedEverMoreRarely(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		secondary.crash()
		w.until(t, "the primary has written alone", func() bool { return w.record.Alone && primary.meta.dirty != 0 })
		w.narrow, w.idle, secondary.off = true, true, false
		for _, want := range []int{1, 2, 4, 8, 10, 10} {
			w.until(t, "the link is blocked", func() bool { return primary.clogged })
			w.until(t, "the resync is ended", func() bool { return primary.phase == unconfigured && primary.report.Apart == drbd.ApartStalled })
			pause := primary.supervisor.resync.backoff
			w.until(t, "the primary connects", func() bool { return primary.phase != unconfigured })
			if pause.delay != time.Duration(want)*time.Minute || time.Now().Before(pause.until) {
				t.Fatalf("it has connected %v before the end of a pause of %v, want a pause of %d min", time.Until(pause.until), pause.delay, want)
			}
		}
		primary.endLastingFaults()
		w.healthyPair(t)
	})
}

func TestSlowResyncIsNotEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSupervisor(&process{n: calmWorld(t).nodes[0]}, "a", runDirectory{machine: linux{}}, &config{})
		s.facts.Sending, s.counters.OutOfSyncKiB = true, 1000
		look := func(count int) {
			for range count {
				s.watchResync()
				time.Sleep(time.Second)
			}
		}
		for range 100 {
			look(9)
			s.counters.OutOfSyncKiB--
		}
		look(1)
		time.Sleep(time.Hour) // the node was paused
		look(1)
		if s.resync.delay != 0 {
			t.Fatal("a resync that advances was ended")
		}
		look(11)
		if s.resync.reason != drbd.ApartStalled {
			t.Error("a resync that stands still was not ended")
		}
	})
}
