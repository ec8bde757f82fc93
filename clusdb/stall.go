package clusdb

import (
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
)

// A leader hands leadership over if its disk is slow or full, or if its node has no weight. But an
// election needs the disks of a majority. If they stall, as on shared storage, a transfer would
// leave the cluster without a leader and without leases. So the leader first appends an empty
// entry, and transfers only if a majority makes it durable quickly. The successor must apply it
// too, because a new leader grants nothing before it has applied an entry of its term.

// stallTicks is how long a write of the log may take before the leader's disk counts as stalled.
const stallTicks = 2 * electionTicks

// diskProbe is the empty entry by which a slow leader tests the disks of the others.
type diskProbe struct {
	term, index uint64 // of the entry
	sent        int    // tick
	logged      bool   // a transfer was logged in this term
}

// slow reports whether this leader's log or store does not keep up.
func (n *raftNode) slow() bool {
	if n.writes.current != nil && n.ticks-n.writes.started >= stallTicks {
		return true
	}
	l := &n.db.leading
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && !l.leader.KeepsUp()
}

// isBehind reports whether the lease leader still waits for a node to apply an entry.
func (l *leaseLeader) isBehind(node lease.NodeID, index uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader != nil && l.leader.Behind(node, index)
}

// handOverIfSlow takes the next step of a slow leader.
func (n *raftNode) handOverIfSlow(pos *registry.Position) {
	if n.slow() {
		n.handOverAfterProbe(n.successor(n.db.members.Load(), pos), "the database disk of this node is slow")
	}
}

// handOverAfterProbe takes the next step of a transfer that can wait.
func (n *raftNode) handOverAfterProbe(to uint64, why string) {
	if to == 0 || !n.passesProbe(to) {
		return
	}
	if !n.probe.logged {
		n.db.log.Warn().Uint64("to", to).Msg(why + "; handing leadership over")
	}
	n.probe.logged = true
	n.rn.TransferLeader(to)
}

// passesProbe reports whether a majority and a replica have just stored a probe. It sends one if
// the last result is too old.
func (n *raftNode) passesProbe(to uint64) bool {
	s := n.rn.Status()
	if s.LeadTransferee != 0 {
		return false
	}
	sent := n.probe.term == s.GetTerm()
	behind := s.GetCommit() < n.probe.index || n.db.leading.isBehind(n.db.members.Load().Node(to), n.probe.index)
	// A store acknowledges nothing that this disk lacks, so the probe cannot commit.
	needsStore := s.Progress[s.ID].Match < n.probe.index && n.proxy.CanElect(to)
	switch {
	case sent && (s.Progress[to].Match < n.probe.index || behind && !needsStore): // the others are slow too
	case n.probing():
		return true
	case n.rn.Propose(nil) == nil:
		// The entry is the last of the next Ready, which records its index.
		n.probe = diskProbe{term: s.GetTerm(), sent: n.ticks, logged: sent && n.probe.logged}
	}
	return false
}

// probing reports whether a probe is recent enough for its result to count.
func (n *raftNode) probing() bool {
	return n.probe.term == n.term && n.ticks-n.probe.sent <= electionTicks
}

// noteIndex records the index of a probe that was just proposed. last is the end of raft's log.
func (p *diskProbe) noteIndex(last uint64) {
	if p.index == 0 {
		p.index = last
	}
}
