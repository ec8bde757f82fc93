package lease

// These tamper with a Leader or Holder as if a rule were missing; the simulation must notice
// (mutation_test.go).

// ElectedLongAgo takes the election wait away.
func (l *Leader) ElectedLongAgo() { l.elected = -1 << 60 }

// Unbar lets a leader grant after it has proposed Down or Leave.
func (l *Leader) Unbar() {
	for _, p := range l.peers {
		p.noRun, p.noServe = false, false
	}
}

// ForgetServeGrants lets a leader propose Leave before the serve lease is over.
func (l *Leader) ForgetServeGrants() {
	for _, p := range l.peers {
		p.serveOver = 0
	}
}

// ForgetRunGrants lets a leader propose Down before the run lease is over.
func (l *Leader) ForgetRunGrants(now Instant) {
	for _, p := range l.peers {
		if p.heard != 0 && now > p.heard.Add(2*l.state.Constants.Renew) {
			p.runOver = 0
		}
	}
}

// GrantFromReceipt counts the lease from when its grant came, not from when its renewal was sent.
func (h *Holder) GrantFromReceipt(now Instant, g Grant) Lease {
	if g.Seq <= h.seq {
		h.sent[g.Seq%uint64(len(h.sent))] = now
	}
	return h.Grant(g)
}
