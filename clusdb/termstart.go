package clusdb

import (
	"time"

	"clusd/clusdb/lease"
)

// This file tells a leader when the cluster last worked. No lease depends on it.

// TermStart describes how the term of a leader has begun.
type TermStart struct {
	ElectedAgo time.Duration
	// GrantAgo is the age of the last lease that this process got before the election, or 0 for none.
	GrantAgo time.Duration
	// ClusterTimeLoss is the most cluster time that the change of leader can have lost.
	ClusterTimeLoss time.Duration
}

// TermStart describes the last term in which this node has led.
func (db *DB) TermStart() TermStart {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	now := db.o.Clock()
	start := TermStart{ElectedAgo: time.Duration(now - l.elected), ClusterTimeLoss: clusterTimeEvery}
	if l.grantBefore != 0 {
		start.GrantAgo = time.Duration(now - l.grantBefore)
	}
	return start
}

// LastHeard estimates how long an incarnation has been silent. known is false unless this node leads
// and has got a renewal from it in this term.
func (db *DB) LastHeard(node uint32, incarnation uint64) (ago time.Duration, known bool) {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leader == nil {
		return 0, false
	}
	heard := l.leader.Heard(lease.NodeID(node), lease.Incarnation(incarnation))
	if heard == 0 {
		return 0, false
	}
	// It fell silent between that renewal and the next.
	return max(0, time.Duration(db.o.Clock()-heard)-db.Constants().Renew/2), true
}

// noteStep notes a stall if the leader has not been stepped for half a lease. Ticks step it far more
// often. l.mu is held.
func (l *leaseLeader) noteStep(now lease.Instant) {
	if time.Duration(now-l.stepped) > l.db.Constants().Length/2 {
		l.stallEnded = now
	}
	l.stepped = now
}

// LeaderStalled reports whether this node has stalled in its present term as the leader, and so
// recently that other nodes may have lost their leases for it.
func (db *DB) LeaderStalled() bool {
	l := &db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && l.stallEnded != 0 && time.Duration(db.o.Clock()-l.stallEnded) < db.Constants().Length
}
