package clusdb

import (
	"slices"
	"testing"

	"clusd/clusdb/pb"
)

// Every node learns of a follower's stalled or full disk, and of its recovery. That includes the
// other follower, to which raft sends nothing.
func TestAllNodesKnowOfABadDisk(t *testing.T) {
	t.Parallel()
	bubble(t, 1, func(w *world) {
		d := &disks{}
		w.hook = d.hook
		a, b, c := w.three()
		w.lead(a)
		allSee := func(what string, want DiskCondition) {
			t.Helper()
			w.until(what, func() bool {
				return !slices.ContainsFunc([]*DB{a, b, c}, func(db *DB) bool {
					return !slices.Equal(db.NodeFacts(), []NodeFact{{Node: 1}, {Node: 2}, {Node: 3, Disk: want}})
				})
			})
		}
		allSee("all disks are well", DiskWell)
		end := d.stall(c.copyID())
		defer end()
		written := writeLater(a)
		allSee("the stall is known", DiskStalled)
		if s, err := c.Status(); err != nil || s.Copies[2].Disk != DiskStalled {
			t.Errorf("status of the stalled node: %+v, %v", s.Copies, err)
		}
		end()
		allSee("the stall is over", DiskWell)
		if err := <-written; err != nil {
			t.Error(err)
		}
		w.full.Store(c.copyID(), true)
		allSee("the full disk is known", DiskFull)
		w.crash(3)
		w.until("the report of a lost node expires", func() bool { return b.diskOf(3) == DiskWell })
	})
}

// The worst condition that a frame states counts. An older release sets only Full.
func TestDiskConditionOfAFrame(t *testing.T) {
	t.Parallel()
	db := openedAs(t, formed(t), defaultInternals())
	for want, f := range map[DiskCondition]*pb.Frame{
		DiskWell: {}, DiskLow: {Low: true}, DiskFull: {Full: true}, DiskStalled: {Stalled: true, Full: true, Low: true},
	} {
		if db.disks.receive(9, f); db.diskOf(9) != want {
			t.Errorf("%v: got %q, want %q", f, db.diskOf(9), want)
		}
	}
}
