package failover

import (
	"cmp"
	"slices"
)

// A group may need other resources on its own node: the instances of clones (NeedsClones), and the
// groups or roles that it follows. These are its anchors. This file says where the anchors allow a
// group, and needorder.go orders the stops. DESIGN.md says why all moves and waits come to an end.

// supply says whether an anchor is on a node. A lower value is better.
type supply int

const (
	supplied supply = iota // it is online and stays so
	coming                 // it is starting, or moving there
	absent
)

// Unmet says why a group that should be online waits for its anchors.
type Unmet struct {
	Reason string `json:"reason"`
	Soon   bool   `json:"soon,omitempty"` // they are starting on a node that can run the group
	// No node can run the group. Only a step that concerns it anyway can change that.
	Nowhere bool `json:"nowhere,omitempty"`
	// The group holds an instance that its conditions are meant to keep off this node: another node meets them.
	Excluded bool `json:"excluded,omitempty"`
}

// soon reports whether the anchors are starting. u may be nil.
func (u *Unmet) soon() bool { return u != nil && u.Soon }

// nowhere reports whether no node can run the group. u may be nil.
func (u *Unmet) nowhere() bool { return u != nil && u.Nowhere }

func (s *State) hasNeeds(g string) bool {
	c := s.Config.Groups[g]
	return c != nil && len(c.NeedsClones)+len(c.Follows)+len(c.NeedsAttributes) > 0
}

// supplyOn returns the worst supply among the anchors of a group on a node, and the reason against
// the node unless all are supplied.
func (s *State) supplyOn(g string, n uint32) (worst supply, why string) {
	if !s.hasNeeds(g) {
		return supplied, ""
	}
	worst, why = s.cloneSupply(g, n)
	runs := s.runsOn(g, n)
	for _, id := range s.Config.Groups[g].Follows {
		if level, text := s.leaderSupply(id, n, runs); level > worst {
			worst, why = level, text
		}
	}
	return worst, why
}

// cloneSupply is supplyOn for the clones and the node attributes that a group needs.
func (s *State) cloneSupply(g string, n uint32) (worst supply, why string) {
	if why = s.againstAttributes(g, n); why != "" {
		return absent, why
	}
	for _, name := range s.Config.Groups[g].NeedsClones {
		clone, r := s.Config.Clones[name], s.instanceOn(name, n)
		switch {
		case clone == nil:
			return absent, "there is no clone " + name
		case r == "":
			return absent, "it has no instance of clone " + clone.Name
		case s.steady(r, n):
		case s.wanted(r) && (!s.up(n) || s.arriving(s.Config.Resources[r].Group, n)):
			// A cold start may wait for a preferred owner that is still down.
			worst, why = coming, "its instance of clone "+clone.Name+" has not started yet"
		default:
			return absent, "its instance of clone " + clone.Name + " is not online"
		}
	}
	return worst, why
}

// leaderOf returns the group that a follower names, or the group of the role that it names. It
// returns "" if there is neither.
func (s *State) leaderOf(id string) string {
	if s.Config.Groups[id] != nil {
		return id
	}
	if r := s.Config.Resources[id]; r != nil {
		return r.Group
	}
	return ""
}

// leaderSupply returns the supply of a followed group or role on a node. A follower starts when the
// whole group is online. One that runs already is not stopped for a member that has yet to start.
func (s *State) leaderSupply(id string, n uint32, runs bool) (level supply, why string) {
	g := s.leaderOf(id)
	if g == "" {
		return absent, "the group or role that it follows does not exist"
	}
	var there, wanted bool
	var name string
	if g == id {
		there, wanted, name = s.groupSteady(g, n, runs), s.wantsOnline(g), "group "+s.groupName(g)
	} else {
		there, wanted, name = s.steady(id, n), s.wanted(id), "role "+s.resourceName(id)
	}
	switch {
	case there:
		return supplied, ""
	case wanted && s.arriving(g, n):
		return coming, name + " has not started there yet"
	}
	return absent, name + " is not online there"
}

// steady reports whether a resource is online on a node and is not about to stop. A stop that waits
// makes it OfflinePending, so its own anchors need no check here.
func (s *State) steady(r string, n uint32) bool {
	g := s.Config.Resources[r].Group
	return s.Live.Resources[r].State == ResourceOnline && s.Live.Groups[g].Owner == n && s.wants(g)[r]
}

// groupSteady reports whether a group is online on a node, and no member fails or stops that has no
// substitute. With partly, one online member is enough.
func (s *State) groupSteady(g string, n uint32, partly bool) bool {
	if s.Live.Groups[g].Owner != n {
		return false
	}
	want, some := s.wants(g), false
	for _, r := range s.members(g) {
		switch state := s.Live.Resources[r].State; {
		case state == ResourceOnline && want[r]:
			some = true
		case s.spared(r):
		case !partly, state != ResourceOffline && state != ResourceOnlinePending:
			return false
		}
	}
	return some
}

// arriving reports whether a group moves to a node, or is on its way online there.
func (s *State) arriving(g string, n uint32) bool {
	l := s.Live.Groups[g]
	if l.Move != nil || l.Owner != n {
		return l.Move != nil && l.Move.To == n
	}
	starts := l.Start != nil && l.Start.Status != StatusAntiAffinity || l.Unmet.soon() || s.awaitsInstances(g)
	return starts && s.active(n) && !s.holdsDown(g) || slices.ContainsFunc(s.members(g), func(r string) bool {
		return s.Live.Resources[r].State == ResourceOnlinePending
	})
}

