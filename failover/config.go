package failover

import (
	"maps"
	"slices"
	"time"
)

// onConfig takes the new configuration, and makes and deletes records as objects came and went.
func (s *State) onConfig(c *Config) {
	s.Config = c.clone()
	s.Config.untangle()
	s.index = newIndex(&s.Config)
	s.all = true
	if s.Live.Groups == nil {
		s.Live.Groups, s.Live.Resources, s.Live.Nodes = map[string]*GroupLive{}, map[string]*ResourceLive{}, map[uint32]*NodeLive{}
	}
	for _, g := range slices.Sorted(maps.Keys(s.Live.Groups)) {
		if s.Config.Groups[g] == nil {
			s.dropGroup(g)
		}
	}
	for _, g := range s.index.groups {
		if s.Live.Groups[g] == nil {
			s.Live.Groups[g] = &GroupLive{State: GroupOffline, Sequence: s.firstSequence()}
			s.editGroup(g)
		}
		for _, r := range s.members(g) {
			s.adopt(r, g)
			s.goOn(r)
		}
	}
	for _, n := range slices.Sorted(maps.Keys(s.Live.Nodes)) {
		if s.Config.Nodes[n] == nil && !s.Live.Nodes[n].Up {
			s.editNode(n)
			delete(s.Live.Nodes, n)
		}
	}
	var trusted []string
	if s.Config.Cluster.UnfencedDiskTakeover {
		trusted = sortedKeys(s.Live.Resources)
	}
	s.trust(NodeNone, trusted) // also without any: a group may have lost the disk that it waited for
}

// untangle leaves out of the dependencies what cannot be heeded: resources that are not there or in another group, and relations
// that close a circle. The methods of [MS-CMRP] refuse all of these, but a client can write them to the registry.
func (c *Config) untangle() {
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
}

// adopt gives a new resource a record, and counts a change of group as a transition.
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
			s.editGroup(g).Waits = true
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
		l.Group = g
		s.editResource(r).Sequence++
		ran := l.At != nil || from != nil && from.Started != 0 && !from.idle() // also what is being restarted, or waits for that
		if ran && l.Wish == WishNone && c.Online && s.Live.Groups[g].idle() {
			l.Wish = WishOnline // it runs on in a group that does not start by itself
		}
	}
	if l.Writer != c.Writer { // a client has brought back an old registry, or an earlier version did not note it
		s.setWriter(r, l.Writer)
	}
	if !maps.Equal(c.MayRunOn, s.mayRunOn(r)) {
		s.editResource(r) // persistStrays corrects the registry
	}
	if l.State == ResourceOnline && l.Probed == "" && c.Identity != "" { // an earlier version started it
		s.editResource(r).Probed = s.identity(r)
	}
}

// goOn has a resource stay as it is when a client has stored another persistent state, alone or in a list of properties that it writes back. That
// says what becomes of the resource when its group moves or the cluster starts; only Online and Offline change what is.
func (s *State) goOn(r string) {
	l, online := s.Live.Resources[r], s.Config.Resources[r].Online
	if l.Persistent == persistent(online) {
		return
	}
	l = s.editResource(r)
	g := s.Live.Groups[l.Group]
	restarts := func(r string) bool { return s.Live.Resources[r].RestartAt != 0 }
	runs := l.At != nil || l.State == ResourceOnlinePending || restarts(r) || l.Persistent == WishOnline && slices.ContainsFunc(s.below(r), restarts)
	starts := !runs && g.Start != nil // when its group does
	if l.Persistent != WishNone && l.Wish == WishNone && runs != online && !starts && !g.idle() {
		l.Wish = persistent(runs)
	}
	if l.Wish == WishStayOffline {
		l.Wish = WishOffline // returns with the next move
	}
	l.Persistent = persistent(online)
}

func persistent(online bool) Wish {
	if online {
		return WishOnline
	}
	return WishOffline
}

// firstSequence begins the count of an object's states above what any client has seen, also when all nodes were down meanwhile: a client that comes
// back compares the number ([MS-CMRP] 3.2.4.6). No state lasts less than a millisecond on average.
func (s *State) firstSequence() uint64 { return uint64(s.Now / time.Millisecond) }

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

// planOrphans stops what runs of deleted resources, and forgets them once they are proved stopped.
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
			s.halt(id, true, "a deleted resource is stopped")
			continue
		}
		s.editResource(id)
		delete(s.Live.Resources, id)
		s.out = append(s.out, Action{Kind: ActionClose, Resource: id, Reason: s.reason("a deleted resource is closed", "")})
	}
}

func (c *Config) clone() Config {
	d := Config{Cluster: c.Cluster}
	d.Nodes = cloneMap(c.Nodes, func(n *NodeConfig) {})
	d.Groups = cloneMap(c.Groups, func(g *GroupConfig) {
		g.PreferredOwners, g.AntiAffinity = slices.Clone(g.PreferredOwners), slices.Clone(g.AntiAffinity)
		g.DependsOn, g.PreferredSites = slices.Clone(g.DependsOn), slices.Clone(g.PreferredSites)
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
	return d
}

// cloneMap copies a map and its values; deep copies what a value refers to.
func cloneMap[K comparable, V any](m map[K]*V, deep func(*V)) map[K]*V {
	d := make(map[K]*V, len(m))
	for k, v := range m {
		w := *v
		deep(&w)
		d[k] = &w
	}
	return d
}
