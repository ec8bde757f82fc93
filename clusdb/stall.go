package clusdb

import (
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
)

// A leader whose own disk is slow holds up all writes, so it hands leadership over. But an
// election needs the disks of a majority. If they stall too, as on shared storage, a transfer
// would leave the cluster without a leader and without leases. So the leader first appends an
// empty entry, and transfers only if a majority makes it durable quickly. The successor must apply
// it too, because a new leader grants nothing before it has applied an entry of its term.

// stallTicks is how long a write of the log may take before the leader's disk counts as stalled.
const stallTicks = 2 * electionTicks

// diskProbe is the empty entry by which a slow leader tests the disks of the others.
type diskProbe struct {
	term, index uint64 // of the entry
	sent        int    // tick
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

// handOverIfSlow takes the next step of a slow leader: it sends a probe, or acts on its result.
func (n *raftNode) handOverIfSlow(pos *registry.Position) {
	if !n.slow() {
		return
	}
	s, m := n.rn.Status(), n.db.members.Load()
	to := n.successor(m, pos)
	if to == 0 || s.LeadTransferee != 0 {
		return
	}
	sent := n.probe.term == s.GetTerm()
	behind := s.GetCommit() < n.probe.index || n.db.leading.isBehind(m.Node(to), n.probe.index)
	if s.Progress[s.ID].Match < n.probe.index && n.proxy.CanElect(to) {
		behind = false // a store acknowledges nothing that this disk lacks, so the probe cannot commit
	}
	switch {
	case sent && (s.Progress[to].Match < n.probe.index || behind): // the others are slow too
	case sent && n.ticks-n.probe.sent <= electionTicks:
		n.db.log.Warn().Uint64("to", to).Msg("the database disk of this node is slow; handing leadership over")
		n.rn.TransferLeader(to)
	case n.rn.Propose(nil) == nil:
		// The entry is the last of the next Ready, which records its index.
		n.probe = diskProbe{term: s.GetTerm(), sent: n.ticks}
	}
}

// noteIndex records the index of a probe that was just proposed. last is the end of raft's log.
func (p *diskProbe) noteIndex(last uint64) {
	if p.index == 0 {
		p.index = last
	}
}
