package engine

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/internal/api/health"
	"clusd/internal/cluster/netmon"
)

// How long the health of a node mentions a past event.
const (
	suspensionShownFor = time.Hour
	repairShownFor     = 24 * time.Hour
)

// LocalHealth returns the facts about nodes, stores and the witness as this node knows them. It needs
// no quorum, and reads no groups. On a witness e is nil.
func LocalHealth(db *clusdb.DB, e *Engine) (health.Snapshot, error) {
	s, err := nodeHealth(db, e)
	if err != nil || s.Cluster == "" {
		return s, err
	}
	err = db.Local(func(tx *registry.Tx) error {
		blocked, failed := e.Blocked(tx)
		for _, node := range slices.Sorted(maps.Keys(blocked)) {
			for _, line := range blocked[node] {
				s.Remarks = append(s.Remarks, health.Remark(health.Critical, line))
			}
		}
		return failed
	})
	return s, err
}

func nodeHealth(db *clusdb.DB, e *Engine) (health.Snapshot, error) {
	status, err := db.Status()
	if err != nil {
		return health.Snapshot{}, err
	}
	w := &status.StoreWitness
	s := health.Snapshot{
		Cluster: status.Cluster, NoQuorum: status.Leader == 0, WaitsFor: w.WaitsFor,
		Witness: health.Witness{Name: w.Name, DatabaseProblem: w.DatabaseProblem, Flaws: w.Flaws},
	}
	if w.Configured && !w.Healthy {
		s.Witness.Problem = w.Problem
	}
	if machine := status.WitnessMachine(); machine != nil && !s.NoQuorum { // a lost quorum names it anyway
		s.Witness = health.Witness{Name: machine.Name, Machine: true, Runs: !machine.Unreachable, Problem: status.WitnessProblem()}
	}
	if s.Cluster != "" { // otherwise the database is still being received
		err = db.Local(func(tx *registry.Tx) error { return e.addNodes(tx, &s, &status) })
	}
	for i := range status.Copies {
		addReplica(&s, &status.Copies[i], status.Copy, db.ConditionsOf(status.Copies[i].Copy))
	}
	return s, err
}

// addNodes adds what the database has about the nodes. On a witness e is nil.
func (e *Engine) addNodes(tx *registry.Tx, s *health.Snapshot, status *clusdb.Status) error {
	now, errTime := tx.ClusterTime()
	u, errNodes := netmon.LoadSnapshot(tx)
	refused, errRefused := schema.Refusals(tx)
	planned, errPlan := peek[plan](tx, planRecord)
	if err := errors.Join(errTime, errNodes, errRefused, errPlan); err != nil {
		return err
	}
	if e != nil {
		recipients, keyErr := clusdb.BackupRecipients(tx) // health does not depend on the key file
		s.Suspended, s.NoRecipient = e.Suspended(tx), keyErr == nil && len(recipients) == 0
	}
	votes := usableVotes(status)
	for _, n := range u.Nodes {
		live, err := peek[failover.NodeLive](tx, nodeRecord(n.ID))
		if err != nil {
			return err
		}
		live = cmp.Or(live, &failover.NodeLive{})
		id, gossip := strconv.FormatUint(uint64(n.ID), 10), detect.NodeStatus(n.ID, u.Active[n.ID], u.Reports)
		node := health.Node{
			ID: id, Name: n.Name, State: "Up", KeepsQuorum: votes.SurvivesDown(n.ID),
			Isolated: gossip&detect.NodeIsolated != 0, Incompatible: gossip&detect.NodeIncompatible != 0, Quarantined: live.Quarantine > now,
			Unfenced: u.Reports[n.ID].Unfenced, NoCgroups: u.Reports[n.ID].NoCgroups, Refused: refused[id],
		}
		if !u.Active[n.ID] {
			node.State = "Down"
			node.MayReboot = failover.MayReboot(live, cmp.Or(planned, &plan{}).Cluster, now)
		} else if n.Paused {
			node.State = "Paused"
		}
		if now-live.Resumed < suspensionShownFor {
			node.SuspendedFor = live.SuspendedFor
		}
		s.Nodes = append(s.Nodes, node)
	}
	return nil
}

// usableVotes returns the quorum without the replicas that could not help to elect a new leader. A
// vote must be written to disk, although a lease is renewed without that.
func usableVotes(status *clusdb.Status) quorum.Quorum {
	q := status.Quorum
	q.Votes = slices.Clone(q.Votes)
	for i := range q.Votes {
		v := &q.Votes[i]
		v.Live = v.Live && (v.Store || !slices.ContainsFunc(status.Copies, func(c clusdb.CopyStatus) bool {
			return c.Copy == v.Copy && (c.Disk == clusdb.DiskStalled || c.Unreachable)
		}))
	}
	return q
}

var storeKinds = map[clusdb.StoreCondition]health.Kind{ //nolint:exhaustive // an intact store is no finding
	clusdb.StoreRebuilding: health.StoreDamaged, clusdb.StoreFileDamaged: health.FileDamaged, clusdb.StoreDisputed: health.StoreDisputed,
}

// addReplica adds the facts about a replica of the database to its node. self is this node's replica.
func addReplica(s *health.Snapshot, c *clusdb.CopyStatus, self uint64, conditions []health.Condition) {
	id := strconv.FormatUint(uint64(c.Node), 10)
	name := cmp.Or(c.Name, "node "+id) // a damaged store has no names
	if c.Copy == self {
		s.Node = name
	}
	if c.Leaving {
		return
	}
	at := slices.IndexFunc(s.Nodes, func(n health.Node) bool { return n.ID == id })
	if at < 0 {
		at, s.Nodes = len(s.Nodes), append(s.Nodes, health.Node{ID: id, Name: name})
	}
	n := &s.Nodes[at]
	n.Conditions = conditions
	n.Unreachable, n.Disk, n.Store, n.StoreCause = c.Unreachable, string(c.Disk), storeKinds[c.Store.Condition], c.Store.Cause
	if c.Store.Condition == clusdb.StoreIntact && c.Store.Cause != "" && time.Since(c.Store.Time) < repairShownFor {
		n.Store, n.StoreCause = health.StoreRepaired, "at "+c.Store.Time.UTC().Format(time.RFC3339)+": "+c.Store.Cause
	}
}
