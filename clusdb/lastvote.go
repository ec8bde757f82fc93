package clusdb

import (
	"clusd/clusdb/quorum"
)

// The only vote of two nodes follows their load. The leader gives the busier node a vote and hands
// leadership over, and the new leader takes the vote of its predecessor. See DESIGN.md, "Quorum".

// Times of a move of the vote.
const (
	voteSettleTicks = 6 * electionTicks   // the other node must be busier for this long
	voteMoveTicks   = 4 * electionTicks   // a move that takes longer is abandoned
	voteRetryTicks  = 120 * electionTicks // until the next attempt
)

// voteMove is the leader's intent to pass the only vote on.
type voteMove struct {
	term, to uint64 // to is a raft ID, or 0
	due      int    // tick at which the move begins
	begun    bool   // the other node's disk has passed a probe
}

// SetLoads reports what the nodes run, by node ID. It applies while this node leads in the given
// term. The caller must not change the map afterwards.
func (db *DB) SetLoads(term uint64, loads map[uint32]quorum.Load) {
	db.membership.loads.Store(&nodeLoads{term, loads})
}

// nodeLoads is the last argument of SetLoads.
type nodeLoads struct {
	term   uint64
	byNode map[uint32]quorum.Load
}

// preferBusierNode marks the node in q that should have the only vote, while a move is under way.
// With two votes, each commit needs both disks. So the move begins only after a probe.
func (n *raftNode) preferBusierNode(q quorum.Quorum) {
	other, found := n.busierNode(q)
	move := &n.voteMove
	switch {
	case !found:
		*move = voteMove{}
	case move.term != n.term || move.to != other.Copy:
		*move = voteMove{term: n.term, to: other.Copy, due: n.ticks + voteSettleTicks}
	case n.ticks > move.due+voteMoveTicks:
		move.due, move.begun = n.ticks+voteRetryTicks, false
	case n.ticks >= move.due && !move.begun:
		move.begun = n.passesProbe(other.Copy)
	}
	for i := range q.Votes {
		q.Votes[i].Preferred = move.begun && q.Votes[i].Copy == move.to
	}
}

// busierNode returns the node that runs more than this leader, if it is fit to lead.
func (n *raftNode) busierNode(q quorum.Quorum) (quorum.Vote, bool) {
	loads := n.db.membership.loads.Load()
	if loads == nil || loads.term != n.term {
		return quorum.Vote{}, false
	}
	other, found := q.BusierNode(loads.byNode)
	return other, found && !n.db.space.peerFull(other.Copy) && !n.db.integrity.rebuilding(other.Copy)
}

// movesVoteTo reports whether a replica is about to get the only vote.
func (n *raftNode) movesVoteTo(to uint64) bool {
	return n.voteMove.begun && n.voteMove.term == n.term && n.voteMove.to == to
}
