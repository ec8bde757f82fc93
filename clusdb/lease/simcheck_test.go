package lease_test

import "clusd/clusdb/lease"

// mutation selects the rules to disable.
type mutation struct {
	round          bool // rounds are confirmed without asking a quorum
	roundAfter     bool // answers from before the request arrived confirm it
	election       bool // no election wait
	drift          bool // clocks differ, but D is not stretched
	sent           bool // leases count from the receipt of the grant
	ready          bool // a leader grants and declares Down before it has applied an entry of its term
	bar            bool // a leader keeps granting after it proposed Down or Leave
	since          bool // a node serves before it has applied the entry that admitted it
	leaveWait      bool // a node leaves the serving set before its serve lease expires
	downWait       bool // a node is Down before its run lease expires
	known          bool // the stable index passes the last known serving set
	version        bool // changes of the serving set do not name their predecessor
	term           bool // verdicts count in any term
	oldLength      bool // earlier, longer leases are forgotten at once
	dormantTerm    bool // a node is dormant for any leader, not only the one it notified
	dormantUntil   bool // ... and wakes without the writes that completed meanwhile
	readAfter      bool // a dormant node answers by a renewal from before the call
	readIndex      bool // ... or before it has applied the index in the grant
	honestGuardian bool // a guardian falsely reports that clusd is dead

	sameIncarnation bool // a suspended group resumes under a lease of a later incarnation
	resumeLease     bool // a suspended group resumes when a leader is heard, without a lease
	stopWait        bool // a takeover does not wait for the stop time
	stopDrift       bool // ... or waits G without stretching it
	reportLast      bool // the guardian reports before a group with a stop time has stopped

	onlyClients bool   // check only what clients see
	first       uint64 // seed of the first world
}

// commit appends to the agreed log, and checks the entry's verdicts.
func (s *sim) commit(e entry) {
	s.log = append(s.log, e)
	index := uint64(len(s.log))
	old := s.states[index-1]
	if e.cmd == nil {
		s.states = append(s.states, old)
		return
	}
	c := *e.cmd
	if s.without.term && c.Term != 0 {
		c.Term = e.term
	}
	if s.without.version && c.Kind != lease.CommandForget {
		c.Version = old.Nodes[c.Node].Serving
	}
	state, err := old.Apply(index, e.term, c)
	if s.without.oldLength && state.OldLength != 0 {
		bare := *state
		bare.OldLength = 0
		state = &bare
	}
	s.states = append(s.states, state)
	if err != nil {
		return
	}
	switch c.Kind {
	case lease.CommandUp:
		s.count.up++
	case lease.CommandDown:
		s.count.down[c.Reason]++
	case lease.CommandEnter:
		s.count.enter++
	case lease.CommandLeave:
		s.count.leave++
	case lease.CommandForget, lease.CommandRole, lease.CommandRemove, lease.CommandSetConstants:
	}
}

// published notes a stable index.
func (s *sim) published(i uint64) { s.stable = max(s.stable, i) }

// check compares the invariants with what each node may do now by its own clock.
func (s *sim) check() {
	if s.without.onlyClients {
		return
	}
	s.checkGroups()
	state := s.states[len(s.states)-1]
	for _, m := range s.machines {
		n, running := state.Nodes[m.id], 0
		for inc, until := range m.runs {
			if m.clock() >= until {
				continue
			}
			running++
			if !n.Up || n.Incarnation != inc {
				s.fail("node %d: incarnation %d may run, but it is barred (now %d, Up %v)", m.id, inc, n.Incarnation, n.Up)
			}
		}
		if running > 1 {
			s.fail("node %d: %d incarnations may run", m.id, running)
		}
		p := m.proc
		if p == nil || !p.mayServe() {
			continue
		}
		if n.Since == 0 || n.Since > p.applied || n.Incarnation != p.inc {
			s.fail("node %d may serve at %d, but the serving set has it since %d, incarnation %d", m.id, p.applied, n.Since, n.Incarnation)
		}
		if p.applied < s.stable {
			s.fail("node %d may serve at %d, but %d was called stable", m.id, p.applied, s.stable)
		}
	}
}

// checkSettled checks that the cluster has recovered some time after the last fault.
func (s *sim) checkSettled() {
	leaders, state := 0, s.states[len(s.states)-1]
	for _, m := range s.machines {
		if m.proc.leads {
			leaders++
		}
		if n := state.Nodes[m.id]; n.Role == lease.Witness {
			if n.Incarnation != 0 {
				s.fail("the witness came Up: %+v", n)
			}
		} else if !n.Up || n.Since == 0 || !m.proc.active() || m.clock() >= m.runs[n.Incarnation] {
			s.fail("node %d has not recovered: %+v, active %v", m.id, n, m.proc.active())
		}
		if lost := len(m.proc.reads); lost > 20 {
			s.fail("node %d has %d unanswered reads", m.id, lost)
		}
	}
	if leaders != 1 {
		s.fail("%d leaders", leaders)
	}
	if state.OldLength != 0 {
		s.fail("the former D %v is still remembered", state.OldLength)
	}
	if uint64(len(s.log))-s.stable > 50 {
		s.fail("stable index is %d, %d are committed", s.stable, len(s.log))
	}
}
