package failover

import "slices"

// MaxStopTime is the greatest stop time of a group, in milliseconds: 10 minutes.
const MaxStopTime = 600_000

// ValueCleanStopTime is the private property of a group that holds its stop time in milliseconds.
const ValueCleanStopTime = "CleanStopTime"

// stopTime returns the stop time that the running members of a group shall have. An instance has
// none, because another one may be promoted as soon as its lease has ended.
func (s *State) stopTime(g string) uint32 {
	if !s.Config.Cluster.Strays || s.isBound(g) {
		return 0
	}
	return min(s.Config.Groups[g].StopTime, MaxStopTime)
}

// planStopTimes passes a changed stop time to the running members of a group, and ends the waits
// that have expired. StopWait only grows here: the node uses the old time until it confirms the
// new.
func (s *State) planStopTimes(g string) {
	want := s.stopTime(g)
	for _, r := range s.members(g) {
		if l := s.Live.Resources[r]; l.At != nil && l.StopTime != want {
			l = s.editResource(r)
			l.StopTime, l.StopWait = want, max(l.StopWait, want)
			l.StopVersion++
		}
		if wait := s.outsideWait(r); s.Live.Resources[r].OutsideWait != wait {
			s.editResource(r).OutsideWait = wait
		}
		s.endCleanStops(r)
	}
}

// endCleanStops removes the strays whose clean stop has ended. One that has another reason stays.
func (s *State) endCleanStops(r string) {
	ended := func(x Stray) bool { return x.Until != 0 && x.Until <= s.Now }
	for i, x := range s.Live.Resources[r].Strays {
		if ended(x) && x.Reason != "" {
			x.StopTime = 0
			x.Until = 0
			x.Outside = false
			s.editResource(r).Strays[i] = x
		}
	}
	s.dropStrays(r, ended)
}

// stopTimeConfirmed shortens the wait once the node uses the latest stop time. The version tells a
// late confirmation of an earlier, equal value from the current one.
func (s *State) stopTimeConfirmed(e Event) {
	if l := s.Live.Resources[e.Resource]; l.StopVersion == e.StopVersion && l.StopWait != l.StopTime {
		s.editResource(e.Resource).StopWait = l.StopTime
	}
}

// awaitCleanStop blocks a resource whose node has lost its lease, until that node has stopped it.
// A node that fences itself has ended outside work with the lease.
func (s *State) awaitCleanStop(r string, fencesItself bool) {
	l := s.Live.Resources[r]
	wait := l.StopWait
	if !fencesItself {
		wait = max(wait, s.outsideWait(r))
	}
	if old, known := l.strayOn(l.At.Node); wait == 0 || known && !old.Unconfirmed && old.Until == 0 {
		return
	}
	x := s.stopping(*l.At, wait)
	x.Outside = l.StopWait == 0
	s.setStray(r, x)
}

// stopping returns the stray of a clean stop that may begin now. The extra 1% covers clock drift.
func (s *State) stopping(at Place, stopTime uint32) Stray {
	wait := millis(stopTime)
	return Stray{Node: at.Node, Incarnation: at.Incarnation, StopTime: stopTime, Until: s.Now + wait + wait/100}
}

// stopsElsewhere reports whether a lost node may still be stopping a member of a group.
func (s *State) stopsElsewhere(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool {
		return slices.ContainsFunc(s.Live.Resources[r].Strays, func(x Stray) bool { return x.Until != 0 })
	})
}
