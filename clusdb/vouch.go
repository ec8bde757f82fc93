package clusdb

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/pb"
)

// A leader may have to commit that it loses its own vote, when the leader before it has proposed that. It steps down then, and the others do not know yet that it
// was committed. They still count its vote, and do not get it when its log is longer than theirs; and without a vote it does not campaign: there
// would never be a leader again. So who does not get a vote for want of entries is told which of its own are committed.

// sendCommitHint answers a copy that wants a vote.
func (n *raftNode) sendCommitHint(m *raftpb.Message) {
	if e := n.committedOf(m); e != nil {
		n.db.sendFrame(m.GetFrom(), true, &pb.Frame{Committed: e})
	}
}

// committedOf gives the last committed entry of a copy that wants a vote and has the shorter log.
func (n *raftNode) committedOf(m *raftpb.Message) *pb.EntryID {
	if t := m.GetType(); t != raftpb.MessageType_MsgPreVote && t != raftpb.MessageType_MsgVote {
		return nil
	}
	last := n.log.Last()
	if term, err := n.log.Term(last); err != nil || m.GetLogTerm() > term || m.GetLogTerm() == term && m.GetIndex() >= last {
		return nil // gets the vote
	}
	// What raft has committed may be about to replace entries of the log: only what was saved with it counts.
	index := min(m.GetIndex(), n.writes.saved.GetCommit())
	term, err := n.log.Term(index)
	if err != nil {
		return nil // that one is far behind
	}
	return &pb.EntryID{Index: index, Term: term}
}

// applyCommitHint believes the answer while there is no leader. Two logs that have an entry of the same index and term are the same up to it: that is committed
// here, too. That ends a campaign, which others may support: so it waits until this one is lost, or gets nowhere, as when a voter is dead.
func (n *raftNode) applyCommitHint() {
	e, s := n.commitHint, n.rn.BasicStatus()
	if e == nil || s.RaftState != raft.StateFollower && n.ticks-n.commitHintAt < electionTicks/2 {
		return
	}
	n.commitHint = nil
	if s.Lead != raft.None || e.Index <= s.GetCommit() {
		return
	}
	// Raft compares the logs when a leader says so; this one has no name, and gets no answer.
	err := n.rn.Step(&raftpb.Message{
		Type: raftpb.MessageType_MsgApp.Enum(), Term: new(s.GetTerm()), Index: &e.Index, LogTerm: &e.Term, Commit: &e.Index,
	})
	if err != nil {
		n.db.log.Warn().Err(err).Uint64("index", e.Index).Msg("not learnt what is committed")
	}
}
