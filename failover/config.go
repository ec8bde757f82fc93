package failover

import (
	"maps"
	"slices"
	"time"
)

// onConfig applies a new configuration. It creates and deletes the records of added and removed
// objects.
func (s *State) onConfig(c *Config) {
	s.noteMembers(c)
	s.Config = c.clone()
	s.Config.dropInvalidDependencies()
	s.index = newIndex(&s.Config)
	s.all, s.agenda.ledger = true, nil
	if s.Live.Groups == nil {
		s.Live.Groups, s.Live.Resources, s.Live.Nodes = map[string]*GroupLive{}, map[string]*ResourceLive{}, map[uint32]*NodeLive{}
	}
	for _, g := range slices.Sorted(maps.Keys(s.Live.Groups)) {
		if s.Config.Groups[g] == nil {
			s.dropGroup(g)
		}
	}
	for _, g := range s.index.groups {
		s.adoptGroup(g)
	}
	for _, n := range slices.Sorted(maps.Keys(s.Live.Nodes)) {
		if s.Config.Nodes[n] == nil && !s.Live.Nodes[n].Up {
			s.editNode(n)
			delete(s.Live.Nodes, n)
		}
	}
	s.releaseDisks(sortedKeys(s.Live.Resources))
}

// onPartialConfig replaces the configuration of some groups with their members, and of some shared
// objects. The result is that of onConfig with the whole configuration, but the step visits only
// the groups that the change touches.
func (s *State) onPartialConfig(groups []string, shared *Shared, c *Config) {
	part, deadline := c.clone(), s.lastOwnerDeadline()
	part.dropInvalidDependencies()
	groups = slices.Compact(slices.Sorted(slices.Values(groups)))
	s.onAttributes(part.Attributes)
	var former []string // the members so far
	classes := map[string]bool{}
	for _, g := range groups {
		s.concernNeighbours(g) // by the old relations
	}
	for _, g := range groups {
		s.reconfigured[g] = true
		for _, config := range []*GroupConfig{s.Config.Groups[g], part.Groups[g]} {
			addClasses(classes, config)
		}
		former = append(former, s.members(g)...)
		s.removeGroupConfig(g)
	}
	s.addGroupsConfig(&part)
	for _, id := range shared.Sets {
		s.replaceSet(id, part.Sets[id])
	}
	for _, name := range shared.Rules {
		s.replaceRule(name, part.Rules[name])
	}
	s.replaceClones(shared.Clones, part.Clones)
	if shared.Cluster && !s.replaceCluster(&part) {
		whole := s.Config
		whole.Cluster, whole.Nodes = part.Cluster, part.Nodes
		s.onConfig(&whole)
		return
	}
	// Groups that wait for their last owner are not on the agenda, and their tick may not come now.
	s.all = s.all || s.Now < deadline && s.lastOwnerDeadline() < deadline
	s.concernClasses(classes)
	for _, g := range groups {
		if part.Groups[g] == nil && s.Live.Groups[g] != nil {
			s.dropGroup(g)
		}
	}
	for _, g := range slices.SortedFunc(maps.Keys(part.Groups), part.compareGroups) {
		s.adoptGroup(g)
	}
	for _, r := range former {
		if part.Resources[r] == nil {
			s.Changed.Resources[r] = true // for planOrphans
		}
	}
	s.releaseDisks(sortedKeys(part.Resources))
}

// removeGroupConfig removes a group and its members from the configuration and the index.
func (s *State) removeGroupConfig(g string) {
	if s.Config.Groups[g] == nil {
		return
	}
	s.index.dropNeeds(g, s.Config.Groups[g])
	s.index.dropConditions(g, s.Config.Groups[g])
	s.leaveClasses(g)
	for _, r := range s.members(g) {
		if name := s.Config.Resources[r].Clone; name != "" {
			s.editClone(name) // its other groups may have waited for this resource
			if s.index.cloned[name] = slices.DeleteFunc(s.index.cloned[name], func(id string) bool { return id == r }); len(s.index.cloned[name]) == 0 {
				delete(s.index.cloned, name)
			}
		}
		delete(s.Config.Resources, r)
		delete(s.index.dependents, r)
	}
	at, _ := slices.BinarySearchFunc(s.index.groups, g, s.Config.compareGroups)
	s.index.groups = slices.Delete(s.index.groups, at, at+1)
	delete(s.index.members, g)
	delete(s.Config.Groups, g)
}

