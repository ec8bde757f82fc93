package lease

// judge proposes every change of State that is due. It is level-triggered: a change that is not
// committed is proposed again.
func (l *Leader) judge(now Instant) {
	if !l.ready {
		return
	}
	c := l.state.Constants
	for _, id := range l.order {
		n, p := l.state.Nodes[id], l.peers[id]
		_, renews := l.queue[id]
		if n.Since != 0 && (p.left || p.dead || l.over(now, p.serveOver)) {
			p.noServe = true
			l.propose(now, p, Command{Kind: CommandLeave, Node: id, Version: n.Serving})
		}
		switch {
		case n.Up && p.left:
			l.down(now, p, id, LeftCleanly)
		case n.Up && p.stopped:
			l.down(now, p, id, AllStopped)
		case n.Up && (p.noRun || !renews) && l.over(now, l.downAfter(p)):
			l.down(now, p, id, LeaseOver)
		case n.Up && n.Since == 0 && !p.noRun && !p.dead && l.keepsUp(now, p):
			l.propose(now, p, Command{Kind: CommandEnter, Node: id, Version: n.Serving})
		case !n.Up && n.Since == 0 && n.Role == Member && p.boot != 0 && p.boot != n.Boot && now < p.asked.Add(2*c.Renew):
			l.admit(now, p, id)
		}
	}
	if old := l.state.OldLength; old != 0 && now >= max(l.elected, l.changed).Add(c.Stretch(old)) && now >= l.forget {
		l.forget = now.Add(c.Renew)
		l.out = append(l.out, Propose{Command{Kind: CommandForget, Term: l.term, Version: l.state.Changed}})
	}
}

// over reports whether a lease has certainly expired, whoever granted it. end is the expiry of this
// leader's own grants. Those of former leaders are unknown, but were all requested before its
// election. Time counts only after a round that began after the expiry, so that a leader that was
// paused first reads the renewals that arrived meanwhile.
func (l *Leader) over(now, end Instant) bool {
	c := l.state.Constants
	end = max(end, l.elected.Add(c.Stretch(l.state.longest())), l.since.Add(2*c.Renew))
	if now < end {
		return false
	}
	l.wanted = l.wanted || l.sure < end
	return l.sure >= end
}

// downAfter returns the earliest time for Down by rule (a). A leader that has regained its quorum
// gives all nodes one lease to reconnect.
func (l *Leader) downAfter(p *peer) Instant {
	if l.regained == 0 || p.noRun {
		return p.runOver
	}
	return max(p.runOver, l.regained.Add(l.state.Constants.Stretch(l.state.Constants.Length)))
}

// admit proposes that a node is Up. Each new node causes work on all others. So while the rounds of
// a large cluster are slow, nodes come Up one after the other, and leave time for renewals.
func (l *Leader) admit(now Instant, p *peer, id NodeID) {
	c := l.state.Constants
	busy := len(l.order) >= manyNodes && l.took > c.Renew/2
	if now < p.repeat[CommandUp] || busy && now < l.admitted.Add(min(4*l.took, c.Length/2)) {
		return
	}
	l.admitted = now
	l.propose(now, p, Command{Kind: CommandUp, Node: id, Boot: p.boot})
}

// down stops granting to the incarnation and proposes that it is Down.
func (l *Leader) down(now Instant, p *peer, id NodeID, why Reason) {
	p.noRun, p.noServe = true, true
	l.propose(now, p, Command{Kind: CommandDown, Node: id, Reason: why})
}

func (l *Leader) propose(now Instant, p *peer, c Command) {
	if now < p.repeat[c.Kind] {
		return
	}
	p.repeat[c.Kind] = now.Add(l.state.Constants.Renew)
	c.Term, c.Incarnation = l.term, p.inc
	l.out = append(l.out, Propose{c})
}

// keepsUp reports whether a node renews and has applied what it should have by now.
func (l *Leader) keepsUp(now Instant, p *peer) bool {
	return p.heard != 0 && now < p.heard.Add(2*l.state.Constants.Renew) && p.applied >= l.due
}

// commits records a commit index, and advances due to the index that was committed Lag ago.
func (l *Leader) commits(now Instant, index uint64) {
	lag := l.state.Constants.Lag
	last := len(l.recent) - 1
	switch {
	case last < 0 && index > l.due, last >= 0 && index > l.recent[last].index && now >= l.recent[last].begun.Add(lag/8):
		l.recent = append(l.recent, mark{begun: now, at: now, index: index})
	case last >= 0 && index > l.recent[last].index:
		l.recent[last].at, l.recent[last].index = now, index
	}
	n := 0
	for _, m := range l.recent {
		if now >= m.at.Add(lag) {
			l.due = m.index
			n++
		}
	}
	l.recent = append(l.recent[:0], l.recent[n:]...)
}

// ack notes what an incarnation has applied.
func (l *Leader) ack(a Ack) {
	if p := l.peers[a.Node]; p != nil && p.inc == a.Incarnation && a.Applied > p.applied {
		p.applied = a.Applied
		l.advance()
	}
}

// advance moves the stable index to the smallest applied index among the serving nodes that writes
// wait for, but not beyond the index at which the serving set is known. A node that entered at
// index i serves from i on, so it counts as having applied everything before i.
//
// Writes wait for a dormant node in two cases only. With a single vote, that puts acknowledged
// changes on two disks. And a live node that lacks maxBacklog entries would never catch up.
func (l *Leader) advance() {
	l.measureLags()
	stable := l.applied
	for _, p := range l.serving {
		switch applied := max(p.applied, p.since-1); {
		case !p.dormant || l.single:
			stable = min(stable, applied)
		case l.now < p.heard.Add(2*l.state.Constants.Renew):
			stable = min(stable, applied+maxBacklog)
		}
	}
	if stable > l.stable {
		l.stable = stable
		l.out = append(l.out, Stable{stable})
	}
}
