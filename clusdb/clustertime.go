package clusdb

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
)

// Cluster time is how long the cluster has had a leader: a committed value that never goes back. The leader of a term counts on
// from what was committed before it, by its CLOCK_BOOTTIME; no wall clock has a part in it. It is committed along with changes
// that need it (AdvanceClusterTime), and otherwise every clusterTimeEvery, which is the most that a change of leaders loses.

const clusterTimeEvery = 30 * time.Second

// counters reads the counters.
func (t tree) counters() (*pb.Counters, error) {
	n := &pb.Counters{}
	b, _, err := t.get([]byte{spaceCounters})
	if err == nil {
		err = proto.Unmarshal(b, n)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: counters: %w", ErrDamaged, err)
	}
	return n, nil
}

// ClusterTime is the committed cluster time. It does not guard it. A transaction does not see its own AdvanceClusterTime.
func (tx *Tx) ClusterTime() (time.Duration, error) {
	n, err := tx.snapshot().counters()
	return time.Duration(n.GetTime()), err
}

// AdvanceClusterTime lets the cluster time be at least t once the update is committed. t should come from ClusterNow, in an update
// with RequireTerm.
func (tx *Tx) AdvanceClusterTime(t time.Duration) error {
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_CLUSTER_TIME, Time: int64(t)})
}

// ClusterNow is the cluster time that this node, which leads in term, would commit now. ok is false when Leads says so.
func (db *DB) ClusterNow() (now time.Duration, term uint64, ok bool) {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	pos := db.pos.Load()
	if l.leader == nil || pos.term != l.term {
		return 0, 0, false
	}
	clock := db.o.Clock()
	if !l.timed {
		l.timed, l.from, l.fromTime = true, clock, pos.time
	}
	return max(l.fromTime+time.Duration(clock-l.from), pos.time), l.term, true
}

// proposeClusterTime proposes the cluster time when it has not been committed for long.
func (n *raftNode) proposeClusterTime(pos *position) {
	now, _, ok := n.db.ClusterNow()
	if !ok || now < max(pos.time, n.timed)+clusterTimeEvery || n.db.members.Load().version < 2 {
		return
	}
	n.timed = now
	n.append(&pb.Op{Kind: pb.OpKind_OP_CLUSTER_TIME, Time: int64(now)})
}
