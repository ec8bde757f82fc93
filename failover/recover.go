package failover

import (
	"cmp"
	"slices"
	"time"
)

// This file has the cases in which the last primary of a clone is promoted again: after its restart,
// and after its successor was refused.

// awaitedFor returns the node of the last primary if a role waits for that instance to start, or
// NodeNone. It waits if the instance has kept the best score, and its start is imminent.
func (s *State) awaitedFor(r string) uint32 {
	c := s.Config.Resources[r]
	n, l, g := s.formerPrimary(c.Clone), s.cloneLive(c.Clone), s.Live.Groups[c.Group]
	if n == NodeNone || !s.comesOn(c.Clone, n) || !s.startsSoon(c.Clone, n) || !s.possible(r, n) || !s.available(n) ||
		s.behind(c.Clone, n) || s.passedOver(c.Clone, n) {
		return NodeNone
	}
	if g.Move != nil || g.Owner != n && (s.Live.Resources[r].Assigned || s.pinned(c.Group) || s.isBound(c.Group)) {
		return NodeNone
	}
	own, scored := l.Scores[n]
	better := func(other uint32) bool {
		return s.unfit(r, other) == "" && (l.Scores[other] > own || l.Scores[other] == own && other == g.Owner)
	}
	if !scored || own < 0 || slices.ContainsFunc(s.index.nodes, better) {
		return NodeNone
	}
	return n
}

// formerPrimary returns the node that is or was last promoted in a clone with notifications and one
// primary, or NodeNone.
func (s *State) formerPrimary(name string) uint32 {
	c, l := s.Config.Clones[name], s.cloneLive(name)
	if c == nil || !c.Notify || c.PromotedMax != 1 {
		return NodeNone
	}
	if len(l.Promoted) == 1 {
		return l.Promoted[0]
	}
	return cmp.Or(s.demotedIn(name, l.Promoted), s.lastPrimary(name))
}

// startsSoon reports whether the start of an instance is worth waiting for. It has not failed
// before, and the clone has not been idle for gatherTime.
func (s *State) startsSoon(name string, n uint32) bool {
	l, instance := s.cloneLive(name), s.Live.Resources[s.instanceOn(name, n)]
	switch {
	case instance.FailedStarts > 0 || instance.RestartAt > s.Now+gatherTime:
		return false
	case instance.At != nil || instance.State == ResourceOnlinePending || l.Transition != nil:
		return true
	}
	return l.Progress != nil && s.Now < l.Progress.Until
}

// nextOfClone calls add with each timer of a clone.
func nextOfClone(l *CloneLive, add func(time.Duration)) {
	if t := l.Transition; t != nil && len(t.Pending) > 0 {
		add(t.Deadline)
	}
	if l.Progress != nil {
		add(l.Progress.Until)
	}
	if l.Succession != nil {
		for _, replica := range l.Succession.Replicas {
			add(replica.Until)
		}
	}
}

// repairer returns the node among those about to start whose agent may run a crashed server as the
// primary for a moment, or NodeNone. That is the last primary, if no other one may be running.
func (s *State) repairer(name string, starting []uint32) uint32 {
	n := s.formerPrimary(name)
	if !s.Config.Clones[name].RepairsPrimary || !slices.Contains(starting, n) || len(s.cloneLive(name).Roles) > 0 ||
		s.roleMayRun(name) || s.behind(name, n) {
		return NodeNone
	}
	return n
}

// endRepair lets roles start again once the repairing instance is online or proved stopped.
func (s *State) endRepair(name string) {
	r := s.cloneLive(name).Repairing
	if l := s.Live.Resources[r]; r != "" && (l == nil || l.At == nil || s.online(r)) {
		s.editClone(name).Repairing = ""
	}
}

// undoSwitchover handles a failed promotion, and reports whether it did. If the instance that was
// demoted for it is still online, the role returns there. Only that instance surely has all data.
func (s *State) undoSwitchover(r string) bool {
	c := s.Config.Resources[r]
	if c == nil || !c.Role {
		return false
	}
	l, g := s.cloneLive(c.Clone), c.Group
	from := s.demotedIn(c.Clone, l.Promoted)
	if from == NodeNone || slices.Contains(l.Progress.Stopped, from) {
		from = l.SwitchedFrom
	}
	if from == NodeNone || s.pinned(g) || !s.wants(g)[r] ||
		s.excluded(choice{group: g, not: s.Live.Groups[g].Owner, run: true}, from) != "" {
		return false
	}
	why := Reason{Rule: "the target of the switchover was not promoted, so the old primary is promoted again", Cause: s.failureCause(r)}
	s.offlineWhenStopped(r)
	s.startMove(g, &Move{Kind: MoveReturn, To: from, Reason: why})
	s.note(g, s.resourceName(r)+": not promoted", why)
	return true
}
