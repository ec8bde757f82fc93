package clusdb

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// A restored replica has a new raft ID, and does not know the replicas that were created after the
// backup. If each side called only the raft IDs that it knows, they would never meet, and the old
// epoch could go on beside the new one. A node therefore also calls a replica of a later epoch that
// answers at a member's address. The usual handshake then decides who follows or stops.

// laterReplicas lists the replicas of later epochs that have answered in the place of a member.
type laterReplicas struct {
	at sync.Map // peer.ID by address
}

// note starts calling the replica that has caused a refusal, if it belongs to a later epoch.
func (l *laterReplicas) note(db *DB, r peer.Refusal) {
	why, ok := errors.AsType[*peer.Refused](r.Err)
	// The raft IDs of an epoch count up from its number, whose lowest 16 bits are random.
	if !ok || why.Answered == 0 || uint64(why.Answered)>>16 <= db.Epoch()>>16 {
		return
	}
	if old, _ := l.at.Swap(r.Addr, why.Answered); old != why.Answered {
		db.membership.updateTransport()
	}
}

// addTo adds the replicas that m does not know to peers.
func (l *laterReplicas) addTo(peers map[peer.ID]peer.Addrs, m *registry.Members) {
	for addr, answered := range l.at.Range {
		if id := answered.(peer.ID); m.Find(uint64(id)) == nil && !m.Revoked(uint64(id)) {
			peers[id] = append(peers[id], addr.(string))
		}
	}
}

// revokedBy returns why the database stops when the node at addr refuses it as revoked. The only
// voter cannot have been evicted in its own epoch, so that node is of a history that overrules it.
func (db *DB) revokedBy(addr string) error {
	if db.Epoch() == firstEpoch || !slices.Equal(db.conf.Load().GetVoters(), []uint64{db.copyID()}) {
		return ErrEvicted
	}
	return fmt.Errorf("%w: the restore or forced quorum is undone, because the node at %s has a history of the cluster that takes precedence; "+
		"to overrule it, stop all nodes and repeat the command on that node", ErrEvicted, addr)
}
