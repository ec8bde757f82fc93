package failover

import (
	"slices"
	"time"

	"clusd/internal/api/migration"
)

// A need that fails stops a group like a missing anchor (needs.go). This file adds the moves for
// connectivity checks, and damps attributes that flap.

const (
	// minDampening exceeds the time by which the checks of two nodes notice one outage apart.
	minDampening = 3 * time.Second

	// After its second departure from a node, a group returns only when the node has met its
	// conditions for firstHoldBack. Each further departure doubles that, up to maxHoldBack.
	firstHoldBack = 10 * time.Second
	maxHoldBack   = 80 * time.Second
	// flapWindow is the time without a departure after which the count begins again.
	flapWindow = 15 * time.Minute
)

const unsteady = "it has failed the group's conditions repeatedly, and must first meet them for a while"

// Cutoff says that the owner of a group fails a connectivity check that the group needs.
type Cutoff struct {
	Node   uint32 `json:"node"`
	Reason string `json:"reason"`
	// Leaves is when the group moves, or its instance stops. It is 0 while no other node does better.
	Leaves time.Duration `json:"leaves,omitempty"`
}

// due reports whether the time to leave has come. c may be nil.
func (c *Cutoff) due(now time.Duration) bool { return c != nil && c.Leaves != 0 && c.Leaves <= now }

// Text describes the state for an administrator. It returns "" if c is nil.
func (c *Cutoff) Text() string {
	switch {
	case c == nil:
		return ""
	case c.Leaves == 0:
		return "The group's node is cut off (" + c.Reason + "). The group stays, because it cannot go to a node that passes."
	}
	return "The group's node is cut off (" + c.Reason + "). Another node passes, so the group leaves or stops after the check's Dampening."
}

// Departure counts how often a group had to leave a node because of its attributes.
type Departure struct {
	Node  uint32        `json:"node"`
	Count int           `json:"count"`
	Last  time.Duration `json:"last"`
	Check bool          `json:"check,omitempty"` // a connectivity check caused the last one
	Open  bool          `json:"open,omitempty"`  // the node still fails the conditions
	Until time.Duration `json:"until,omitempty"` // the node meets them, and counts as steady from then
}

// holdsBack reports whether the group may not return yet.
func (d Departure) holdsBack() bool { return d.Count > 1 && (d.Open || d.Until != 0) }

// departure returns the record of a node. Its Count is 0 if the group has never left it.
func (l *GroupLive) departure(n uint32) Departure {
	if at := slices.IndexFunc(l.Departures, func(d Departure) bool { return d.Node == n }); at >= 0 {
		return l.Departures[at]
	}
	return Departure{Node: n}
}

func (s *State) setDeparture(g string, d Departure) {
	l := s.editGroup(g)
	l.Departures = append(slices.DeleteFunc(slices.Clone(l.Departures), func(other Departure) bool {
		return other.Node == d.Node || s.Config.Nodes[other.Node] == nil
	}), d)
}

// watchesAttributes reports whether a group waits for time or for other nodes because of attributes.
func (l *GroupLive) watchesAttributes() bool {
	return l.Cutoff != nil || slices.ContainsFunc(l.Departures, func(d Departure) bool { return d.Until != 0 })
}

// nextOfAttributes calls add with the timers of a group's conditions.
func nextOfAttributes(l *GroupLive, add func(time.Duration)) {
	if l.Cutoff != nil {
		add(l.Cutoff.Leaves)
	}
	for _, d := range l.Departures {
		add(d.Until)
	}
}

// planAttributes updates what a group has recorded of its conditions, and moves it if it is cut off.
func (s *State) planAttributes(g string) {
	l := s.Live.Groups[g]
	if len(s.Config.Groups[g].NeedsAttributes) == 0 {
		if l.Cutoff != nil || l.Departures != nil {
			l = s.editGroup(g)
			l.Cutoff, l.Departures = nil, nil
		}
		return
	}
	for _, d := range l.Departures {
		s.reviewDeparture(g, d)
	}
	if s.up(l.Owner) && !s.stopped(g) && s.unmetCondition(g, l.Owner) != nil {
		s.depart(g, false)
	}
	s.planCutoff(g)
}

// depart records that a group leaves its owner.
func (s *State) depart(g string, check bool) {
	l := s.Live.Groups[g]
	d := l.departure(l.Owner)
	if d.Open {
		return
	}
	if s.Now-d.Last > flapWindow {
		d.Count = 0
	}
	s.setDeparture(g, Departure{Node: l.Owner, Count: d.Count + 1, Last: s.Now, Check: check, Open: true})
}