// unmet returns why a group may not run on a node for lack of an anchor, or "".
func (s *State) unmet(g string, n uint32) string {
	_, why := s.supplyOn(g, n)
	return why
}

// unanchored returns why a group that is in use does not belong on a node, or "": an anchor is
// neither there nor coming.
func (s *State) unanchored(g string, n uint32) string {
	if level, why := s.supplyOn(g, n); level == absent && s.inUse(g) {
		return why
	}
	return ""
}

// againstAnchors returns why a group that is in use must not be moved to a node, or "". It goes
// along with a leader that is still on its way. It does not go to an instance that may never start.
func (s *State) againstAnchors(g string, n uint32) string {
	if !s.hasNeeds(g) || !s.inUse(g) {
		return ""
	}
	_, why := s.cloneSupply(g, n)
	return cmp.Or(why, s.unanchored(g, n))
}

// anchorCriterion prefers the nodes on which the anchors of a group are online, and then those on
// which they are coming. A group that is not in use can wait, so both are equal for it.
func (s *State) anchorCriterion(g string) criterion {
	return criterion{"lacks a clone, leader or attribute that the group needs", "it has all that the group needs", func(n uint32) int {
		level, _ := s.supplyOn(g, n)
		if level == coming && !s.inUse(g) {
			level = supplied
		}
		return int(level)
	}}
}

// followerCriterion prefers the nodes that can run the followers of a group too. With inUse, only
// the followers that are in use count.
func (s *State) followerCriterion(g string, inUse bool) criterion {
	followers := s.followers(g)
	return criterion{"cannot run a group that follows", "it can run the groups that follow", func(n uint32) (count int) {
		for _, f := range followers {
			if level, _ := s.cloneSupply(f, n); (!inUse || s.inUse(f)) && (level == absent || s.impossible(f, n) > 0) {
				count++
			}
		}
		return count
	}}
}

// followers returns the groups that follow a group or one of its roles.
func (s *State) followers(g string) []string {
	if len(s.index.followers) == 0 {
		return nil
	}
	list := slices.Clone(s.index.followers[g])
	for _, r := range s.members(g) {
		if r != g {
			list = append(list, s.index.followers[r]...)
		}
	}
	return list
}

// awaitsLeader reports whether a group without a node lets its leader be placed first, so that it
// does not move twice.
func (s *State) awaitsLeader(g string) bool {
	return slices.ContainsFunc(s.Config.Groups[g].Follows, func(id string) bool {
		leader := s.leaderOf(id)
		return leader != "" && !s.up(s.Live.Groups[leader].Owner) && s.stopped(leader) && !s.pinned(leader) && !s.isBound(leader) &&
			!s.circular(g, NodeNone)
	})
}

// rescueRule returns the reason why a group moves that cannot run on its owner.
func (s *State) rescueRule(g string) string {
	owner := s.Live.Groups[g].Owner
	if why := s.unanchored(g, owner); why != "" {
		return "the group cannot run on its owner (" + s.nodeName(owner) + ": " + why + "), so it moves to a node that can run it"
	}
	return "the group cannot run on its owner, so it moves to a node that can run it"
}

// planUnmet records why a group waits for its anchors.
func (s *State) planUnmet(g string, want map[string]bool) {
	l := s.Live.Groups[g]
	var now *Unmet
	if s.hasNeeds(g) && s.keptFrom(g, l.Owner) != "" && slices.ContainsFunc(s.members(g), func(r string) bool { return want[r] }) {
		now = s.explainUnmet(g)
	}
	if (now == nil) != (l.Unmet == nil) || now != nil && *now != *l.Unmet {
		s.editGroup(g).Unmet = now
	}
}

// keptFrom returns why a group with anchors cannot start on a node, or "".
func (s *State) keptFrom(g string, n uint32) string {
	why := s.unmet(g, n)
	if why == "" && s.stopped(g) && !s.isBound(g) && s.impossible(g, n) > 0 {
		return "not a possible owner"
	}
	return why
}

// explainUnmet describes a group that is kept from its owner.
func (s *State) explainUnmet(g string) *Unmet {
	owner := s.Live.Groups[g].Owner
	level, _ := s.supplyOn(g, owner)
	stays := level == coming && s.hostable(g, owner) || s.isBound(g) || s.pinned(g)
	u := &Unmet{Reason: "it cannot run on " + s.nodeName(owner) + ": " + s.keptFrom(g, owner), Nowhere: true, Excluded: s.excludedInstance(g)}
	var words []string
	for _, n := range s.index.nodes {
		if there, _ := s.supplyOn(g, n); there != absent && s.active(n) && s.hostable(g, n) {
			u.Nowhere, u.Soon = false, u.Soon || there == coming && (n == owner || !stays)
		}
		words = append(words, s.nodeName(n)+": "+s.excluded(choice{group: g, run: true, crowded: true}, n))
	}
	switch {
	case s.circular(g, owner):
		u.Reason, u.Soon = "it needs itself through its clones or leaders: remove one of these relations", false
	case u.Nowhere && !stays && s.inUse(g):
		u.Reason = "no node can run it (" + joinConsidered(words) + ")"
	}
	return u
}
