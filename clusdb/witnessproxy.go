package clusdb

import (
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/internal/witness/mirror"
	"clusd/internal/witness/proxy"
)

// proxyHost implements proxy.Host.
type proxyHost struct{ n *raftNode }

func (h proxyHost) Conf() *raftpb.ConfState    { return h.n.conf }
func (h proxyHost) IsStore(id uint64) bool     { return h.n.db.members.Load().IsStore(id) }
func (h proxyHost) Link(id uint64) *proxy.Link { return h.n.db.witness.link(id) }
func (h proxyHost) LeaseTicks() int            { return int(h.n.db.Constants().Length / h.n.db.tick()) }
func (h proxyHost) Step(m *raftpb.Message)     { h.n.stepLocal(m) }
func (h proxyHost) Post(f func())              { h.n.post(f) }

func (h proxyHost) Mirror(id uint64) *mirror.Mirror { return h.n.db.witness.mirror(id) }

func (h proxyHost) Serving(id uint64) bool {
	db := h.n.db
	p := db.members.Load().Find(id)
	return p != nil && db.pos.Load().State.Nodes[lease.NodeID(p.Node)].Since != 0
}

// MayCampaign delays two kinds of candidate, because a store cannot tell that a leader is alive. A
// node that has just started first gets time to hear the leader. A node that no client can reach
// lets the other side of a partition win.
func (h proxyHost) MayCampaign() bool {
	n, o := h.n, &h.n.db.o
	leaderless := n.ticks - n.leaderKnownAt
	if !n.hadLeader && o.Former == nil && leaderless < heardTicks {
		return false
	}
	return o.NoCarrier == nil || leaderless >= 2*h.LeaseTicks() || !o.NoCarrier()
}

// oneDiskCommits reports whether a majority can consist of one replica, alone or with stores. A
// store keeps no entries. m may be nil.
func oneDiskCommits(conf *raftpb.ConfState, m *registry.Members) bool {
	for _, voters := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		disks := len(voters)/2 + 1
		for _, id := range voters {
			if m != nil && m.IsStore(id) {
				disks--
			}
		}
		if disks > 1 {
			return false
		}
	}
	return true
}
