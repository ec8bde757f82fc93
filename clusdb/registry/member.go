package registry

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
)

// Names of the hidden records.
const (
	hiddenMember    = `member\` // plus the raft ID in hex: pb.Member
	HiddenNextCopy  = "next copy"
	HiddenAuthority = "authority" // the cluster's CA, as PEM
	HiddenToken     = `token\`    // plus the token ID in hex: peer.TokenRecord
	HiddenNetworks  = "networks"  // removed networks, as JSON
	HiddenRotation  = "rotation"  // the state of the key rotation, as JSON
	HiddenProblems  = "problems"  // those that alerts have announced, as JSON

	HiddenAPITokens   = `api token\` // begins the names of all records about API tokens
	HiddenCloneRecord = `clone\`     // plus the folded name: what the type of a clone knows of its data
	HiddenAlertDelay  = `delay\`     // plus a receiver's name: the position of its waiting event
	HiddenIncidents   = `incident\`  // begins the names of all records about incidents
	HiddenDecisions   = `decision\`  // begins the names of the archive of the planner's history
)

// MemberName returns the name of a replica's hidden record.
func MemberName(copyID uint64) string { return fmt.Sprintf("%s%016x", hiddenMember, copyID) }

// Members lists the replicas of the database at an index. It is immutable.
type Members struct {
	List    []*pb.Member // in order of their raft IDs
	next    uint64       // the next raft ID
	Version uint32       // newest command version that all members know

	Stores  []*pb.Member     // witnesses on storage; they are raft members, but no replicas
	Witness *pb.WitnessStore // the store that the cluster is to use; nil: none

	Rotation []byte // the record HiddenRotation

	Replaced chan struct{} // closed when a newer Members is published
}

// members reads the member records.
func (t tree) members() (*Members, error) {
	m := &Members{Version: math.MaxUint32, Replaced: make(chan struct{})}
	err := t.eachHidden(hiddenMember, func(_ string, data []byte) error {
		p := &pb.Member{}
		if err := proto.Unmarshal(data, p); err != nil {
			return fmt.Errorf("%w: member: %w", dberr.ErrDamaged, err)
		}
		if p.Store != nil {
			m.Stores = append(m.Stores, p)
			return nil
		}
		m.List = append(m.List, p)
		m.Version = min(m.Version, p.Version)
		return nil
	})
	if err != nil {
		return nil, err
	}
	_, b, err := t.hidden([]byte(hiddenWitness))
	if err == nil {
		m.Witness, err = decodeWitness(b)
	}
	if err == nil {
		_, b, err = t.hidden([]byte(HiddenRotation))
		m.Rotation = slices.Clone(b)
	}
	if err != nil {
		return nil, err
	}
	_, b, err = t.hidden([]byte(HiddenNextCopy))
	if err == nil && len(b) == 8 {
		m.next = binary.BigEndian.Uint64(b)
	}
	return m, err
}

// Members returns the replicas as the transaction sees them.
func (tx *Tx) Members() (*Members, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	return t.members()
}

// ReadMembers returns the replicas of a revision.
func ReadMembers(rev *store.Revision) (*Members, error) {
	t := tree{txn: rev.Begin()}
	defer t.txn.Discard()
	return t.members()
}

// Find returns the record of a replica or a store, or nil.
func (m *Members) Find(copyID uint64) *pb.Member {
	i, ok := slices.BinarySearchFunc(m.List, copyID, func(p *pb.Member, id uint64) int {
		switch {
		case p.Copy < id:
			return -1
		case p.Copy > id:
			return 1
		}
		return 0
	})
	if ok {
		return m.List[i]
	}
	for _, p := range m.Stores {
		if p.Copy == copyID {
			return p
		}
	}
	return nil
}

// Node returns the node that a replica belongs to, or 0.
func (m *Members) Node(copyID uint64) lease.NodeID {
	if p := m.Find(copyID); p != nil {
		return lease.NodeID(p.Node)
	}
	return 0
}

// ReplicaOf returns the raft ID of a node's replica that is not leaving, or 0.
func (m *Members) ReplicaOf(node lease.NodeID) uint64 {
	for _, p := range m.List {
		if lease.NodeID(p.Node) == node && !p.Leaving {
			return p.Copy
		}
	}
	return 0
}

// Revoked reports whether a replica has been removed from the cluster. A raft ID that is not
// assigned yet is not revoked: this node may be behind.
func (m *Members) Revoked(copyID uint64) bool { return copyID < m.next && m.Find(copyID) == nil }

// SetMember writes a replica's record.
func (tx *Tx) SetMember(m *pb.Member) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return tx.SetHidden(MemberName(m.Copy), b)
}

// EditMember changes the record of a replica, if it exists.
func (tx *Tx) EditMember(copyID uint64, edit func(*pb.Member)) error {
	b, err := tx.Hidden(MemberName(copyID))
	if err != nil || b == nil {
		return err
	}
	m := &pb.Member{}
	if err = proto.Unmarshal(b, m); err != nil {
		return fmt.Errorf("member %d: %w", copyID, err)
	}
	edit(m)
	return tx.SetMember(m)
}

// NextReplicaID assigns the next raft ID.
func (tx *Tx) NextReplicaID() (uint64, error) {
	b, err := tx.Hidden(HiddenNextCopy)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("%w: next raft id", dberr.ErrDamaged)
	}
	n := binary.BigEndian.Uint64(b)
	return n, tx.SetHidden(HiddenNextCopy, binary.BigEndian.AppendUint64(nil, n+1))
}

// AddLeaseCommand adds a change of roles or constants to an update.
func (tx *Tx) AddLeaseCommand(c lease.Command) error { return tx.add(LeaseOp(c)) }

// CanRemove reports whether a leaving replica is no longer needed: its node is Down, or has another
// replica.
func (m *Members) CanRemove(copyID uint64, state *lease.State) bool {
	node := m.Node(copyID)
	s := state.Nodes[node]
	return m.ReplicaOf(node) != 0 || !s.Up && s.Since == 0
}
