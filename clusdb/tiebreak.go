package clusdb

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// Two voters that campaign at the same moment grant each other's pre-vote, and then each votes for
// itself. If the other voters do not decide, that costs an election timeout, which is more than an
// outage may add to its length. So the voter with the higher ID gives way. It only drops answers,
// as the network may, so the proofs are not affected.

// giveWayTime is how long a voter gives way. It ends before the next turn of an early election.
const giveWayTime = earlyElectionStagger / 2

// givesWay reports whether m grants this replica a pre-vote just after a rival with a lower ID has
// asked for one. The replica then campaigns again in its turn, because the rival may not win.
func (n *raftNode) givesWay(m *raftpb.Message) bool {
	switch t := m.GetType(); {
	case t == raftpb.MessageType_MsgPreVote:
		if m.GetFrom() < n.log.ID.Copy && m.GetTerm() > n.term && !n.isAheadOf(m) {
			n.rivalAsked = time.Now()
		}
	case t == raftpb.MessageType_MsgPreVoteResp && !m.GetReject() && time.Since(n.rivalAsked) < giveWayTime:
		if rank := n.rank(0); rank >= 0 && n.rn.BasicStatus().RaftState == raft.StatePreCandidate {
			n.scheduleCampaign(rank)
			return true
		}
	}
	return false
}

// isAheadOf reports whether this replica's log is newer than that of the candidate that sent m.
func (n *raftNode) isAheadOf(m *raftpb.Message) bool {
	last := n.log.Last()
	term, err := n.log.Term(last)
	longerInSameTerm := term == m.GetLogTerm() && last > m.GetIndex()
	return err == nil && (term > m.GetLogTerm() || longerInSameTerm)
}
