package clusdb

import (
	"go.etcd.io/raft/v3/raftpb"
)

// When quorum was forced on another node, the copies of the old epoch still have a majority among themselves; the last voter is one alone. Who
// of them comes back and does not reach the new epoch would elect a leader, and run everything a second time. A node that was opened with
// Options.PreventQuorum therefore neither campaigns nor votes before it hears a leader: it joins a cluster that runs, or waits. To reach just
// any member is not enough, for that one may be of the old epoch too.

// tick lets time pass for raft, which makes a follower campaign.
func (n *raftNode) tick() {
	if !n.prevented {
		n.rn.Tick()
	}
}

// abstains says of a message that it asks for a vote which this node does not give.
func (n *raftNode) abstains(m *raftpb.Message) bool {
	t := m.GetType()
	return n.prevented && (t == raftpb.MessageType_MsgVote || t == raftpb.MessageType_MsgPreVote)
}
