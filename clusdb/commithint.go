package clusdb

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"clusd/clusdb/pb"
)

// A leader may have to commit the loss of its own vote, if its predecessor proposed that. It then
// steps down, but the others do not know of the commit. They still need its vote, which it refuses
// if its log is longer, and it cannot campaign itself. No leader would ever be elected. So a
// replica that refuses a vote because of its longer log tells the candidate which entries are
// committed.

// sendCommitHint sends a candidate the hint, if m is a vote request that calls for one.
func (n *raftNode) sendCommitHint(m *raftpb.Message) {
	if e := n.committedOf(m); e != nil {
		n.db.sendFrame(m.GetFrom(), true, &pb.Frame{Committed: e})
	}
}

// committedOf returns the last committed entry within a candidate's log, or nil unless that log is
// behind this one.
func (n *raftNode) committedOf(m *raftpb.Message) *pb.EntryID {
	if t := m.GetType(); t != raftpb.MessageType_MsgPreVote && t != raftpb.MessageType_MsgVote {
		return nil
	}
	if !n.isAheadOf(m) {
		return nil
	}
	// Entries that raft has just committed may still replace some in the log, so only the saved
	// commit index counts.
	index := min(m.GetIndex(), n.writes.saved.GetCommit())
	term, err := n.log.Term(index)
	if err != nil {
		return nil // the candidate is far behind
	}
	return &pb.EntryID{Index: index, Term: term}
}

// applyCommitHint advances the commit index from a hint while there is no leader. Two logs that
// share an entry are equal up to it. Applying the hint ends this node's campaign, so it waits until
// that campaign is lost or stuck.
func (n *raftNode) applyCommitHint() {
	e, s := n.commitHint, n.rn.BasicStatus()
	if e == nil || s.RaftState != raft.StateFollower && n.ticks-n.commitHintAt < electionTicks/2 {
		return
	}
	n.commitHint = nil
	if s.Lead != raft.None || e.Index <= s.GetCommit() {
		return
	}
	// Raft compares the logs when it gets an append. This one has no sender, so it gets no reply.
	err := n.rn.Step(&raftpb.Message{
		Type: raftpb.MessageType_MsgApp.Enum(), Term: new(s.GetTerm()), Index: &e.Index, LogTerm: &e.Term, Commit: &e.Index,
	})
	if err != nil {
		n.db.log.Warn().Err(err).Uint64("index", e.Index).Msg("failed to advance the commit index from a peer's hint")
	}
}
