package proxy

import (
	"slices"

	"go.etcd.io/raft/v3"

	"clusd/internal/witness/mirror"
)

// mirrorLeases is for how many lease lengths a leader goes on copying its log after it has last
// used a witness. A new start costs a snapshot.
const mirrorLeases = 5

func (p *Proxy) keepMirroring() { p.mirrorUntil = p.now + mirrorLeases*p.host.LeaseTicks() }

// feedMirrors passes the end of the leader's log to the mirrors of the voting disks while the
// leader uses a witness, and stops all others.
func (p *Proxy) feedMirrors(s raft.BasicStatus) {
	if s.RaftState == raft.StateLeader && p.Needed() {
		p.keepMirroring()
	}
	if p.now >= p.mirrorUntil && len(p.mirrors) == 0 {
		return
	}
	var fed []*mirror.Mirror
	if last, ok := p.lastOfTerm(s.GetTerm()); ok && p.now < p.mirrorUntil {
		for _, id := range p.stores {
			if m := p.host.Mirror(id); m != nil {
				m.Follow(mirror.Position{Term: s.GetTerm(), Last: last, Commit: s.GetCommit()})
				fed = append(fed, m)
			}
		}
	}
	for _, m := range p.mirrors {
		if !slices.Contains(fed, m) {
			m.Follow(mirror.Position{})
		}
	}
	p.mirrors = fed
}

// lastOfTerm returns the index of the last durable entry, if that is of this term.
func (p *Proxy) lastOfTerm(term uint64) (uint64, bool) {
	last, err := p.log.LastIndex()
	if err != nil {
		return 0, false
	}
	t, err := p.log.Term(last)
	return last, err == nil && t == term
}
