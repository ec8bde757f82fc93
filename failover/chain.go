package failover

import "slices"

// A chain is a sequence of actions that a node carries out without a commit in between. Dependents
// go offline before their providers, and providers come online before their dependents. Op.After
// names the actions that must succeed before the node begins an action.
//
// When an action fails, the node begins none of its followers, so the failure result proves that
// they never began. If an action is abandoned without a result, its followers may have begun and
// must be stopped.

// startsAfter returns the Online actions of providers at the same place to which the start of r can
// be chained. It returns nil if r must wait.
func (s *State) startsAfter(r string, place Place, stop map[string]bool) map[string]uint64 {
	if !s.Config.Cluster.Chains || s.Live.Resources[r].RestartAt != 0 || s.Config.Resources[r].Clone != "" {
		// A restart is counted and a clone's start is announced, so order them only when they can run.
		return nil
	}
	if s.Live.Resources[r].Ticket != nil { // a start that is cancelled would void it
		return nil
	}
	after := map[string]uint64{}
	for _, set := range s.Config.Resources[r].Providers {
		if slices.ContainsFunc(set, func(p string) bool { return s.online(p) && !stop[p] }) {
			continue
		}
		p := set[0]
		if len(set) > 1 || stop[p] || !s.doing(p, ActionOnline, place) {
			// In an OR set, another provider may come online first.
			return nil
		}
		after[p] = s.Live.Resources[p].Op.Number
	}
	return after
}

// stopsAfter returns the Offline actions of keepers, the dependents that need r, to which the stop
// of r can be chained. It returns nil if r must wait.
func (s *State) stopsAfter(r string, keepers []string) map[string]uint64 {
	l := s.Live.Resources[r]
	if !s.Config.Cluster.Chains || l.Clone != nil || l.Op != nil || l.Force || l.Ticket != nil || s.anchors(r) ||
		l.State != ResourceOnline && l.State != ResourceOfflinePending {
		return nil
	}
	after := map[string]uint64{}
	for _, d := range keepers {
		if !s.doing(d, ActionOffline, *l.At) || s.Live.Resources[d].Ticket != nil {
			return nil
		}
		after[d] = s.Live.Resources[d].Op.Number
	}
	return after
}

func (s *State) doing(r string, kind ActionKind, place Place) bool {
	l := s.Live.Resources[r]
	return l != nil && l.Op != nil && l.Op.Kind == kind && l.Op.Place == place
}

// follows reports whether the action of r is chained to the pending action of p.
func (s *State) follows(r, p string) bool {
	l, m := s.Live.Resources[r], s.Live.Resources[p]
	return l != nil && m != nil && l.Op != nil && m.Op != nil && l.Op.After[p] == m.Op.Number
}

// release records that the action of p has succeeded. Actions that waited only for it have begun.
func (s *State) release(p string) {
	for _, r := range s.Live.Resources[p].Op.Next {
		if !s.follows(r, p) {
			continue
		}
		op := s.editResource(r).Op
		if delete(op.After, p); len(op.After) == 0 {
			op.After = nil
			s.startClock(r)
		}
	}
}

// cancelFollowers cancels the actions chained to the unsuccessful action of p. unbegun is true if
// the node reported the failure, which proves that it began none of them.
func (s *State) cancelFollowers(p string, unbegun bool) {
	for _, r := range s.Live.Resources[p].Op.Next {
		if !s.follows(r, p) {
			continue
		}
		s.cancelFollowers(r, unbegun)
		l := s.editResource(r)
		switch {
		case !unbegun: // it may have begun: stop it, then plan it again
			l.Bounce, l.Force = true, l.Op.Kind == ActionOnline
		case l.Op.Kind == ActionOnline:
			l.At, l.Run = nil, 0
		}
		l.Op = nil
	}
}

// Succeeded reports whether o is the successful outcome for this kind of action. Only then does the
// node continue the chain.
func (k ActionKind) Succeeded(o Outcome) bool {
	return o == OutcomeOnline && k == ActionOnline || o == OutcomeStopped && (k == ActionOffline || k == ActionTerminate)
}
