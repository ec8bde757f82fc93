package clusdb

import (
	"errors"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Retention periods for cached raft entries and watch events. They are short because long-lived
// objects that are allocated while the heap is large fragment it.
const (
	trimTicks    = 5 * electionTicks   // default 1 s: drop entries that all replicas have
	cleanupTicks = 150 * electionTicks // default 30 s: drop data kept for lagging readers after 1 to 2 periods
	dayTicks     = 24 * 120 * cleanupTicks
)

// trimMemory is called at each tick and drops expired entries, changes and listings. Once a day it
// requests a snapshot if the log has many entries.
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
	// Drop even the last few entries: each can pin heap pages.
	return errors.Join(n.log.Shrink(n.replicatedIndex, 0), n.log.Expire(n.trimmableIndex, n.db.logMemory/8))
}

// replicatedIndex returns the index that all replicas have and this one has applied. A follower
// does not know it, and uses the end of its log of a few seconds ago. If it becomes leader,
// replicas that are further behind get a snapshot.
func (n *raftNode) replicatedIndex() uint64 {
	upTo := n.db.applied()
	if !n.leading {
		return min(upTo, n.recentLastIndexes[0])
	}
	m := n.db.members.Load()
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if !m.IsStore(id) {
			upTo = min(upTo, p.Match)
		}
	})
	return upTo
}

// trimmableIndex returns the index up to which entries may be dropped from memory. Within a memory
// limit, the leader keeps the entries after a snapshot that a replica is receiving. Otherwise that
// replica would need one snapshot after another while the cluster is busy.
func (n *raftNode) trimmableIndex() uint64 {
	upTo := n.db.applied()
	if !n.leading || n.log.MemorySize() > 4*n.db.logMemory {
		return upTo
	}
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		switch {
		case n.db.members.Load().IsStore(id): // it takes no entries
		case p.State == tracker.StateSnapshot:
			upTo = min(upTo, p.PendingSnapshot)
		case p.State == tracker.StateProbe && n.ticks-n.heard[id] < heardTicks: // it needs entries from memory, or those after the next snapshot
			upTo = min(upTo, max(p.Next-1, n.log.SnapshotIndex()))
		}
	})
	return upTo
}
