package failover

import "time"

// Next returns the cluster time, later than s.Now, at which Step needs an EventTick. ok is false if
// no timer is pending.
func (s *State) Next() (at time.Duration, ok bool) {
	add := func(t time.Duration) {
		if t > s.Now && (!ok || t < at) {
			at, ok = t, true
		}
	}
	s.derive()
	if s.Live.Cluster.Unfinished {
		return s.Now + 1, true
	}
	add(s.lastOwnerDeadline())
	for r := range s.agenda.timers {
		nextOfResource(s.Live.Resources[r], add)
	}
	for g := range s.agenda.groups {
		s.nextOfGroup(g, s.Live.Groups[g], add)
	}
	for name := range s.agenda.clones {
		nextOfClone(s.Live.Clones[name], add)
	}
	for _, l := range s.Live.Nodes {
		add(l.Quarantine)
		if l.Unchecked {
			add(l.Since + reportTimeout)
		}
		if l.Vacate != nil && l.Vacate.emptied() {
			add(l.Vacate.Since + holdTime)
		}
	}
	if d := s.Live.Cluster.Shutdown; d != nil && !d.Done {
		add(s.shutdownDeadline())
	}
	return at, ok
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
	nextOfAttributes(l, add)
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
