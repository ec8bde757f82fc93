package clusdb

import (
	"slices"
	"sync"
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/quorum"
	"clusd/internal/api/health"
)

// The leader may reach two members that cannot reach each other. The cluster then works until the
// leader is lost. So each node shares whom it cannot reach, as a condition. Nothing but reports and
// refusals of operations depends on that.

// cutAfter is how long a member must be out of reach. A new connection takes less.
const cutAfter = 2 * time.Second

// cutWatch finds the members that are a part of the cluster, and that this node cannot reach.
type cutWatch struct {
	db *DB

	mu    sync.Mutex
	since map[uint64]time.Time // by raft ID: when it was first found out of reach
}

func (w *cutWatch) conditions() (list []health.Condition) {
	db := w.db
	nodes, voters := db.pos.Load().State.Nodes, db.conf.Load().GetVoters()
	w.mu.Lock()
	defer w.mu.Unlock()
	since := map[uint64]time.Time{}
	for _, p := range db.members.Load().List {
		present := nodes[lease.NodeID(p.Node)].Up || p.Witness && slices.Contains(voters, p.Copy)
		expected := present && !p.Leaving
		if !expected || !db.cannotReach(p.Copy) || !db.HasLeader() {
			continue
		}
		if since[p.Copy] = w.since[p.Copy]; since[p.Copy].IsZero() {
			since[p.Copy] = time.Now()
		}
		if time.Since(since[p.Copy]) >= cutAfter {
			list = append(list, health.Condition{
				Kind: health.OutOfReach, Text: "is out of reach", Peer: p.Node, Advice: "check the network and the firewalls between these nodes",
			})
		}
	}
	w.since = since
	return list
}

// ObservedQuorum is like Quorum, and also has the pairs of members that cannot reach each other. Use
// it to tell whether the cluster would survive a loss.
func (db *DB) ObservedQuorum() (quorum.Quorum, error) {
	q, err := db.Quorum()
	q.Cuts = db.cuts()
	return q, err
}

// cuts returns what the members say about each other. It never waits.
func (db *DB) cuts() (list []quorum.Cut) {
	for _, p := range db.members.Load().List {
		for _, c := range db.ConditionsOf(p.Copy) {
			if c.Kind == health.OutOfReach {
				list = append(list, quorum.Cut{From: p.Node, To: c.Peer})
			}
		}
	}
	return list
}
