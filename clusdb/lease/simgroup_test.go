package lease_test

import (
	"slices"
	"time"

	"clusd/clusdb/lease"
)

// Each world has two groups. The guardian suspends one when the lease ends. The other has a stop
// time, and may outlive the lease by that time. The model uses no random numbers and sends no
// messages. A takeover happens as early as the rules allow, on the decision of any process that
// believes that it leads.

// group is the placement of one group.
type group struct {
	stopTime time.Duration // G; 0: the group is suspended instead
	node     lease.NodeID  // owner; 0: none yet
	inc      lease.Incarnation
	seenDown map[*process]lease.Instant // when each process first saw that inc is Down
}

// instance is the processes of a group on one machine.
type instance struct {
	group *group
	inc   lease.Incarnation
	end   lease.Instant // end of the last run lease that the guardian received
}

// runs reports whether the instance may execute. A freeze begins at end - T_stop and is complete
// at the end, so the model takes the latest moment. A suspended instance stays until it is resumed
// or the guardian reports it stopped, as if the news of Down never came.
func (i *instance) runs(now lease.Instant) bool { return now < i.end.Add(i.group.stopTime) }

func newGroups(seed uint64) []*group {
	stopTimes := []time.Duration{300 * time.Millisecond, time.Second, 4 * time.Second}
	return []*group{
		{seenDown: map[*process]lease.Instant{}},
		{seenDown: map[*process]lease.Instant{}, stopTime: stopTimes[seed%3]},
	}
}

// extend gives the guardian a new end of the run lease, which resumes suspended instances.
func (m *machine) extend(inc lease.Incarnation, end lease.Instant) {
	for _, i := range m.instances {
		if i.inc != inc && (!m.s.without.sameIncarnation || i.group.stopTime != 0) {
			continue
		}
		if now := m.clock(); i.group.stopTime == 0 && !i.runs(now) && now < end {
			m.s.count.resumed++
		}
		i.end = max(i.end, end)
	}
}

// heardLeader is called for each message of a leader. It resumes nothing unless a mutation says so.
func (m *machine) heardLeader() {
	for _, i := range m.instances {
		if m.s.without.resumeLease && i.group.stopTime == 0 {
			i.end = max(i.end, m.clock().Add(100*time.Millisecond))
		}
	}
}

// killInstances kills the instances of an incarnation and of earlier ones. The guardian does this
// before it reports them stopped.
func (m *machine) killInstances(upTo lease.Incarnation) {
	m.instances = slices.DeleteFunc(m.instances, func(i *instance) bool {
		return i.inc <= upTo && (!m.s.without.reportLast || i.group.stopTime == 0)
	})
}

// plan lets a leader take over each group whose owner is Down.
func (p *process) plan() {
	for _, g := range p.s.groups {
		if !p.mayTakeOver(g) {
			continue
		}
		for k := range p.s.machines {
			to := p.s.machines[(int(g.node)+k)%len(p.s.machines)]
			if n := p.state.Nodes[to.id]; n.Up {
				if g.node != 0 {
					p.s.count.takeovers++
				}
				g.node, g.inc = to.id, n.Incarnation
				clear(g.seenDown)
				break
			}
		}
	}
}

// mayTakeOver applies the rule of the takeover to the state that this process has applied.
func (p *process) mayTakeOver(g *group) bool {
	n := p.state.Nodes[g.node]
	switch {
	case g.node == 0:
		return true
	case p.applied < uint64(g.inc), n.Up && n.Incarnation == g.inc:
		return false
	case n.Incarnation == g.inc && n.Reason != lease.LeaseOver, p.s.without.stopWait:
		return true
	}
	now := p.m.clock()
	if _, seen := g.seenDown[p]; !seen {
		g.seenDown[p] = now
	}
	wait := p.state.Constants.Stretch(g.stopTime)
	if p.s.without.stopDrift {
		wait = g.stopTime
	}
	return now >= g.seenDown[p].Add(wait)
}

// startGroups starts the groups that belong to this incarnation, if it holds a run lease.
func (p *process) startGroups() {
	m := p.m
	for _, g := range p.s.groups {
		started := slices.ContainsFunc(m.instances, func(i *instance) bool { return i.group == g && i.inc == g.inc })
		if end := m.runs[g.inc]; g.inc == p.inc && !started && m.clock() < end {
			m.instances = append(m.instances, &instance{group: g, inc: g.inc, end: end})
		}
	}
}

// checkGroups plans, starts, and then asserts that no group runs on two nodes.
func (s *sim) checkGroups() {
	for _, m := range s.machines {
		if p := m.proc; p != nil && !m.paused {
			if p.leads {
				p.plan()
			}
			p.startGroups()
		}
	}
	for _, g := range s.groups {
		var on lease.NodeID
		for _, m := range s.machines {
			if !slices.ContainsFunc(m.instances, func(i *instance) bool { return i.group == g && i.runs(m.clock()) }) {
				continue
			}
			if on != 0 {
				s.fail("the group with stop time %v runs on nodes %d and %d", g.stopTime, on, m.id)
			}
			on = m.id
		}
	}
}
