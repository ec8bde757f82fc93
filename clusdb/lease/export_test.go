package lease

// These functions disable one rule of a Leader or Holder each. The simulation must detect that; see
// mutation_test.go.

// ElectedLongAgo removes the wait after an election.
func (l *Leader) ElectedLongAgo() { l.elected = -1 << 60 }

// Unbar lets a leader grant after it has proposed Down or Leave.
func (l *Leader) Unbar() {
	for _, p := range l.peers {
		p.noRun, p.noServe = false, false
	}
}

// ForgetServeGrants lets a leader propose Leave before the serve lease has expired.
func (l *Leader) ForgetServeGrants() {
	for _, p := range l.peers {
		p.serveOver = 0
	}
}

// ForgetRunGrants lets a leader propose Down before the run lease has expired.
func (l *Leader) ForgetRunGrants(now Instant) {
	for _, p := range l.peers {
		if p.heard != 0 && now > p.heard.Add(2*l.state.Constants.Renew) {
			p.runOver = 0
		}
	}
}

// GrantFromReceipt counts the lease from the receipt of the grant instead of from the sending of
// the renewal.
func (h *Holder) GrantFromReceipt(now Instant, g Grant) Lease {
	if g.Seq <= h.seq {
		h.sent[g.Seq%uint64(len(h.sent))] = now
	}
	return h.Grant(g)
}
