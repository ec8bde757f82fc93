package agent

import (
	"testing"
	"time"

	"clusd/internal/api/drbd"
)

func (w *world) awaitComparison(t *testing.T, number uint64) {
	t.Helper()
	w.until(t, "the comparison has ended", func() bool { return min(w.nodes[0].report.Compared, w.nodes[1].report.Compared) >= number })
}

func TestComparisonFindsDifferenceAndRepairEndsIt(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, primary, secondary *node) {
		t.Helper()
		w.orderComparison()
		w.awaitComparison(t, 1)
		if r := primary.report; r.DifferingBytes != 0 || r.Comparison != "" || r.ComparedAt.IsZero() {
			t.Errorf("equal copies give %+v", r)
		}
		w.decayed = true
		secondary.device.data ^= garbage
		w.orderComparison()
		w.awaitComparison(t, 2)
		w.never(t, "the difference is forgotten", func() bool { return primary.report.DifferingBytes != blockKiB<<10 })
		good := primary.device.data & garbage
		w.orderRepair()
		w.until(t, "the difference has ended", func() bool { return w.healthy() && primary.meta.dirty == 0 && primary.report.DifferingBytes == 0 })
		if secondary.device.data&garbage != good {
			t.Error("the secondary has kept its block")
		}
		w.wantEvents(t, map[string]int{"compare": 2, "empty": 0, "demote": 0})
	})
}

func TestComparisonMeetsNoBadSector(t *testing.T) {
	for index := range 2 {
		inCalmWorld(t, func(t *testing.T, w *world, _, _ *node) {
			t.Helper()
			n := w.nodes[index]
			n.badSector = true
			w.orderComparison()
			w.never(t, "the copies part", func() bool { return !w.wire || w.seen["compare"] > 0 })
			if r := n.report; r.ReadError == "" || r.Comparison != drbd.ComparisonReads || !r.Usable() {
				t.Errorf("the copy reports %+v", r)
			}
			n.badSector = false
			w.awaitComparison(t, 1)
		})
	}
}

func TestInterruptedComparisonIsRepeated(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, _, _ *node) {
		t.Helper()
		w.orderComparison()
		w.until(t, "DRBD compares", func() bool { return w.nodes[0].comparing })
		w.nodes[0].hangUp(listening)
		w.awaitComparison(t, 1)
		w.wantEvents(t, map[string]int{"compare": 2, "resume the comparison": 1})
		w.orderComparison()
		w.awaitComparison(t, 2)
		w.wantEvents(t, map[string]int{"compare": 3, "resume the comparison": 1})
	})
}

func TestComparisonFollowsSchedule(t *testing.T) {
	inCalmWorld(t, func(t *testing.T, w *world, _, _ *node) {
		t.Helper()
		const interval = 10 * time.Minute
		w.compareInterval, w.idle = interval, true
		w.reconfigure()
		for number := range uint64(2) {
			w.runFor(t, interval-time.Minute)
			if c := w.record.Chores; c.Ordered != number {
				t.Fatalf("before the end of the interval, the chores are %+v", c)
			}
			w.awaitComparison(t, number+1)
		}
	})
}
