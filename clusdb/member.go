package clusdb

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/tick"
)

// Names of the hidden records.
const (
	hiddenMember    = `member\` // and the raft id in hexadecimal: pb.Member
	hiddenNextCopy  = "next copy"
	hiddenAuthority = "authority" // of the cluster's certificates, PEM
	hiddenToken     = `token\`    // and its id in hexadecimal: peer.TokenRecord
	hiddenNetworks  = "networks"  // that are gone: removedNetwork, JSON
)

func memberName(copyID uint64) string { return fmt.Sprintf("%s%016x", hiddenMember, copyID) }

// members are the copies of the database, as of an index. They are a value: nobody changes them.
type members struct {
	list    []*pb.Member // in order of their raft ids
	next    uint64       // the next raft id
	version uint32       // newest command version that all of them know

	replaced chan struct{} // closed when there are newer ones
}

// members reads them from the tree.
func (t tree) members() (*members, error) {
	m := &members{version: math.MaxUint32, replaced: make(chan struct{})}
	err := t.eachHidden(hiddenMember, func(_ string, data []byte) error {
		p := &pb.Member{}
		if err := proto.Unmarshal(data, p); err != nil {
			return fmt.Errorf("%w: member: %w", ErrDamaged, err)
		}
		m.list = append(m.list, p)
		m.version = min(m.version, p.Version)
		return nil
	})
	if err != nil {
		return nil, err
	}
	_, b, err := t.hidden([]byte(hiddenNextCopy))
	if err == nil && len(b) == 8 {
		m.next = binary.BigEndian.Uint64(b)
	}
	return m, err
}

// members reads the copies in an update or a View.
func (tx *Tx) members() (*members, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	return t.members()
}

func readMembers(rev *revision) (*members, error) {
	t := tree{txn: rev.begin()}
	defer t.txn.discard()
	return t.members()
}

func (m *members) find(copyID uint64) *pb.Member {
	i, ok := slices.BinarySearchFunc(m.list, copyID, func(p *pb.Member, id uint64) int {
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
	return m.list[i]
}

// node gives the node that a copy belongs to; 0: none.
func (m *members) node(copyID uint64) lease.NodeID {
	if p := m.find(copyID); p != nil {
		return lease.NodeID(p.Node)
	}
	return 0
}

// replicaOf gives the raft id of a node's copy that stays; 0: none.
func (m *members) replicaOf(node lease.NodeID) uint64 {
	for _, p := range m.list {
		if lease.NodeID(p.Node) == node && !p.Leaving {
			return p.Copy
		}
	}
	return 0
}

// revoked says whether a copy was part of the cluster and is no more. Of one with an unused raft id this node has only not heard yet.
func (m *members) revoked(copyID uint64) bool { return copyID < m.next && m.find(copyID) == nil }

func (tx *Tx) setMember(m *pb.Member) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return tx.setHidden(memberName(m.Copy), b)
}

// editMember changes the record of a copy, if there is one.
func (tx *Tx) editMember(copyID uint64, edit func(*pb.Member)) error {
	b, err := tx.hidden(memberName(copyID))
	if err != nil || b == nil {
		return err
	}
	m := &pb.Member{}
	if err = proto.Unmarshal(b, m); err != nil {
		return fmt.Errorf("member %d: %w", copyID, err)
	}
	edit(m)
	return tx.setMember(m)
}

// SetPeerAddresses says where the other nodes reach the copy of a node, the preferred address first.
func SetPeerAddresses(tx *Tx, node uint32, addresses []string) (changed bool, err error) {
	all, err := tx.members()
	if err != nil {
		return false, err
	}
	for _, p := range all.list {
		if p.Node != node || slices.Equal(p.Addresses, addresses) {
			continue
		}
		if err := tx.editMember(p.Copy, func(m *pb.Member) { m.Addresses = addresses }); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}

// membership publishes the member records, and keeps their versions and votes up to date.
type membership struct {
	db          *DB
	transportMu sync.Mutex                   // orders the calls of Wire.SetMembers
	settings    atomic.Pointer[voteSettings] // nil until the registry has been read
	versions    sync.Map                     // by raft ID: the command version that a replica has reported since this node became leader
}

// setMembers takes the members of a newer index.
func (ms *membership) setMembers(m *members) {
	if old := ms.db.members.Swap(m); old != nil {
		close(old.replaced)
	}
	if p := m.find(ms.db.copyID()); p != nil && p.Leaving || m.revoked(ms.db.copyID()) {
		ms.db.holding.onEviction()
	}
	ms.updateTransport()
}

// notifyMembers wakes who waits for other members, though they are the same. If newer ones come at this moment, those do it.
func (ms *membership) notifyMembers() {
	old := ms.db.members.Load()
	same := *old
	same.replaced = make(chan struct{})
	if ms.db.members.CompareAndSwap(old, &same) {
		close(old.replaced)
	}
}

// updateTransport tells the transport. A new copy knows no members yet, but by its join where to ask.
func (ms *membership) updateTransport() {
	ms.transportMu.Lock()
	defer ms.transportMu.Unlock()
	m := ms.db.members.Load()
	if ms.db.o.Wire == nil || len(m.list) == 0 {
		return
	}
	addresses := make(map[uint64][]string, len(m.list))
	for _, p := range m.list {
		addresses[p.Copy] = p.Addresses
	}
	ms.db.o.Wire.SetMembers(addresses)
}

// announceLoop is a goroutine that writes, while this node leads, which commands the members know: after an upgrade they say so with each frame.
func (ms *membership) announceLoop() error {
	next := tick.New(ms.db.pos.Load().state.Constants.Renew)
	defer next.Stop()
	for {
		select {
		case <-ms.db.done:
			return nil
		case <-next.C:
		}
		for _, p := range ms.db.members.Load().list {
			if v := ms.knownVersion(p.Copy); v != 0 && v != p.Version && ms.db.node.leader.Load() == ms.db.copyID() {
				if err := ms.setVersion(p.Copy, v); err != nil {
					ms.db.log.Debug().Err(err).Uint64("copy", p.Copy).Msg("command version not written yet")
				}
			}
		}
	}
}

// knownVersion is the newest command version that a copy says it knows; 0: it has not said.
func (ms *membership) knownVersion(copyID uint64) uint32 {
	if copyID == ms.db.copyID() {
		return ms.db.version
	}
	v, _ := ms.versions.Load(copyID)
	known, _ := v.(uint32)
	return known
}

func (ms *membership) setVersion(copyID uint64, version uint32) error {
	return ms.db.Update(ms.db.ctx, Who{Call: "announce"}, func(tx *Tx) error {
		return tx.editMember(copyID, func(m *pb.Member) { m.Version = version })
	})
}

// nextReplicaID takes the next raft id.
func (tx *Tx) nextReplicaID() (uint64, error) {
	b, err := tx.hidden(hiddenNextCopy)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("%w: next raft id", ErrDamaged)
	}
	n := binary.BigEndian.Uint64(b)
	return n, tx.setHidden(hiddenNextCopy, binary.BigEndian.AppendUint64(nil, n+1))
}

// addLeaseCommand adds a change of roles or constants to an update.
func (tx *Tx) addLeaseCommand(c lease.Command) error { return tx.add(leaseOp(c)) }
