package failover

import "time"

// Next returns the cluster time, later than s.Now, at which Step needs an EventTick. ok is false if
// no timer is pending.
func (s *State) Next() (at time.Duration, ok bool) {
	s.derive()
	if s.Live.Cluster.Unfinished {
		return s.Now + 1, true
	}
	s.eachTimer(func(t time.Duration, _ timerOwner) {
		if !ok || t < at {
			at, ok = t, true
		}
	})
	return at, ok
}

// timerOwner names what a timer belongs to. It is zero for a node or the cluster.
type timerOwner struct{ group, clone string }

// eachTimer calls f for each timer that is later than s.Now.
func (s *State) eachTimer(f func(at time.Duration, of timerOwner)) {
	var of timerOwner
	add := func(t time.Duration) {
		if t > s.Now {
			f(t, of)
		}
	}
	add(s.lastOwnerDeadline())
	for _, l := range s.Live.Nodes {
		add(l.Quarantine)
		if l.Unchecked {
			add(l.Since + reportTimeout)
		}
		if l.Vacate != nil && l.Vacate.emptied() {
			add(l.Vacate.Since + holdTime)
		}
	}
	s.nextOfAdvice(add)
	if d := s.Live.Cluster.Shutdown; d != nil && !d.Done {
		add(s.shutdownDeadline())
	}
	for r := range s.agenda.timers {
		if of = (timerOwner{}); s.Config.Resources[r] != nil { // a deleted resource is in no group
			of.group = s.Config.Resources[r].Group
		}
		nextOfResource(s.Live.Resources[r], add)
	}
	for g := range s.agenda.groups {
		of = timerOwner{group: g}
		s.nextOfGroup(g, s.Live.Groups[g], add)
	}
	for name := range s.agenda.clones {
		of = timerOwner{clone: name}
		nextOfClone(s.Live.Clones[name], add)
	}
}

// concernDue extends the step to the owners of the timers that expire by a time, and reports whether
// there are any. Every event does that, because Next will not request their tick again.
func (s *State) concernDue(now time.Duration) (due bool) {
	s.eachTimer(func(at time.Duration, of timerOwner) {
		if at > now {
			return
		}
		switch due = true; {
		case of.group != "":
			s.reconfigured[of.group] = true
		case of.clone != "":
			s.reviewedClones[of.clone] = true
		default:
			s.all = true
		}
	})
	return due
}

// nextOfResource calls add with each timer of a resource. The timers must depend only on its record,
// because the agenda is updated when that changes.
func nextOfResource(l *ResourceLive, add func(time.Duration)) {
	if l.Op != nil {
		add(l.Op.Deadline)
		add(gatherEnd(l))
	}
	if l.State == ResourceFailed {
		add(l.RestartAt)
	}
	if l.Probe != nil && len(l.Probe.Pending) > 0 {
		add(l.Probe.Since + probeTimeout)
	}
	if l.AwaitsThaw() {
		add(l.Frozen.Until)
	}
	for _, x := range l.Strays {
		add(x.Until)
	}
}

// nextOfGroup calls add with each timer of a group. Only groups on the agenda may have any.
func (s *State) nextOfGroup(g string, l *GroupLive, add func(time.Duration)) {
	c := s.Config.Groups[g]
	if c == nil {
		return
	}
	if l.Failback != nil && !s.windowOpen(c) {
		add(s.windowOpens(c))
	}
	if l.Deleting == deletionHeld {
		add(l.Held + holdTime)
	}
	if l.prepares() {
		add(l.Move.Preparation.Until)
	}
	if l.Migration != nil {
		add(l.Migration.Until)
	}
	if l.Parked && s.failedLately(g) {
		add(l.Migrated.At + refusalTime)
	}
	nextOfAttributes(l, add)
	if l.Outage != nil {
		add(l.Outage.Leaves)
	}
	if l.Start == nil {
		return
	}
	add(l.Start.NotBefore)
	if l.Start.Status == StatusWaitingForProvider {
		add(l.Start.Since + seconds(s.Config.Cluster.GroupDependencyTimeout))
		for _, id := range s.providerSets(g) {
			if set := s.Config.Sets[id]; set != nil {
				_, at := s.setReady(g, set)
				add(at)
			}
		}
	}
}

func (s *State) shutdownDeadline() time.Duration {
	return s.Live.Cluster.Shutdown.Since + time.Duration(s.Config.Cluster.ShutdownTimeout)*time.Minute
}