// addGroupsConfig adds new groups and their members to the configuration and the index.
func (s *State) addGroupsConfig(part *Config) {
	for g, c := range part.Groups {
		s.Config.Groups[g] = c
		s.index.addNeeds(g, c)
		s.index.addConditions(g, c)
		s.joinClasses(g)
		at, _ := slices.BinarySearchFunc(s.index.groups, g, s.Config.compareGroups)
		s.index.groups = slices.Insert(s.index.groups, at, g)
	}
	maps.Copy(s.Config.Resources, part.Resources)
	s.index.addResources(part)
}

// adoptGroup brings the records of a group and its members in line with their configuration.
func (s *State) adoptGroup(g string) {
	if s.Live.Groups[g] == nil {
		s.Live.Groups[g] = &GroupLive{State: GroupOffline, Sequence: s.firstSequence()}
		s.editGroup(g)
	}
	for _, r := range s.members(g) {
		s.adopt(r, g)
		s.keepRunState(r)
		s.keepSize(r) // a leader of an earlier version has not stored it
	}
}

// releaseDisks unblocks the disks among resources to which UnfencedDiskTakeover applies.
func (s *State) releaseDisks(resources []string) {
	var trusted []string
	for _, r := range resources {
		if l := s.Live.Resources[r]; l.Writer != NodeNone && s.takesOverUnfenced(l.Group) {
			trusted = append(trusted, r)
		}
	}
	s.unblockDisks(NodeNone, trusted) // even if empty: a group may have lost the disk that it waited for
}

// dropInvalidDependencies removes dependencies on missing resources, dependencies on other groups'
// resources, and those that close a cycle. The [MS-CMRP] methods refuse all of these, but a client
// can write them to the registry.
func (c *Config) dropInvalidDependencies() {
	done := map[string]bool{} // false: its providers are being visited
	var visit func(id string)
	visit = func(id string) {
		if _, seen := done[id]; seen {
			return
		}
		done[id] = false
		r := c.Resources[id]
		var sets [][]string
		for _, set := range r.Providers {
			set = slices.DeleteFunc(slices.Clone(set), func(p string) bool {
				if c.Resources[p] == nil || c.Resources[p].Group != r.Group {
					return true
				}
				visit(p)
				return !done[p]
			})
			if len(set) > 0 {
				sets = append(sets, set)
			}
		}
		r.Providers = sets
		done[id] = true
	}
	for _, id := range sortedKeys(c.Resources) {
		visit(id)
	}
	c.dropRoleDependencies()
}

// adopt creates the record of a new resource. A change of group counts as a state transition.
func (s *State) adopt(r, g string) {
	l, c := s.Live.Resources[r], s.Config.Resources[r]
	switch {
	case l == nil:
		l = &ResourceLive{
			State: ResourceOffline, Sequence: s.firstSequence(), Group: g, Maintenance: c.Maintenance, Persistent: persistent(c.Online),
		}
		s.Live.Resources[r] = l
		s.editResource(r)
		if c.Writer != NodeNone && s.Live.Cluster.Started == 0 {
			l.Writer = c.Writer
			s.awaitDisk(g)
		}
		if s.Live.Cluster.Started == 0 { // a cold start: each node probes all resources as it joins
			l.Probed = s.identity(r)
			s.restoreStrays(r)
		}
	case l.Group != g:
		from := s.Live.Groups[l.Group]
		if from != nil {
			s.Changed.Groups[l.Group] = true
		}
		if from != nil && from.Parked && l.At == nil && c.Online { // it still waits for a node that can run it
			s.editGroup(g).Parked = true
		}
		s.detachTicket(r)
		l.Group, l.Frozen = g, nil
		s.editResource(r).Sequence++
		ran := l.At != nil || from != nil && from.Started != 0 && !from.idle() // includes a pending restart
		if ran && l.Wish == WishNone && c.Online && s.Live.Groups[g].idle() {
			l.Wish = WishOnline // keep it running in a group that does not start automatically
		}
	}
	if l.Writer != c.Writer { // a client restored an old registry, or an older version did not store it
		s.setWriter(r, l.Writer)
	}
	if !maps.Equal(c.MayRunOn, s.mayRunOn(r)) {
		s.editResource(r) // persistStrays corrects the registry
	}
	if l.State == ResourceOnline && l.Probed == "" && c.Identity != "" { // an earlier version started it
		s.editResource(r).Probed = s.identity(r)
	}
}

