package clusdb

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
)

// Followers do not wait for an election timeout when the leader's machine refuses connections, or
// when the network returns after an outage. They campaign one after the other. This is safe because
// any voter may campaign at any time: lease/DESIGN.md uses no raft timeout.

const (
	earlyElectionDelay   = 20 * time.Millisecond // lets the other followers notice the same event
	earlyElectionStagger = 60 * time.Millisecond // how long one follower waits for another to be elected
	earlyElectionPause   = 2 * time.Second       // between two campaigns after refused connections
)

// earlyElection is a campaign that is due before raft's election timeout.
type earlyElection struct {
	timer   *time.Timer
	armed   bool
	term    uint64    // in which it was scheduled
	refused time.Time // when a refused connection last caused one
}

// onConnectionLost handles a lost or failed connection to a replica.
func (db *DB) onConnectionLost(id uint64, why error) {
	db.Unreachable(id)
	if errors.Is(why, unix.ECONNREFUSED) {
		db.node.post(func() {
			db.node.proxy.Refused(id)
			db.node.onLeaderRefused(id)
		})
	}
}

// onLeaderRefused schedules an early election if the replica that refused a connection is the
// leader. It limits the rate, because a firewall in front of a live leader also refuses
// connections.
func (n *raftNode) onLeaderRefused(id uint64) {
	rank := n.rank(id)
	if n.leader.Load() != id || n.leading || time.Since(n.early.refused) < earlyElectionPause || rank < 0 {
		return
	}
	n.early.refused = time.Now()
	if err := n.rn.ForgetLeader(); err != nil {
		n.db.log.Warn().Err(err).Msg("failed to forget the unreachable leader")
		return
	}
	n.db.log.Info().Uint64("leader", id).Msg("leader refuses connections")
	n.scheduleCampaign(rank)
}

// forgetResignedLeader forgets the leader if m shows that it campaigns again. After an outage, old
// heartbeats arrive first, and this node would refuse all votes for an election timeout.
func (n *raftNode) forgetResignedLeader(m *raftpb.Message) {
	if m.GetType() != raftpb.MessageType_MsgPreVote {
		return
	}
	if s := n.rn.BasicStatus(); s.Lead == m.GetFrom() && m.GetTerm() > s.GetTerm() {
		if err := n.rn.ForgetLeader(); err != nil {
			n.db.log.Warn().Err(err).Msg("failed to forget the former leader")
		}
	}
}

// reconnected makes a node that has lost its leader campaign soon, because a peer is back. If the
// others still have a leader, they refuse the pre-vote and nothing changes.
func (n *raftNode) reconnected() {
	if rank := n.rank(0); n.hadLeader && n.leader.Load() == 0 && !n.early.armed && rank >= 0 {
		n.scheduleCampaign(rank)
	}
}

func (n *raftNode) scheduleCampaign(rank int) {
	n.early.armed, n.early.term = true, n.term
	n.early.timer.Reset(earlyElectionDelay + time.Duration(rank)*earlyElectionStagger)
}

// rank returns this node's position among the voters other than dead, or -1 if it is a witness or
// no voter.
func (n *raftNode) rank(dead uint64) int {
	m := n.db.members.Load()
	rank := 0
	for _, id := range slices.Sorted(slices.Values(n.conf.GetVoters())) {
		p := m.Find(id)
		switch {
		case id == dead || p == nil || p.Witness:
			continue
		case id == n.log.ID.Copy:
			return rank
		}
		rank++
	}
	return -1
}

// campaignEarly calls the scheduled election, unless another one has begun or a leader is known.
func (n *raftNode) campaignEarly() {
	n.early.armed = false
	if n.leader.Load() != 0 || n.term != n.early.term || !n.writes.termDurable() {
		return
	}
	if err := n.rn.Campaign(); err != nil {
		n.db.log.Debug().Err(err).Msg("failed to start an early election")
	}
}
