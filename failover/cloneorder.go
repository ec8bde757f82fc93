package failover

import "slices"

// This file orders the starts and stops of a clone's instances and roles.

// gathering reports whether the first promotion of a clone waits for instances that are starting.
// One of them may have the best data. Later promotions choose among the replicas of the last primary.
func (s *State) gathering(clone string) bool {
	return !s.cloneLive(clone).Led && slices.ContainsFunc(s.instances(clone), func(r string) bool {
		return s.Live.Resources[r].State == ResourceOnlinePending
	})
}

// failWithInstances fails the roles of a group whose instance has failed. That counts against no
// threshold of the role, because the instance has its own.
func (s *State) failWithInstances(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.Clone == nil || l.State == ResourceFailed || l.Op != nil && l.Op.Kind != ActionOnline {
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
	if role := s.roleOn(run.Clone, r); role != "" && !s.Live.Resources[role].Clone.DemoteFailed {
		return true
	}
	if !s.online(r) || l.Force { // a Terminate is not announced
		return false
	}
	if run.Instance != "" {
		return !s.announced(r, run.Clone, OperationDemote)
	}
	return !s.announced(r, run.Clone, OperationStop)
}

// startWaits reports whether its clone delays the start of a resource that is otherwise ready.
func (s *State) startWaits(r string) bool {
	switch c := s.Config.Resources[r]; {
	case c.Role:
		return s.gathering(c.Clone) || !s.announced(r, c.Clone, OperationPromote)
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
