package failover

import "slices"

// This file stops a group before its anchors, and extends a step along these relations.

// addNeeds enters the relations of a group into the index.
func (x *index) addNeeds(g string, c *GroupConfig) {
	add := func(lists map[string][]string, keys []string) {
		for _, key := range keys {
			if at, listed := slices.BinarySearch(lists[key], g); !listed {
				lists[key] = slices.Insert(lists[key], at, g)
			}
		}
	}
	add(x.needers, c.NeedsClones)
	add(x.followers, c.Follows)
}

// dropNeeds undoes addNeeds.
func (x *index) dropNeeds(g string, c *GroupConfig) {
	drop := func(lists map[string][]string, keys []string) {
		for _, key := range keys {
			if lists[key] = slices.DeleteFunc(lists[key], func(other string) bool { return other == g }); len(lists[key]) == 0 {
				delete(lists, key)
			}
		}
	}
	drop(x.needers, c.NeedsClones)
	drop(x.followers, c.Follows)
}

// hasRelations reports whether any group has an anchor.
func (x *index) hasRelations() bool { return len(x.needers)+len(x.followers) > 0 }

// anchorGroups returns the groups that hold the anchors of a group on a node.
func (s *State) anchorGroups(g string, n uint32) (list []string) {
	c := s.Config.Groups[g]
	for _, name := range c.NeedsClones {
		if r := s.instanceOn(name, n); r != "" {
			list = append(list, s.Config.Resources[r].Group)
		}
	}
	for _, id := range c.Follows {
		if leader := s.leaderOf(id); leader != "" {
			list = append(list, leader)
		}
	}
	return list
}

// needersOf returns the groups that need the clone of an instance. It returns nil for another resource.
func (s *State) needersOf(r string) []string {
	if c := s.Config.Resources[r]; c != nil && !c.Role {
		return s.index.needers[c.Clone]
	}
	return nil
}

// concernRelations extends the step to the neighbours of the groups that it has changed.
func (s *State) concernRelations() {
	if s.all || !s.index.hasRelations() {
		return
	}
	for _, groups := range []map[string]bool{s.Changed.Groups, s.reconfigured} {
		for g := range groups {
			s.concernNeighbours(g)
		}
	}
}

// concernNeighbours extends the step to the anchors of a group, and to the groups that it anchors.
func (s *State) concernNeighbours(g string) {
	if !s.index.hasRelations() || s.Config.Groups[g] == nil || s.Live.Groups[g] == nil {
		return
	}
	list := append(s.anchorGroups(g, s.Live.Groups[g].Owner), s.followers(g)...)
	for _, r := range s.members(g) {
		list = append(list, s.needersOf(r)...)
	}
	for _, other := range list {
		s.concern(other)
	}
}

// circular reports whether a group needs itself on a node, through anchors and through the
// instances of roles. The methods refuse that, but a client can write it to the registry.
func (s *State) circular(g string, n uint32) bool {
	seen := map[string]bool{}
	for todo := []string{g}; len(todo) > 0; todo = todo[1:] {
		for _, other := range append(s.anchorGroups(todo[0], n), s.promotedGroups(todo[0], n)...) {
			if other == g {
				return true
			}
			if !seen[other] {
				seen[other], todo = true, append(todo, other)
			}
		}
	}
	return false
}

// promotedGroups returns the other groups whose instances the roles of a group promote, or would
// promote on a node.
func (s *State) promotedGroups(g string, n uint32) (list []string) {
	add := func(instance string) {
		if c := s.Config.Resources[instance]; c != nil && c.Group != g {
			list = append(list, c.Group)
		}
	}
	for _, r := range s.members(g) {
		if c := s.Config.Resources[r]; c.Role {
			add(s.instanceOn(c.Clone, n))
		}
		if run := s.Live.Resources[r].Clone; run != nil {
			add(run.Instance)
		}
	}
	return list
}

// anchorRule returns why a running resource stops for an anchor of its group, or "". In maintenance
// mode it keeps running, as when a provider fails.
func (s *State) anchorRule(r string) string {
	g := s.Config.Resources[r].Group
	owner := s.Live.Groups[g].Owner
	if why := s.unmet(g, owner); why != "" && (!s.online(r) || !s.leftAlone(r)) {
		return "the group cannot run on " + s.nodeName(owner) + " (" + why + "), so it stops"
	}
	return ""
}

// stillStopping reports whether a group has members on a node that stop when an anchor does.
func (s *State) stillStopping(g string, n uint32) bool {
	return s.runsOn(g, n) && !s.circular(g, n) && slices.ContainsFunc(s.members(g), func(r string) bool {
		return s.Live.Resources[r].At != nil && (!s.online(r) || !s.leftAlone(r) || !s.wants(g)[r])
	})
}

// anchors reports whether the stop of a resource waits for the groups that need it on its node.
// A group that cannot be stopped holds only an instance that has not failed.
func (s *State) anchors(r string) bool {
	l := s.Live.Resources[r]
	if !s.index.hasRelations() || s.Config.Resources[r] == nil || !s.mayBeAnchor(r) {
		return false
	}
	g, n := s.Config.Resources[r].Group, l.At.Node
	canStop := func(d string) bool { return s.stillStopping(d, n) && !s.jammed(d) }
	return slices.ContainsFunc(s.index.followers[r], canStop) || !s.spared(r) && slices.ContainsFunc(s.index.followers[g], canStop) ||
		slices.ContainsFunc(s.needersOf(r), canStop) || s.heldByJammed(r)
}

// mayBeAnchor reports whether a resource has been online, and no stop of it was ordered. An instance
// that is stopped to demote it waits for no group, because that group may wait for the role.
func (s *State) mayBeAnchor(r string) bool {
	l := s.Live.Resources[r]
	if l.At == nil || l.Op != nil || l.State == ResourceOnlinePending {
		return false
	}
	if l.Clone == nil {
		return true
	}
	role := s.roleOn(l.Clone.Clone, r)
	return role == "" || !s.Live.Resources[role].Clone.DemoteFailed
}

// heldByJammed reports whether an instance must keep running for a group that cannot be stopped.
func (s *State) heldByJammed(r string) bool {
	l := s.Live.Resources[r]
	return len(s.needersOf(r)) > 0 && s.mayBeAnchor(r) && l.State != ResourceFailed && slices.ContainsFunc(s.needersOf(r), func(d string) bool {
		return s.stillStopping(d, l.At.Node) && s.jammed(d)
	})
}

// jammed reports whether a group cannot stop, because of a member or of a resource that a member
// waits for.
func (s *State) jammed(g string) bool {
	return s.stuck(g) != "" || slices.ContainsFunc(s.members(g), func(r string) bool { return s.waitsForStuckRole(r) || s.heldByJammed(r) })
}
