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
	hiddenMember    = `member\` // and the raft id in hexadecimal: pb.Member
	HiddenNextCopy  = "next copy"
	HiddenAuthority = "authority" // of the cluster's certificates, PEM
	HiddenToken     = `token\`    // and its id in hexadecimal: peer.TokenRecord
	HiddenNetworks  = "networks"  // that are gone: removedNetwork, JSON
)

func MemberName(copyID uint64) string { return fmt.Sprintf("%s%016x", hiddenMember, copyID) }

// Members are the copies of the database, as of an index. They are a value: nobody changes them.
type Members struct {
	List    []*pb.Member // in order of their raft ids
	next    uint64       // the next raft id
	Version uint32       // newest command version that all of them know

	Replaced chan struct{} // closed when there are newer ones
}

// members reads them from the tree.
func (t tree) members() (*Members, error) {
	m := &Members{Version: math.MaxUint32, Replaced: make(chan struct{})}
	err := t.eachHidden(hiddenMember, func(_ string, data []byte) error {
		p := &pb.Member{}
		if err := proto.Unmarshal(data, p); err != nil {
			return fmt.Errorf("%w: member: %w", dberr.ErrDamaged, err)
		}
		m.List = append(m.List, p)
		m.Version = min(m.Version, p.Version)
		return nil
	})
	if err != nil {
		return nil, err
	}
	_, b, err := t.hidden([]byte(HiddenNextCopy))
	if err == nil && len(b) == 8 {
		m.next = binary.BigEndian.Uint64(b)
	}
	return m, err
}

// Members reads the copies in an update or a View.
func (tx *Tx) Members() (*Members, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	return t.members()
}

func ReadMembers(rev *store.Revision) (*Members, error) {
	t := tree{txn: rev.Begin()}
	defer t.txn.Discard()
	return t.members()
}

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
	if !ok {
		return nil
	}
	return m.List[i]
}

// Node gives the node that a copy belongs to; 0: none.
func (m *Members) Node(copyID uint64) lease.NodeID {
	if p := m.Find(copyID); p != nil {
		return lease.NodeID(p.Node)
	}
	return 0
}

// ReplicaOf gives the raft id of a node's copy that stays; 0: none.
func (m *Members) ReplicaOf(node lease.NodeID) uint64 {
	for _, p := range m.List {
		if lease.NodeID(p.Node) == node && !p.Leaving {
			return p.Copy
		}
	}
	return 0
}

// Revoked says whether a copy was part of the cluster and is no more. Of one with an unused raft id this node has only not heard yet.
func (m *Members) Revoked(copyID uint64) bool { return copyID < m.next && m.Find(copyID) == nil }

func (tx *Tx) SetMember(m *pb.Member) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return tx.SetHidden(MemberName(m.Copy), b)
}

// EditMember changes the record of a copy, if there is one.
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

// NextReplicaID takes the next raft id.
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

// CanRemove says of a leaving copy that nothing depends on it any more: its node is Down, or is another copy by now.
func (m *Members) CanRemove(copyID uint64, state *lease.State) bool {
	node := m.Node(copyID)
	s := state.Nodes[node]
	return m.ReplicaOf(node) != 0 || !s.Up && s.Since == 0
}
