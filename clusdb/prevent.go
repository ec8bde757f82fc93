package clusdb

import (
	"go.etcd.io/raft/v3/raftpb"
)

// After quorum was forced on one node, the replicas of the old epoch may still have a majority
// among themselves. If they return and cannot reach the new epoch, they would elect a leader and
// run every resource a second time. A node opened with Options.PreventQuorum therefore neither
// campaigns nor votes until it hears a leader. Reaching any member is not enough, because that
// member may be of the old epoch too.

// tick advances raft's clock, unless elections are prevented.
func (n *raftNode) tick() {
	if !n.prevented {
		n.rn.Tick()
	}
}

// abstains reports whether m is a vote request that this node must ignore.
func (n *raftNode) abstains(m *raftpb.Message) bool {
	t := m.GetType()
	return n.prevented && (t == raftpb.MessageType_MsgVote || t == raftpb.MessageType_MsgPreVote)
}
