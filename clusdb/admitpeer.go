package clusdb

import (
	"fmt"
	"net/netip"
	"time"

	"clusd/clusdb/peer"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// A valid certificate does not make a peer fit to take part. Its program may be too old for the
// data, and its replica may be an outdated copy.

// How long the status shows a refusal. A node that is too old keeps trying, and an outdated one
// stops.
const (
	tooOldShown   = 15 * time.Second
	outdatedShown = time.Minute
)

// admitPeer decides on an incoming connection. All frames and snapshots arrive through those.
func (db *DB) admitPeer(h peer.Hello) error {
	if h.Call { // a guardian may be older than its clusd, and has no log
		return nil
	}
	run := decodeRunInfo(h.Incarnation)
	if db.refusesVersion(uint64(h.Copy), run.version) {
		return refused(peer.ErrIncompatible, "%s: %v", h.Name, ErrTooOld)
	}
	if run.id != 0 && !db.peerRuns.admit(uint64(h.Copy), run) {
		at, _ := netip.ParseAddrPort(h.Addr)
		db.reportCopy(h.Identity, at.Addr(), "has an outdated database", outdatedShown)
		return refused(peer.ErrBarred, "this is not the latest database of %s", h.Name)
	}
	return nil
}

// tooOld reports whether the data may need a newer command version. An empty replica has no data.
func (db *DB) tooOld(version uint32) bool {
	members := db.members.Load()
	return len(members.List) > 0 && version < members.Version
}

// refusesVersion is tooOld for another replica, and shows a refusal in the status.
func (db *DB) refusesVersion(from uint64, version uint32) bool {
	if !db.tooOld(version) {
		return false
	}
	members := db.members.Load()
	db.Conditions().Report(condition.Spec{
		Kind: health.NodeTooOld, Peer: uint32(members.Node(from)), Text: "is refused, because its clusd is too old", Delay: condition.AtOnce,
		Expires: tooOldShown, Advice: "install the release of the other nodes there",
	}, fmt.Errorf("the cluster's data needs command version %d", members.Version))
	return true
}
