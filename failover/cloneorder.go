package failover

import (
	"slices"
	"time"
)

// This file orders the starts and stops of a clone's instances and roles.

// gatherTime limits how long the first promotion of a clone waits for an instance that is starting,
// and how long a role waits for the start of the last primary to begin.
const gatherTime = 20 * time.Second

// gathering reports whether the roles of a clone wait for instances to start. They wait for the last
// primary while it recovers. The first promotion also gives the others gatherTime, because one of
// them may have the best data.
func (s *State) gathering(clone string) bool {
	l := s.cloneLive(clone)
	switch {
	case s.keepsRecord(clone): // its scores say when an instance is ready
		return false
	case l.Repairing != "":
		return true
	case l.Transition != nil && l.Transition.Operation == OperationPromote:
		return false
	case slices.ContainsFunc(s.vacantRoles(clone), func(r string) bool { return s.awaitedFor(r) != NodeNone }):
		return true
	case l.Led:
		return false
	}
	starting := false
	for _, r := range s.instances(clone) {
		if instance := s.Live.Resources[r]; instance.State == ResourceOnlinePending {
			if end := gatherEnd(instance); end != 0 && end <= s.Now {
				return false
			}
			starting = true
		}
	}
	return starting
}

// gatherEnd returns when the first promotion ceases to wait for a starting instance. It returns 0
// for other resources.
func gatherEnd(l *ResourceLive) time.Duration {
	if l.Clone == nil || l.Clone.Instance != "" || l.Op == nil || l.Op.Kind != ActionOnline {
		return 0
	}
	return l.Op.Since + gatherTime
}

// nextOperation returns the operation to announce next, or "" if members must wait. The order is
// Pacemaker's, except that starts come after a promotion that is ready.
func (s *State) nextOperation(name string) Operation {
	asks, c := s.asks[name], s.Config.Clones[name]
	stops := asks[OperationStop]
	switch {
	case len(stops) > 0 && c.ReplicasStopFirst:
		return OperationStop
	case len(asks[OperationDemote]) > 0:
		return OperationDemote
	case len(stops) > 0 && (slices.ContainsFunc(stops, s.awaitsCleanup) || !slices.ContainsFunc(s.cloneLive(name).Roles, s.aboutToDemote)):
		return OperationStop
	case len(asks[OperationPromote]) > 0:
		return OperationPromote
	case len(stops) > 0 || !s.gathering(name) && slices.ContainsFunc(s.vacantRoles(name), s.aboutToPromote):
		return ""
	}
	return OperationStart
}

// aboutToDemote reports whether a role waits for other members of its group, or for its followers, to
// stop.
func (s *State) aboutToDemote(r string) bool {
	return s.Live.Resources[r].State == ResourceOfflinePending && (s.groupWorks(r) || s.anchors(r))
}

// aboutToPromote reports whether a role waits for other members of its group to start.
func (s *State) aboutToPromote(r string) bool {
	return s.Live.Resources[r].State == ResourceOnlinePending && s.groupWorks(r)
}

// groupWorks reports whether an action is in progress in the group of a resource.
func (s *State) groupWorks(r string) bool {
	return slices.ContainsFunc(s.members(s.Live.Resources[r].Group), func(m string) bool {
		l := s.Live.Resources[m]
		return l.Op != nil && l.Blocked == ""
	})
}

// cancelStarts ends the starts that a promotion overtakes. Those instances would miss its notices,
// so they start again afterwards. That counts as no failure.
func (s *State) cancelStarts(name string) {
	for _, r := range s.instances(name) {
		if op := s.Live.Resources[r].Op; op != nil && op.Kind == ActionOnline && !s.unmanaged(r) {
			l := s.dropOp(r)
			l.Bounce, l.Force = true, true
			s.note(l.Group, s.resourceName(r)+": start cancelled", s.reason("a promotion does not wait for a start, so the instance starts again after it", ""))
		}
	}
}

// failWithInstances fails the roles of a group whose instance has failed. That counts against no
// threshold of the role, because the instance has its own. In a clone with notifications, a role that
// is online is demoted in order instead (demoteRule), so that the agent can repair the instance.
func (s *State) failWithInstances(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.Clone == nil || l.State == ResourceFailed || l.Op != nil && l.Op.Kind != ActionOnline {
			continue
		}
		if c := s.Config.Clones[l.Clone.Clone]; c != nil && c.Notify && s.online(r) {
			continue
		}
		if instance := s.Live.Resources[l.Clone.Instance]; instance != nil && instance.State == ResourceFailed {
			s.dropOp(r)
			s.setFailed(r, CodeProviderFailed, s.failureCause(l.Clone.Instance))
			s.offlineWhenStopped(r)
			s.note(g, s.resourceName(r)+": fails with its instance", s.reason("the primary role goes to the best instance that is online", ""))
		}
	}
}

// stopInstanceOf handles the first failed Terminate of a role, and reports whether it did. The
// instance is then stopped, which demotes it, and the role is terminated again.
func (s *State) stopInstanceOf(r string) bool {
	run := s.Live.Resources[r].Clone
	if run == nil || run.DemoteFailed || s.Config.Resources[r] == nil {
		return false
	}
	instance := s.Live.Resources[run.Instance]
	if instance == nil || instance.At == nil {
		return false
	}
	l := s.dropOp(r)
	l.Clone.DemoteFailed = true
	if l.State != ResourceFailed {
		s.stopFailed(r, CodeResourceFailed, "it could not be demoted")
	}
	if instance.State != ResourceFailed && !s.doing(run.Instance, ActionTerminate, *instance.At) {
		s.fail(run.Instance, CodeResourceFailed, "it could not be demoted")
	}
	return true
}

// stopWaits reports whether its clone delays the stop of a resource that no dependent needs.
func (s *State) stopWaits(r string) bool {
	l := s.Live.Resources[r]
	run := l.Clone
	if run == nil || l.Op != nil && l.Op.Kind != ActionOnline {
		return false
	}
	if run.DemoteFailed {
		instance := s.Live.Resources[run.Instance]
		return instance != nil && instance.At != nil && instance.Blocked == ""
	}
	if role := s.roleOn(run.Clone, r); role != "" && !s.Live.Resources[role].Clone.DemoteFailed || s.awaitsDemotion(r) {
		return true
	}
	op, told := OperationStop, s.cloneLive(run.Clone).Active
	if run.Instance != "" {
		op, told = OperationDemote, s.cloneLive(run.Clone).Promoted
	}
	t := s.cloneLive(run.Clone).Transition
	failed := s.awaitsCleanup(r) && slices.Contains(told, l.At.Node) && (t == nil || !slices.Contains(t.Begun, r))
	return (s.online(r) || failed) && !l.Force && !s.announced(r, run.Clone, op)
}

// startWaits reports whether its clone delays the start of a resource that is otherwise ready.
func (s *State) startWaits(r string) bool {
	switch c := s.Config.Resources[r]; {
	case c.Role:
		return s.gathering(c.Clone) || s.founding(c.Clone) || !s.announced(r, c.Clone, OperationPromote)
	case c.Clone != "":
		return !s.announced(r, c.Clone, OperationStart)
	}
	return false
}

// waitsForStuckRole reports whether an instance cannot stop because its role cannot.
func (s *State) waitsForStuckRole(r string) bool {
	l := s.Live.Resources[r]
	if l.Clone == nil || l.Op != nil {
		return false
	}
	role := s.roleOn(l.Clone.Clone, r)
	return role != "" && s.stuck(s.Live.Resources[role].Group) != ""
}
