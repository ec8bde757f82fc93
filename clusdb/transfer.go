package clusdb

import (
	"go.etcd.io/raft/v3/quorum"
	"go.etcd.io/raft/v3/raftpb"
)

// Raft's successor raises its term as soon as the leader tells it to. That deposes the leader, also
// if the successor then cannot reach a majority, and all leases end. So a successor first asks for
// pre-votes, which change nothing. A replica answers one only when its disk has finished all earlier
// writes. Without a majority the transfer times out, and the leader stays.

// transferContext makes a replica answer a request for its vote although it has a leader. Raft
// gives this context to the requests of a transfer.
const transferContext = "CampaignTransfer"

// transferPoll is the round of pre-votes before a successor campaigns.
type transferPoll struct {
	order *raftpb.Message // the leader's MsgTimeoutNow; nil if none waits
	begun int             // tick
	votes map[uint64]bool
}

// awaitPoll returns the message that raft should get in place of m, or nil. It keeps the order to
// campaign back until a majority has granted a pre-vote.
func (n *raftNode) awaitPoll(m *raftpb.Message) *raftpb.Message {
	p := &n.poll
	switch {
	case m.GetType() == raftpb.MessageType_MsgTimeoutNow && m.GetTerm() == n.term:
		n.beginPoll(m)
	case p.order == nil || m.GetType() != raftpb.MessageType_MsgPreVoteResp || m.GetReject():
		return m
	case p.order.GetTerm() != n.term || m.GetTerm() != n.term+1 || n.ticks-p.begun > electionTicks || n.leader.Load() == 0:
		return m // the transfer is over, and the answer may belong to raft's own campaign
	default:
		p.votes[m.GetFrom()] = true
	}
	voters := quorum.JointConfig{majorityOf(n.conf.GetVoters()), majorityOf(n.conf.GetVotersOutgoing())}
	if p.order == nil || voters.VoteResult(p.votes) != quorum.VoteWon {
		return nil
	}
	order := p.order
	p.order = nil
	return order
}

// beginPoll asks the other voters whether they would elect this replica.
func (n *raftNode) beginPoll(order *raftpb.Message) {
	self, last := n.log.ID.Copy, n.log.Last()
	lastTerm, err := n.log.Term(last)
	if err != nil {
		return // the leader repeats the transfer
	}
	n.poll = transferPoll{order: order, begun: n.ticks, votes: map[uint64]bool{self: true}}
	var requests []*raftpb.Message
	for id := range majorityOf(n.conf.GetVoters(), n.conf.GetVotersOutgoing()) {
		if id != self {
			requests = append(requests, &raftpb.Message{
				Type: raftpb.MessageType_MsgPreVote.Enum(), From: &self, To: &id, Term: new(n.term + 1), Index: &last, LogTerm: &lastTerm,
				Context: []byte(transferContext),
			})
		}
	}
	n.send(requests)
}

func majorityOf(lists ...[]uint64) quorum.MajorityConfig {
	voters := quorum.MajorityConfig{}
	for _, list := range lists {
		for _, id := range list {
			voters[id] = struct{}{}
		}
	}
	return voters
}
