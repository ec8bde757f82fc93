package failover

import (
	"cmp"
	"maps"
	"slices"
)

// The edit functions return a record for modification and mark it as changed. Call them only for a
// real change, because planning ends with the first pass that edits nothing.

func (s *State) editGroup(id string) *GroupLive {
	s.edits++
	s.Changed.Groups[id] = true
	s.agenda.edited = append(s.agenda.edited, id)
	return s.Live.Groups[id]
}

func (s *State) editResource(id string) *ResourceLive {
	s.edits++
	s.Changed.Resources[id] = true
	l := s.Live.Resources[id]
	if s.Live.Groups[l.Group] != nil {
		s.Changed.Groups[l.Group] = true // the group's state and plan depend on its members
	}
	return l
}

func (s *State) editNode(id uint32) *NodeLive {
	s.edits++
	s.Changed.Nodes[id] = true
	return s.Live.Nodes[id]
}

func (s *State) editCluster() *ClusterLive {
	s.edits++
	s.Changed.Cluster = true
	return &s.Live.Cluster
}

// setState changes the state of a resource and increments its sequence number ([MS-CMRP]
// 3.1.1.1.1).
func (s *State) setState(id string, state uint32) {
	if l := s.Live.Resources[id]; l.State != state {
		l = s.editResource(id)
		l.State, l.Since = state, s.Now
		l.Sequence++
	}
}

// index holds data derived from the configuration.
type index struct {
	groups     []string            // by priority, then name
	members    map[string][]string // by group, providers before dependents
	dependents map[string][]string // by resource
	nodes      []uint32
	rules      map[string][]rule   // by group
	cloned     map[string][]string // by clone: its instances and roles, sorted
	needers    map[string][]string // by clone: the groups that need it, sorted
	followers  map[string][]string // by group or role: the groups that follow it, sorted
	classes    map[string][]string // use inClass
	sets       map[string][]string // by group: the sets that list it, sorted
	globalSets []string            // sorted

	attributeIndex
}

func newIndex(c *Config) *index {
	x := &index{members: map[string][]string{}, dependents: map[string][]string{}, nodes: slices.Sorted(maps.Keys(c.Nodes))}
	x.groups = slices.SortedFunc(maps.Keys(c.Groups), c.compareGroups)
	x.rules, x.cloned = map[string][]rule{}, map[string][]string{}
	for name, r := range c.Rules {
		x.addRule(name, *r)
	}
	x.needers, x.followers = map[string][]string{}, map[string][]string{}
	x.attributeIndex = newAttributeIndex(c)
	for g, config := range c.Groups {
		x.addNeeds(g, config)
		x.addConditions(g, config)
	}
	x.addResources(c)
	x.sets = map[string][]string{}
	for _, id := range sortedKeys(c.Sets) {
		x.addSet(id, c.Sets[id])
	}
	return x
}

// compareGroups orders groups by priority, then name.
func (c *Config) compareGroups(a, b string) int {
	ga, gb := c.Groups[a], c.Groups[b]
	return cmp.Or(-cmp.Compare(ga.Priority, gb.Priority), cmp.Compare(ga.Name, gb.Name), cmp.Compare(a, b))
}

// addResources adds the resources of c, whose groups must have no members yet.
func (x *index) addResources(c *Config) {
	seen := map[string]bool{}
	for _, id := range sortedKeys(c.Resources) {
		x.add(c, id, seen)
	}
}

// add appends a resource to its group's members, after its providers.
func (x *index) add(c *Config, id string, seen map[string]bool) {
	r := c.Resources[id]
	if r == nil || seen[id] {
		return
	}
	seen[id] = true
	for _, set := range r.Providers {
		for _, p := range set {
			x.dependents[p] = append(x.dependents[p], id)
			x.add(c, p, seen)
		}
	}
	x.members[r.Group] = append(x.members[r.Group], id)
	if r.Clone != "" {
		at, _ := slices.BinarySearch(x.cloned[r.Clone], id)
		x.cloned[r.Clone] = slices.Insert(x.cloned[r.Clone], at, id)
	}
}

func (s *State) members(g string) []string { return s.index.members[g] }

func (s *State) nodeName(id uint32) string {
	if n := s.Config.Nodes[id]; n != nil && n.Name != "" {
		return n.Name
	}
	return "node " + itoa(id)
}

func (s *State) groupName(id string) string {
	if g := s.Config.Groups[id]; g != nil && g.Name != "" {
		return g.Name
	}
	return id
}

func (s *State) resourceName(id string) string {
	if r := s.Config.Resources[id]; r != nil && r.Name != "" {
		return r.Name
	}
	return id
}

// up reports whether a node runs and holds its lease, as far as the planner knows.
func (s *State) up(n uint32) bool {
	l := s.Live.Nodes[n]
	return l != nil && l.Up && s.Config.Nodes[n] != nil
}

// active reports whether a node is in the state ClusterNodeUp: it runs and is not paused.
func (s *State) active(n uint32) bool { return s.up(n) && !s.Config.Nodes[n].Paused }

func (s *State) quarantined(n uint32) bool { return s.Live.Nodes[n].Quarantine > s.Now }

// place returns the current incarnation of a group's owner, if that is up.
func (s *State) place(g string) (Place, bool) {
	owner := s.Live.Groups[g].Owner
	if !s.up(owner) {
		return Place{}, false
	}
	return Place{owner, s.Live.Nodes[owner].Incarnation}, true
}

// stopped reports whether every member of a group is proved stopped.
func (s *State) stopped(g string) bool {
	for _, r := range s.members(g) {
		if s.Live.Resources[r].At != nil {
			return false
		}
	}
	return true
}

// stuck returns the name of a member that cannot be stopped, or "". No move can finish until that
// member stops or its node is down. So none begins, as it would only stop the other members.
func (s *State) stuck(g string) string {
	for _, r := range s.members(g) {
		if s.Live.Resources[r].Blocked != "" {
			return s.resourceName(r)
		}
	}
	return ""
}

// locked reports whether a group is in locked mode: one of its members is.
func (s *State) locked(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool { return s.Live.Resources[r].Locked })
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
