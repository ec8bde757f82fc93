package failover

import (
	"fmt"
	"slices"
	"time"
)

// This file lets guests outlast a crash of clusd. The guardian has frozen them, their groups wait
// for the node, and a start there may continue them. DESIGN.md has the proof.

// Frozen is the right of a resource to continue its last run. It is replaced, never modified.
type Frozen struct {
	At    Place         `json:"at"`    // of that run
	Until time.Duration `json:"until"` // the right ends unless its start is ordered by then
}

// thawTime is how long the starts of a group may take to be ordered once its node is back. They may
// wait for probes, or for a clone that the group needs.
const thawTime = time.Minute

// thawsOn reports whether a start on a node may continue the last run. f may be nil.
func (f *Frozen) thawsOn(node uint32) bool { return f != nil && f.At.Node == node }

// AwaitsThaw reports whether the resource may be frozen, and has not been told to continue.
func (l *ResourceLive) AwaitsThaw() bool { return l.Frozen != nil && l.At == nil }

// awaitsThaw reports whether a member of a group waits for its thaw.
func (s *State) awaitsThaw(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool { return s.Live.Resources[r].AwaitsThaw() })
}

// frozenGroups returns the running members of the groups that the guardian of a lost node may have
// frozen. Call it before the loss is applied.
func (s *State) frozenGroups(e Event) map[string][]string {
	at := Place{e.Node, e.Incarnation}
	if e.RestartWait == 0 || !s.current(at) {
		return nil
	}
	groups := map[string][]string{}
	for _, g := range s.index.groups {
		if s.Live.Groups[g].Owner != e.Node || !s.freezes(g) {
			continue
		}
		groups[g] = slices.DeleteFunc(slices.Clone(s.members(g)), func(r string) bool { return s.Live.Resources[r].At == nil })
	}
	return groups
}

// freezes reports whether a group is at rest, and has only guests that their node can freeze.
func (s *State) freezes(g string) bool {
	if s.holdsDown(g) || s.pinned(g) || s.Live.Groups[g].Migration != nil {
		return false
	}
	guests := 0
	for _, r := range s.members(g) {
		switch l := s.Live.Resources[r]; {
		case l.At == nil:
		case l.State != ResourceOnline || l.Op != nil || l.StopWait > 0:
			return false
		case !s.Config.Resources[r].Guest:
		case l.Offer == nil || !l.Offer.Freeze:
			return false
		default:
			guests++
		}
	}
	return guests > 0
}

// awaitRestart makes the result of frozenGroups wait for the lost node, unless that is quarantined.
// A clusd that crashes again and again would otherwise keep its guests, and freeze them each time.
func (s *State) awaitRestart(groups map[string][]string, e Event) {
	if s.quarantined(e.Node) {
		return
	}
	right := &Frozen{At: Place{e.Node, e.Incarnation}, Until: s.Now + e.RestartWait}
	for _, g := range sortedKeys(groups) {
		for _, r := range groups[g] {
			s.editResource(r).Frozen = right
		}
		what := "waits for " + s.nodeName(e.Node)
		why := s.reason(fmt.Sprintf("its guests may be frozen there, so the group waits up to %v for clusd to restart", e.RestartWait), "")
		s.decide(g, what, why)
		s.note(g, what, why)
	}
}

// extendThaw gives a group whose node is back the time to start.
func (s *State) extendThaw(g string) {
	for _, r := range s.members(g) {
		if l := s.Live.Resources[r]; l.AwaitsThaw() {
			s.editResource(r).Frozen = &Frozen{At: l.Frozen.At, Until: s.Now + thawTime}
		}
	}
}

// planThaw voids the rights of a group that will not continue.
func (s *State) planThaw(g string) {
	for _, r := range s.members(g) {
		if !s.Live.Resources[r].AwaitsThaw() {
			continue
		}
		if why := s.thawObstacle(g, r); why != "" {
			s.voidThaw(g, why)
			return
		}
	}
}

// thawObstacle returns why a member that awaits its thaw will not get it, or "".
func (s *State) thawObstacle(g, r string) string {
	group, l := s.Live.Groups[g], s.Live.Resources[r]
	node := l.Frozen.At.Node
	switch {
	case group.Owner != node || group.Move != nil:
		return "the group leaves " + s.nodeName(node)
	case !s.up(node) && s.Now >= l.Frozen.Until:
		return s.nodeName(node) + " has not returned in time"
	case s.Now >= l.Frozen.Until:
		return s.resourceName(r) + " could not start in time"
	case s.up(node) && !group.Waits && !s.wants(g)[r]:
		return s.resourceName(r) + " should be offline"
	}
	return s.mayHaveRun(r)
}

// voidThaw ends the rights of all members that still wait. A guest must not continue without its
// disks.
func (s *State) voidThaw(g, cause string) {
	l := s.Live.Groups[g]
	if l == nil {
		return
	}
	for _, r := range s.members(g) {
		if s.Live.Resources[r].AwaitsThaw() {
			s.editResource(r).Frozen = nil
		}
	}
	s.note(g, "does not continue", Reason{Cause: cause, Rule: "its guests boot at their next start"})
	if s.up(l.Owner) && s.misplaced(g) { // only a thaw is allowed on a paused node
		s.editGroup(g).Parked = true
	}
}

// thawFor returns the incarnation whose run an action continues, or 0. Any other start voids the
// right, and so does any stop.
func (s *State) thawFor(r string, kind ActionKind, at Place) uint64 {
	l := s.Live.Resources[r]
	if kind == ActionOnline && l.Frozen.thawsOn(at.Node) {
		return l.Frozen.At.Incarnation
	}
	l.Frozen = nil
	return 0
}

// onThawResult applies the end of an Online that may continue a run. It reports whether the result
// needs no further handling. A failed thaw counts as no failure: the resource starts afresh.
func (s *State) onThawResult(e Event) bool {
	l := s.Live.Resources[e.Resource]
	if l.Frozen == nil || e.Outcome == OutcomeProgress {
		return false
	}
	s.editResource(e.Resource).Frozen = nil
	if e.Outcome == OutcomeOnline {
		return false
	}
	s.voidThaw(l.Group, s.resourceName(e.Resource)+" could not continue"+suffix(0, e.Text))
	if e.Outcome != OutcomeFailed {
		return false
	}
	l = s.dropOp(e.Resource)
	l.Bounce, l.Force = true, true
	return true
}
