package clusdb

import (
	"time"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// Cluster time is how long the cluster has had a leader. It is committed and never decreases. Each
// leader counts on from the last committed value with CLOCK_BOOTTIME, never with the wall clock. It
// is committed with changes that need it (AdvanceClusterTime), and otherwise every
// clusterTimeEvery, which is the most that a change of leader can lose.

const clusterTimeEvery = 30 * time.Second

// ClusterNow returns the cluster time that this leader would commit now, and its term. ok is false
// if Leads returns false.
func (db *DB) ClusterNow() (now time.Duration, term uint64, ok bool) {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	pos := db.pos.Load()
	if l.leader == nil || pos.Term != l.term {
		return 0, 0, false
	}
	clock := db.o.Clock()
	if !l.timed {
		l.timed, l.from, l.fromTime = true, clock, pos.Time
	}
	return max(l.fromTime+time.Duration(clock-l.from), pos.Time), l.term, true
}

// proposeClusterTime proposes the cluster time if it has not been committed recently.
func (n *raftNode) proposeClusterTime(pos *registry.Position) {
	now, _, ok := n.db.ClusterNow()
	if !ok || now < max(pos.Time, n.timed)+clusterTimeEvery || n.db.members.Load().Version < 2 {
		return
	}
	n.timed = now
	n.append(&pb.Op{Kind: pb.OpKind_OP_CLUSTER_TIME, Time: int64(now)})
}
