package proxy

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/quorum"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"clusd/internal/witness"
)

// A tag locks out every replica that lacks its entry. A leader therefore writes one as late as it
// can: it may be the node that is failing, and the other one must then be able to take over.

// ProposedVerdict records that the leader has just proposed a lease verdict.
func (p *Proxy) ProposedVerdict() { p.verdictDue = true }

// Appended records the end of raft's log after a Ready with entries.
func (p *Proxy) Appended(last uint64) {
	if p.verdictDue {
		p.verdict, p.verdictDue = last, false
	}
}

// noteCommit restarts the wait of the oldest entry, unless the same entry still waits.
func (p *Proxy) noteCommit(s raft.BasicStatus) {
	last, err := p.log.LastIndex()
	if err != nil || last <= s.GetCommit() || s.GetCommit() != p.commit || s.GetTerm() != p.term {
		p.term, p.commit, p.waitingSince = s.GetTerm(), s.GetCommit(), p.now
	}
}

// late reports whether the other replicas do not commit the leader's entries.
func (p *Proxy) late() bool { return p.Needed() || p.now-p.waitingSince >= p.silence }

// Poll writes a tag if one is due. Call it whenever raft has no more work.
func (p *Proxy) Poll() {
	if !p.late() {
		return
	}
	s, leads := p.leaderStatus()
	if !leads {
		return
	}
	p.noteCommit(s)
	p.feedMirrors(s)
	idle := func(id uint64) bool { return p.nextTag[id] <= p.now }
	if !p.late() || !slices.ContainsFunc(p.stores, idle) {
		return
	}
	match := p.matches()
	progress, ok := p.progress(s, match)
	if !ok {
		return
	}
	for _, m := range p.mirrors { // entries go to the disk before their tag
		progress.Durable = min(progress.Durable, m.Limit(progress.Term))
	}
	r, ok := progress.Request()
	if !ok || !p.urgent(progress, match, r.Last.Index) {
		return
	}
	for _, id := range p.stores {
		if idle(id) && match[id] < r.Last.Index {
			p.writeTag(id, r)
		}
	}
}

// writeTag asks a witness to acknowledge an entry. The next tag follows the answer at once, and a
// failure at the next tick.
func (p *Proxy) writeTag(id uint64, r witness.Request) {
	asked := p.ask(id, Question{Request: r}, func(err error) {
		if delete(p.nextTag, id); err != nil {
			p.nextTag[id] = p.now + 1
		}
	})
	if asked {
		p.keepMirroring()
		p.nextTag[id] = p.now + p.host.LeaseTicks() // in case the link drops the question
	}
}

// urgent reports whether a tag at index is worth its risk. It is if the cluster waits for the
// term's first entry or for a verdict, or if it completes writes. Writes also wait for the serving
// set, so it completes none while a serving voter lacks the entry.
func (p *Proxy) urgent(g witness.Progress, match matchIndexes, index uint64) bool {
	if g.TermStart > g.Commit || p.verdict > g.Commit || p.now-p.waitingSince >= p.host.LeaseTicks() {
		return true
	}
	return !slices.ContainsFunc(p.conf.GetVoters(), func(id uint64) bool { return match[id] < index && p.host.Serving(id) })
}

// matchIndexes holds the last index that each replica has acknowledged.
type matchIndexes map[uint64]uint64

// AckedIndex implements quorum.AckedIndexer.
func (m matchIndexes) AckedIndex(id uint64) (quorum.Index, bool) {
	index, ok := m[id]
	return quorum.Index(index), ok
}

func (p *Proxy) matches() matchIndexes {
	m := matchIndexes{}
	p.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) { m[id] = pr.Match })
	return m
}

// wouldCommit returns the commit index if the witnesses had acknowledged everything.
func (p *Proxy) wouldCommit(match matchIndexes) uint64 {
	assumed, config := matchIndexes{}, quorum.JointConfig{{}, {}}
	for i, voters := range [][]uint64{p.conf.GetVoters(), p.conf.GetVotersOutgoing()} {
		for _, id := range voters {
			config[i][id], assumed[id] = struct{}{}, match[id]
		}
	}
	for _, id := range p.stores {
		assumed[id] = math.MaxUint64
	}
	return uint64(config.CommittedIndex(assumed))
}

// progress describes the leader's log. It returns false if no durable entry waits.
func (p *Proxy) progress(s raft.BasicStatus, match matchIndexes) (witness.Progress, bool) {
	g := witness.Progress{
		Term: s.GetTerm(), TermStart: math.MaxUint64, Commit: s.GetCommit(), WouldCommit: p.wouldCommit(match), Durable: match[p.self],
		LosesVote: !slices.Contains(p.conf.GetVoters(), p.self),
	}
	last, err := p.log.LastIndex()
	if err != nil || last <= g.Commit {
		return g, false
	}
	entries, err := p.log.Entries(s.Applied+1, last+1, math.MaxUint64)
	if err != nil {
		return g, false
	}
	if term, termErr := p.log.Term(s.Applied); termErr == nil && term == g.Term {
		g.TermStart = s.Applied // or earlier, which makes no difference
	}
	for _, e := range entries {
		if e.GetTerm() == g.Term {
			g.TermStart = min(g.TermStart, e.GetIndex())
		}
		g.LosesVote = g.LosesVote || takesVote(e, p.self)
	}
	return g, true
}

// takesVote reports whether an entry may remove a replica from the voters.
func takesVote(e *raftpb.Entry, id uint64) bool {
	if e.GetType() == raftpb.EntryType_EntryNormal {
		return false
	}
	change := &raftpb.ConfChangeV2{}
	if e.GetType() != raftpb.EntryType_EntryConfChangeV2 || proto.Unmarshal(e.GetData(), change) != nil {
		return true // no leader proposes such an entry
	}
	return slices.ContainsFunc(change.GetChanges(), func(c *raftpb.ConfChangeSingle) bool {
		return c.GetNodeId() == id && c.GetType() != raftpb.ConfChangeType_ConfChangeAddNode
	})
}
