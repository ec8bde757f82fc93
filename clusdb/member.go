package clusdb

import (
	"slices"
	"sync"
	"sync/atomic"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/tick"
)

// SetPeerAddresses sets the addresses at which other nodes reach a node, the preferred one first.
func SetPeerAddresses(tx *registry.Tx, node uint32, addresses []string) (changed bool, err error) {
	all, err := tx.Members()
	if err != nil {
		return false, err
	}
	for _, p := range all.List {
		if p.Node != node || slices.Equal(p.Addresses, addresses) {
			continue
		}
		if err := tx.EditMember(p.Copy, func(m *pb.Member) { m.Addresses = addresses }); err != nil {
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
	loads       atomic.Pointer[nodeLoads]    // nil until SetLoads is called
	versions    sync.Map                     // by raft ID: the command version that a replica has reported since this node became leader
}

// setMembers publishes the members of a newer index.
func (ms *membership) setMembers(m *registry.Members) {
	if old := ms.db.members.Swap(m); old != nil {
		close(old.Replaced)
	}
	if p := m.Find(ms.db.copyID()); p != nil && p.Leaving || m.Revoked(ms.db.copyID()) {
		ms.db.holding.onEviction()
	}
	ms.updateTransport()
}

// notifyMembers wakes the goroutines that wait for a change of members, although there is none. If
// a real change races with it, that change wakes them.
func (ms *membership) notifyMembers() {
	old := ms.db.members.Load()
	same := *old
	same.Replaced = make(chan struct{})
	if ms.db.members.CompareAndSwap(old, &same) {
		close(old.Replaced)
	}
}

// updateTransport passes the members' addresses to the transport. An empty replica knows no members
// yet and keeps the addresses from its join.
func (ms *membership) updateTransport() {
	ms.transportMu.Lock()
	defer ms.transportMu.Unlock()
	m := ms.db.members.Load()
	if ms.db.o.Wire == nil || len(m.List) == 0 {
		return
	}
	addresses := make(map[uint64][]string, len(m.List))
	for _, p := range m.List {
		addresses[p.Copy] = p.Addresses
	}
	ms.db.o.Wire.SetMembers(addresses)
}

// knownAddresses returns the addresses of the replicas by raft ID, also on an empty replica.
func (db *DB) knownAddresses() (map[uint64][]string, error) {
	addresses := map[uint64][]string{}
	for _, p := range db.members.Load().List {
		addresses[p.Copy] = p.Addresses
	}
	if len(addresses) == 0 {
		return readPeersFile(db.o.Dir)
	}
	return addresses, nil
}

// announceLoop is the goroutine that records, on the leader, the command version that each member
// reports in its frames.
func (ms *membership) announceLoop() error {
	next := tick.New(ms.db.pos.Load().State.Constants.Renew)
	defer next.Stop()
	for {
		select {
		case <-ms.db.done:
			return nil
		case <-next.C:
		}
		for _, p := range ms.db.members.Load().List {
			if v := ms.knownVersion(p.Copy); v != 0 && v != p.Version && ms.db.node.leader.Load() == ms.db.copyID() {
				if err := ms.setVersion(p.Copy, v); err != nil {
					ms.db.log.Debug().Err(err).Uint64("copy", p.Copy).Msg("failed to record a member's command version")
				}
			}
		}
	}
}

// knownVersion returns the newest command version that a replica has reported, or 0.
func (ms *membership) knownVersion(copyID uint64) uint32 {
	if copyID == ms.db.copyID() {
		return ms.db.version
	}
	v, _ := ms.versions.Load(copyID)
	known, _ := v.(uint32)
	return known
}

func (ms *membership) setVersion(copyID uint64, version uint32) error {
	return ms.db.Update(ms.db.ctx, registry.Who{Call: "announce"}, func(tx *registry.Tx) error {
		return tx.EditMember(copyID, func(m *pb.Member) { m.Version = version })
	})
}

// AllKnow reports whether all nodes know a command version.
func (db *DB) AllKnow(version uint32) bool { return db.members.Load().Version >= version }