// reviewDeparture follows the attributes of a node that a group has left.
func (s *State) reviewDeparture(g string, d Departure) {
	switch fails := s.unmetCondition(g, d.Node) != nil || d.Check && s.hasReach(g, d.Node, cutOff); {
	case fails && d.Until != 0:
		d.Open, d.Until = true, 0
	case fails:
		return
	case d.Open && d.Count > 1:
		const mostDoublings = 8
		d.Open, d.Until = false, s.Now+min(firstHoldBack<<min(d.Count-2, mostDoublings), maxHoldBack)
	case d.Open || d.Until != 0 && d.Until <= s.Now:
		d.Open, d.Until = false, 0
		defer s.offerReturn(g, d.Node)
	default:
		return
	}
	s.setDeparture(g, d)
}

// offerReturn schedules a failback to a node that meets the conditions of a group again.
func (s *State) offerReturn(g string, n uint32) {
	if s.up(n) && s.Config.Groups[g].AutoFailback && !s.isBound(g) && s.better(g, n) {
		s.noteFailback(g, n)
	}
}

// planCutoff moves a group whose owner is cut off once another node has done better for the
// dampening time. The time begins again whenever none does, so the order in which the nodes notice an
// outage or its end does not matter.
func (s *State) planCutoff(g string) {
	l := s.Live.Groups[g]
	r, why := s.reachOf(g, l.Owner)
	if r != cutOff || !s.up(l.Owner) || !s.inUse(g) || l.Move != nil {
		if l.Cutoff != nil {
			s.editGroup(g).Cutoff = nil
		}
		return
	}
	now := &Cutoff{Node: l.Owner, Reason: why}
	to, considered := s.refuge(g)
	switch {
	case to == NodeNone:
	case l.Cutoff != nil && l.Cutoff.Node == l.Owner && l.Cutoff.Leaves != 0:
		now.Leaves = l.Cutoff.Leaves
	default:
		now.Leaves = s.Now + s.dampening(g)
	}
	if l.Cutoff == nil || *l.Cutoff != *now {
		s.editGroup(g).Cutoff = now
	}
	if now.due(s.Now) && !s.isBound(g) && !s.busy(g) {
		s.depart(g, true)
		s.startMove(g, &Move{Kind: MoveRescue, To: to, Named: true, Migration: migration.None, Reason: s.reason(
			"the owner is cut off ("+s.nodeName(l.Owner)+": "+why+") and another node is not, so the group moves", considered)})
	}
}

// refuge returns a node that passes the checks of a group and can take it. For an instance, it is a
// node that passes them and runs its own instance. It returns NodeNone if there is none.
func (s *State) refuge(g string) (to uint32, considered string) {
	l := s.Live.Groups[g]
	passes := func(n uint32) bool { return s.up(n) && s.hasReach(g, n, reaches) && s.measuring(g, n) }
	switch {
	case !s.measuring(g, l.Owner) || !slices.ContainsFunc(s.index.nodes, passes):
		return NodeNone, ""
	case l.Outage != nil && l.Outage.Shared && l.Outage.Leaves != 0: // it waits for its own port
		return NodeNone, ""
	case s.isBound(g):
		return s.otherInstance(g, passes), ""
	case !s.movable(g):
		return NodeNone, ""
	}
	return s.choose(choice{group: g, not: l.Owner, run: true, against: func(n uint32) string {
		switch {
		case !passes(n):
			return "does not pass the connectivity check"
		case slices.Contains(l.Tried, n):
			return justFailed
		}
		return s.unhealthy(n)
	}})
}

// otherInstance returns a node that passes and runs the clone whose instance a group holds, or
// NodeNone. A check never stops for a check: that would delete the result.
func (s *State) otherInstance(g string, passes func(uint32) bool) uint32 {
	for _, r := range s.members(g) {
		c := s.Config.Resources[r]
		if clone := s.Config.Clones[c.Clone]; clone == nil || c.Role || clone.Check != nil {
			continue
		}
		if at := slices.IndexFunc(s.index.nodes, func(n uint32) bool { return passes(n) && s.serves(s.instanceOn(c.Clone, n)) }); at >= 0 {
			return s.index.nodes[at]
		}
	}
	return NodeNone
}

// dampening returns how long a group stays on a node that is cut off.
func (s *State) dampening(g string) time.Duration {
	d := minDampening
	for _, clone := range s.checksOf(g) {
		d = max(d, millis(s.Config.Clones[clone].Check.Dampening))
	}
	return d
}
