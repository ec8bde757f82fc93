package clusdb

import (
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/lease"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Status describes the database for operators.
type Status struct {
	State       State
	Serving     bool   // calls are answered at the moment
	Copy        uint64 // raft ID of this replica
	Leader      uint64 // raft ID, 0: none known
	Term        uint64
	Applied     uint64
	Stable      uint64
	Snapshot    uint64 // index that the log begins after
	Incarnation uint64
	Cluster     string // name; empty: not received yet
	Epoch       uint64
	Witness     bool // this replica only votes
	Prevented   bool // waits for a cluster that runs (Options.PreventQuorum)
	Quorum      quorum.Quorum
	Full        bool   // writes are refused for lack of space
	Version     uint32 // newest command version that all nodes know
	Constants   lease.Constants
	Copies      []CopyStatus // in order of their raft IDs

	StoreWitness WitnessStatus // the witness on storage, which is not among Copies
}

// CopyStatus describes one replica as this node knows it.
type CopyStatus struct {
	Copy      uint64
	Node      uint32
	Name      string
	Witness   bool
	Leaving   bool
	Addresses []string
	Version   uint32
	Voter     bool
	Lease     lease.Node
	Store     StoreHealth

	Disk        DiskCondition
	Unreachable bool // this node has no connection to it
}

// Status returns the current status. It waits for the raft goroutine.
func (db *DB) Status() (Status, error) {
	pos, m := db.pos.Load(), db.members.Load()
	s := Status{
		State: db.State(), Serving: db.holding.isServing() && !db.integrity.storeFailed(), Applied: db.applied(), Stable: db.stable.load(), Incarnation: db.incarnation.Load(),
		Version: m.Version, Constants: db.sizedConstants(), Epoch: db.Epoch(), Witness: db.Witness(), StoreWitness: db.WitnessStatus(),
	}
	err := db.Local(func(tx *registry.Tx) (err error) {
		if s.Cluster, err = schema.ClusterName(tx); err != nil || s.Cluster == "" {
			return err
		}
		s.Quorum, err = readQuorum(tx, m)
		return err
	})
	if err != nil && !errors.Is(err, ErrNotReady) && !errors.Is(err, registry.ErrNotFound) { // an empty replica has no name and no nodes
		return s, err
	}
	err = db.node.do(func() error {
		s.Copy, s.Leader, s.Term = db.copyID(), db.knownLeader(), db.node.term
		s.Snapshot, s.Prevented = db.node.log.SnapshotIndex(), db.node.prevented
		s.Full = db.space.low(db)
		if db.node.leading { // the leader knows which replicas respond
			if q, ok := db.node.quorum(m, pos); ok {
				s.Quorum = q
			}
		}
		for _, p := range m.List {
			s.Copies = append(s.Copies, CopyStatus{
				Copy: p.Copy, Node: p.Node, Name: s.nameOf(p.Copy), Witness: p.Witness, Leaving: p.Leaving, Addresses: p.Addresses, Version: p.Version,
				Voter: slices.Contains(decidingVoters(db.node.conf), p.Copy), Lease: pos.State.Nodes[lease.NodeID(p.Node)],
				Store: db.integrity.storeHealth(p.Copy), Disk: db.diskOf(p.Copy), Unreachable: db.cannotReach(p.Copy),
			})
		}
		return nil
	})
	s.Quorum.Cuts = db.cuts()
	return s, err
}

// WitnessMachine returns the replica of the witness machine, or nil if the cluster has none.
func (s *Status) WitnessMachine() *CopyStatus {
	at := slices.IndexFunc(s.Copies, func(c CopyStatus) bool { return c.Witness && !c.Leaving })
	if at < 0 {
		return nil
	}
	return &s.Copies[at]
}

// WitnessProblem says why this node or another one cannot use the witness machine, or returns "".
func (s *Status) WitnessProblem() string {
	w := s.WitnessMachine()
	if w == nil {
		return ""
	}
	at := strings.Join(w.Addresses, ", ")
	if w.Unreachable {
		return "the machine does not answer at " + at
	}
	for _, c := range s.Copies {
		if slices.Contains(s.Quorum.Cuts, quorum.Cut{From: c.Node, To: w.Node}) {
			return c.Name + " cannot reach the machine at " + at
		}
	}
	return ""
}

func (s *Status) nameOf(copyID uint64) string {
	for _, v := range s.Quorum.Votes {
		if v.Copy == copyID {
			return v.Name
		}
	}
	return ""
}

// Constants returns the lease constants that this replica has applied.
func (db *DB) Constants() lease.Constants { return db.pos.Load().State.Constants }

// Witness reports whether this replica is a witness, which only votes and never becomes
// StateReadWrite.
func (db *DB) Witness() bool { return db.NodeID() == quorum.WitnessNode }
