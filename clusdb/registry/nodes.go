package registry

import (
	"maps"
	"slices"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// NodeState is the committed state of one node.
type NodeState struct {
	Node        uint32
	Up          bool
	Incarnation uint64       // the latest; revoked permanently unless Up
	Serving     bool         // answers calls, or may still do so
	Reason      lease.Reason // why it is Down
}

// NodeStates returns the nodes in the order of their IDs, without the witness. An update conflicts
// if one of them comes Up or goes Down before it commits.
func (tx *Tx) NodeStates() ([]NodeState, error) {
	s, err := tx.snapshot().leaseState()
	if err != nil {
		return nil, err
	}
	var list []NodeState
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		if n.Role == lease.Witness {
			continue
		}
		list = append(list, NodeState{Node: uint32(id), Up: n.Up, Incarnation: uint64(n.Incarnation), Serving: n.Since != 0, Reason: n.Reason})
		want := uint64(0)
		if n.Up {
			want = uint64(n.Incarnation)
		}
		if err := tx.guard(pb.GuardKind_GUARD_NODE, KeyID(id), nil, want); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// LeaseState returns the lease state of the snapshot. It adds no precondition.
func (tx *Tx) LeaseState() (*lease.State, error) { return tx.snapshot().leaseState() }
