package clusdb

import (
	"time"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
)

// Cluster time is how long the cluster has had a leader: a committed value that never goes back. The leader of a term counts on
// from what was committed before it, by its CLOCK_BOOTTIME; no wall clock has a part in it. It is committed along with changes
// that need it (AdvanceClusterTime), and otherwise every clusterTimeEvery, which is the most that a change of leaders loses.

const clusterTimeEvery = 30 * time.Second

// ClusterNow is the cluster time that this node, which leads in term, would commit now. ok is false when Leads says so.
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

// proposeClusterTime proposes the cluster time when it has not been committed for long.
func (n *raftNode) proposeClusterTime(pos *registry.Position) {
	now, _, ok := n.db.ClusterNow()
	if !ok || now < max(pos.Time, n.timed)+clusterTimeEvery || n.db.members.Load().Version < 2 {
		return
	}
	n.timed = now
	n.append(&pb.Op{Kind: pb.OpKind_OP_CLUSTER_TIME, Time: int64(now)})
}