// keepRunState leaves a resource running or stopped when a client writes a different persistent
// state as a property, often as part of a whole property list. The new value applies at the next
// move or cold start. Only Online and Offline requests change the current state.
func (s *State) keepRunState(r string) {
	l, online := s.Live.Resources[r], s.Config.Resources[r].Online
	if l.Persistent == persistent(online) {
		return
	}
	l = s.editResource(r)
	g := s.Live.Groups[l.Group]
	restarts := func(r string) bool { return s.Live.Resources[r].RestartAt != 0 }
	runs := l.At != nil || l.State == ResourceOnlinePending || restarts(r) || l.Persistent == WishOnline && slices.ContainsFunc(s.allProviders(r), restarts)
	starts := !runs && g.Start != nil // it will start with its group
	if l.Persistent != WishNone && l.Wish == WishNone && runs != online && !starts && !g.idle() {
		l.Wish = persistent(runs)
	}
	if l.Wish == WishStayOffline {
		l.Wish = WishOffline // the next move restores the persistent state
	}
	l.Persistent = persistent(online)
}

func persistent(online bool) Wish {
	if online {
		return WishOnline
	}
	return WishOffline
}

// firstSequence returns the first state sequence number of a record. That is 0 for a new object
// ([MS-CMRP] 3.1.4.2.10, 3.1.4.2.43). After a cold start it must exceed every number that a client
// has seen, because a reconnecting client compares them ([MS-CMRP] 3.2.4.6). The cluster time in
// milliseconds does, if a state lasts at least 1 ms on average.
func (s *State) firstSequence() uint64 {
	if s.Live.Cluster.Started != 0 {
		return 0
	}
	return uint64(s.Now / time.Millisecond)
}

func (s *State) dropGroup(g string) {
	l := s.editGroup(g)
	for _, w := range l.Waiters {
		s.reply(w.Request, CodeGroupNotAvailable, s.reason("the group was deleted", ""))
	}
	if l.Deleting != deletionHeld {
		s.reply(l.Deleting, CodeGroupNotAvailable, s.reason("the group was deleted", ""))
	}
	delete(s.Live.Groups, g)
}

// planOrphans stops deleted resources, and removes their records once they are proved stopped.
func (s *State) planOrphans() {
	var orphans []string
	if s.all {
		orphans = sortedKeys(s.Live.Resources)
	} else {
		orphans = sortedKeys(s.Changed.Resources)
	}
	for _, id := range orphans {
		l := s.Live.Resources[id]
		if s.Config.Resources[id] != nil || l == nil {
			continue
		}
		if l.At != nil {
			s.halt(id, true, "the resource was deleted, so it is stopped")
			continue
		}
		s.editResource(id)
		delete(s.Live.Resources, id)
		s.out = append(s.out, Action{Kind: ActionClose, Resource: id, Reason: s.reason("the resource was deleted, so it is closed", "")})
	}
}

func (c *Config) clone() Config {
	d := Config{Cluster: c.Cluster, Attributes: maps.Clone(c.Attributes), Networks: c.Networks}
	d.Nodes = cloneMap(c.Nodes, func(n *NodeConfig) {})
	d.Groups = cloneMap(c.Groups, func(g *GroupConfig) {
		g.PreferredOwners, g.AntiAffinity = slices.Clone(g.PreferredOwners), slices.Clone(g.AntiAffinity)
		g.DependsOn, g.PreferredSites = slices.Clone(g.DependsOn), slices.Clone(g.PreferredSites)
		g.NeedsClones, g.Follows = slices.Clone(g.NeedsClones), slices.Clone(g.Follows)
		g.NeedsAttributes, g.PrefersAttributes = slices.Clone(g.NeedsAttributes), slices.Clone(g.PrefersAttributes)
	})
	d.Resources = cloneMap(c.Resources, func(r *ResourceConfig) {
		r.PossibleOwners, r.Providers = slices.Clone(r.PossibleOwners), slices.Clone(r.Providers)
		r.MayRunOn = maps.Clone(r.MayRunOn)
		for i := range r.Providers {
			r.Providers[i] = slices.Clone(r.Providers[i])
		}
	})
	d.Sets = cloneMap(c.Sets, func(t *SetConfig) {
		t.Groups, t.DependsOn = slices.Clone(t.Groups), slices.Clone(t.DependsOn)
	})
	d.Rules = cloneMap(c.Rules, func(r *RuleConfig) { r.Groups = slices.Clone(r.Groups) })
	if c.Clones != nil {
		d.Clones = cloneMap(c.Clones, func(x *CloneConfig) { x.Instances = maps.Clone(x.Instances) })
	}
	return d
}

// cloneMap copies a map and its values. It calls deep to copy the data that a value points to.
func cloneMap[K comparable, V any](m map[K]*V, deep func(*V)) map[K]*V {
	d := make(map[K]*V, len(m))
	for k, v := range m {
		w := *v
		deep(&w)
		d[k] = &w
	}
	return d
}
