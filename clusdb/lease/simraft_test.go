package lease_test

import (
	"maps"
	"slices"

	"clusd/clusdb/lease"
)

// This file is a minimal raft that sends whole logs. It models terms, votes, commitment and quorum
// rounds. Messages can be lost, delayed and reordered, voters can restart, and a leader may not
// know that it is deposed.

func (p *process) quorum(n int) bool { return 2*n > len(p.s.machines) }

func (p *process) others(do func(to *machine)) {
	for _, to := range p.s.machines {
		if to != p.m {
			do(to)
		}
	}
}

// newer adopts a higher term.
func (p *process) newer(term uint64) {
	if term <= p.m.term {
		return
	}
	p.m.term, p.m.voted = term, 0
	p.leads, p.leader = false, nil
}

func (p *process) electionTimer() {
	p.s.after(p.s.between(200, 400), p.m, p, func(*process) {
		if !p.leads && p.s.now-p.heard >= 200*ms {
			p.campaign()
		}
		p.electionTimer()
	})
}

func (p *process) campaign() {
	p.newer(p.m.term + 1)
	p.m.voted = p.m.id
	p.votes = map[lease.NodeID]bool{p.m.id: true}
	term, length, last := p.m.term, len(p.m.log), lastTerm(p.m.log)
	p.others(func(to *machine) {
		p.s.send(p.m, to, func(q *process) { q.asked(p.m, term, length, last) })
	})
}

func lastTerm(log []entry) uint64 {
	if len(log) == 0 {
		return 0
	}
	return log[len(log)-1].term
}

// asked handles a vote request.
func (p *process) asked(from *machine, term uint64, length int, last uint64) {
	p.newer(term)
	mine := lastTerm(p.m.log)
	upToDate := last > mine || last == mine && length >= len(p.m.log)
	if term < p.m.term || p.m.voted != 0 && p.m.voted != from.id || !upToDate {
		return
	}
	p.m.voted, p.heard = from.id, p.s.now
	p.s.send(p.m, from, func(q *process) { q.voted(p.m.id, term) })
}

func (p *process) voted(by lease.NodeID, term uint64) {
	if p.leads || p.votes == nil || term != p.m.term || p.m.voted != p.m.id {
		return
	}
	p.votes[by] = true
	if !p.quorum(len(p.votes)) {
		return
	}
	p.leads, p.hint = true, p.m.id
	p.match, p.acks, p.acked, p.round = map[lease.NodeID]int{}, map[lease.NodeID]uint64{}, map[lease.NodeID]int64{}, 0
	p.m.logTerm = term
	p.s.count.leaders++
	p.leader = lease.NewLeader(term, p.m.clock())
	if p.s.without.election {
		p.leader.ElectedLongAgo()
	}
	p.propose(entry{})
	p.progress()
}

// propose appends to the log of this node, which leads.
func (p *process) propose(e entry) {
	e.term = p.m.term
	p.m.log = append(p.m.log, e) // capacity is clipped wherever a log is shared
	p.broadcast()
}

func (p *process) broadcast() {
	term, log, commit, round := p.m.term, p.m.log[:len(p.m.log):len(p.m.log)], p.commit, p.round
	p.others(func(to *machine) {
		p.s.send(p.m, to, func(q *process) { q.append(p.m, term, log, commit, round) })
	})
}

func (p *process) append(from *machine, term uint64, log []entry, commit int, round uint64) {
	p.newer(term)
	match := 0
	if term < p.m.term {
		round = 0 // the response only reports the newer term
	} else {
		p.heard, p.hint = p.s.now, from.id
		p.m.heardLeader()
		if term > p.m.logTerm || len(log) >= len(p.m.log) {
			p.m.log, p.m.logTerm = log, term
		}
		if c := min(commit, len(log)); c > p.commit {
			p.commit = c
			p.apply()
		}
		match = len(p.m.log)
	}
	now := p.m.term
	p.s.send(p.m, from, func(q *process) { q.appended(p.m.id, now, match, round) })
}

func (p *process) appended(by lease.NodeID, term uint64, match int, round uint64) {
	p.newer(term)
	if !p.leads || term != p.m.term {
		return
	}
	p.match[by] = max(p.match[by], match)
	p.acks[by] = max(p.acks[by], round)
	p.acked[by] = p.s.now
	p.advance()
	n := 1
	for _, r := range p.acks {
		if r >= p.round {
			n++
		}
	}
	if p.round > 0 && p.quorum(n) {
		p.step(lease.Confirmed{Term: p.m.term, Round: p.round})
	}
}

// advance commits the entries that a quorum has.
func (p *process) advance() {
	have := append(slices.Collect(maps.Values(p.match)), len(p.m.log))
	slices.Sort(have)
	need := len(p.s.machines)/2 + 1
	if len(have) < need {
		return
	}
	c := have[len(have)-need]
	if c <= p.commit || p.m.log[c-1].term != p.m.term {
		return
	}
	p.commit = c
	for i := range c {
		if i >= len(p.s.log) {
			p.s.commit(p.m.log[i])
		} else if i >= c-1 && p.s.log[i] != p.m.log[i] {
			p.s.fail("the simulated raft committed two entries at %d", i+1)
		}
	}
	p.broadcast()
	p.apply()
}

// recentQuorum reports whether a quorum has answered recently. A round that began before the
// request would prove only that much.
func (p *process) recentQuorum() bool {
	n := 1
	for _, at := range p.acked {
		if p.s.now-at < 400*ms {
			n++
		}
	}
	return p.quorum(n)
}
