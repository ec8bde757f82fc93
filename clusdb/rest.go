package clusdb

import (
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// What a copy keeps in memory for others, or to be faster, and when it lets go of that. The sooner the better: what is made to last while
// the heap is large stays spread over all of it.
const (
	trimTicks    = 5 * electionTicks   // 1 s by default: entries that nobody lacks are let go of
	cleanupTicks = 150 * electionTicks // 30 s by default: what is kept for who is behind is let go of after this, or twice this
	dayTicks     = 24 * 120 * cleanupTicks
)

// trimMemory is called at each tick. Once a day it has a log of many small entries shortened.
func (n *raftNode) trimMemory() error {
	if n.ticks%dayTicks == 0 && n.log.EntriesSinceSnapshot() > n.db.logEntries {
		n.db.snapshotter.wantSnapshot()
	}
	if n.ticks%trimTicks != 0 {
		return nil
	}
	copy(n.recentLastIndexes[:], n.recentLastIndexes[1:])
	n.recentLastIndexes[len(n.recentLastIndexes)-1] = n.log.Last()
	if n.ticks%cleanupTicks != 0 {
		return n.log.Shrink(n.replicatedIndex, n.db.logMemory/64)
	}
	n.db.feed.expire()
	n.db.listings.Clear()
	// Also the last few entries: each may keep pages of the heap from being given back.
	return errors.Join(n.log.Shrink(n.replicatedIndex, 0), n.log.Expire(n.trimmableIndex, n.db.logMemory/8))
}

// replicatedIndex is up to where all copies have the log, and this one has applied it. A follower does not know, and may have to lead: it takes the end of some
// seconds ago. Who is further behind than that when the leader changes gets a snapshot.
func (n *raftNode) replicatedIndex() uint64 {
	upTo := n.db.applied()
	if !n.leading {
		return min(upTo, n.recentLastIndexes[0])
	}
	n.rn.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) { upTo = min(upTo, p.Match) })
	return upTo
}

// trimmableIndex is up to where entries may go from memory: those that are applied, but for what a copy needs next that is getting a snapshot, or has just got
// one. Without them it would need another snapshot, and again, for as long as the cluster is busy. There is a bound to that.
func (n *raftNode) trimmableIndex() uint64 {
	upTo := n.db.applied()
	if !n.leading || n.log.MemorySize() > 4*n.db.logMemory {
		return upTo
	}
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		switch {
		case p.State == tracker.StateSnapshot:
			upTo = min(upTo, p.PendingSnapshot)
		case p.State == tracker.StateProbe && n.ticks-n.heard[id] < heardTicks: // what it lacks is in memory, or behind a snapshot that is due
			upTo = min(upTo, max(p.Next-1, n.log.SnapshotIndex()))
		}
	})
	return upTo
}
