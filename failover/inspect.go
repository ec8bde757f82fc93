package failover

import (
	"cmp"
	"slices"
	"time"
)

// Inspector reads facts from committed records with the planner's own rules. It decides nothing.
type Inspector struct{ s State }

// NewInspector returns an Inspector for a configuration. Call Look before any other method.
func NewInspector(c *Config) *Inspector {
	x := &Inspector{State{Config: c.clone()}}
	x.s.Config.dropInvalidDependencies()
	return x
}

// Look sets the records to read. It adds to live the objects that have not been planned yet, as
// offline ones. It modifies no record.
func (x *Inspector) Look(live Live, now time.Duration) {
	for id := range x.s.Config.Groups {
		if live.Groups[id] == nil {
			live.Groups[id] = &GroupLive{State: GroupOffline}
		}
	}
	for id, c := range x.s.Config.Resources {
		if live.Resources[id] == nil {
			live.Resources[id] = &ResourceLive{State: ResourceOffline, Group: c.Group}
		}
	}
	for id := range x.s.Config.Nodes {
		if live.Nodes[id] == nil {
			live.Nodes[id] = &NodeLive{}
		}
	}
	for id := range live.Groups {
		if x.s.Config.Groups[id] == nil {
			delete(live.Groups, id)
		}
	}
	x.s.Live, x.s.Now, x.s.agenda = live, now, nil
	x.s.derive()
}

// Config returns the configuration. The caller must not modify it.
func (x *Inspector) Config() *Config { return &x.s.Config }

// AttributeNames returns the node attributes that conditions read.
func (x *Inspector) AttributeNames() []string { return x.s.AttributeNames() }

// SetAttributes replaces the values of those attributes.
func (x *Inspector) SetAttributes(values Attributes) { x.s.Config.Attributes = values }

// SetNetworks replaces the states of the interfaces.
func (x *Inspector) SetNetworks(n *Networks) { x.s.Config.Networks = n }

// Groups returns the IDs of the groups, by priority and then by name.
func (x *Inspector) Groups() []string { return x.s.index.groups }

// Members returns the IDs of a group's resources, providers first.
func (x *Inspector) Members(g string) []string { return x.s.members(g) }

// Expected reports whether an administrator expects a resource to be online.
func (x *Inspector) Expected(r string) bool { return x.s.expected(r) }

// Standing says whether a group runs what it should, and what keeps it from that.
type Standing struct {
	Lacking   bool     // a resource is expected, is not online, and has no substitute
	Obstacle  string   // why no node can run the group; empty if one can
	Providers []string // the groups that it waits for
	Nodes     []uint32 // the nodes that are down or paused, and with which it could start
	Startable bool     // RequestOnlineGroup would be accepted, could help, and would override no safeguard
}

// Standing returns the standing of a group.
func (x *Inspector) Standing(g string) (st Standing) {
	s, l := &x.s, x.s.Live.Groups[g]
	if l.State == GroupOnline || l.Deleting != "" || s.Live.Cluster.Shutdown != nil || l.Migration != nil && l.State != GroupFailed ||
		l.State == GroupOffline && l.Unmet != nil && l.Unmet.Excluded {
		return st
	}
	st.Lacking = slices.ContainsFunc(s.members(g), func(r string) bool {
		return x.Expected(r) && s.Live.Resources[r].State != ResourceOnline && !s.spared(r)
	})
	if !st.Lacking && l.State != GroupFailed || s.pending(g) {
		return st
	}
	if l.Start != nil && l.Start.Status == StatusWaitingForProvider {
		st.Providers = slices.Clone(s.Config.Groups[g].DependsOn)
		for _, id := range s.providerSets(g) {
			if set := s.Config.Sets[id]; set != nil {
				st.Providers = append(st.Providers, set.Groups...)
			}
		}
	}
	if l.Unmet != nil {
		st.Providers = append(st.Providers, s.anchorGroups(g, l.Owner)...)
	}
	if st.Nodes = s.doubtedNodes(g); st.Nodes != nil {
		return st
	}
	var against []string
	for _, n := range s.index.nodes {
		if why := s.excluded(choice{group: g, run: true}, n); why != "" {
			against = append(against, s.nodeName(n)+": "+why)
		}
	}
	role, nowhere := s.roleOf(g), len(against) == len(s.index.nodes)
	if nowhere || !s.active(l.Owner) {
		st.Nodes = slices.DeleteFunc(slices.Clone(s.index.nodes), func(n uint32) bool { return s.active(n) || !s.couldHost(g, n) })
	}
	if nowhere && role == "" && !s.isBound(g) {
		st.Obstacle = "no node can run it (" + joinConsidered(against) + ")"
	}
	if disk := x.awaitedDisk(g); disk != "" {
		st.Obstacle = cmp.Or(st.Obstacle, "disk "+s.resourceName(disk)+" is unmounted for maintenance")
		return st
	}
	st.Startable = !nowhere && s.ownLink(g, l.Owner).state != LinkDown &&
		s.active(l.Owner) && l.Start == nil && l.Unmet == nil && !s.Config.Groups[g].Special && !s.locked(g) &&
		s.disturbs(g, l.Owner) == "" && (role == "" || s.Live.Resources[role].At != nil || s.cloneAllows(role, l.Owner))
	return st
}

// awaitedDisk returns a disk that is unmounted for maintenance and keeps an expected member of a
// group offline, or "".
func (x *Inspector) awaitedDisk(g string) string {
	for _, r := range x.s.members(g) {
		if disk := x.s.neededUnmounted(r); disk != "" && x.Expected(r) {
			return disk
		}
	}
	return ""
}

// doubtedNodes returns the nodes on which a member of a group may still run or write.
func (s *State) doubtedNodes(g string) (nodes []uint32) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.Writer != NodeNone {
			nodes = append(nodes, l.Writer)
		}
		for _, stray := range l.Strays {
			if stray.Blocks(s.Config.Resources[r]) {
				nodes = append(nodes, stray.Node)
			}
		}
	}
	return nodes
}

// couldHost reports whether the configuration lets a group run on a node.
func (s *State) couldHost(g string, n uint32) bool {
	role := s.roleOf(g)
	return s.impossible(g, n) == 0 && !s.awayFromHome(g, n) && (role == "" || s.instanceOn(s.Config.Resources[role].Clone, n) != "")
}

// Standby is an instance that is not promoted, on a node that may own the primary role.
type Standby struct {
	Node  uint32
	Group string
	Unfit string // why it could not take over if the primary were lost now; empty if it could
}

// Standbys returns the instances that are meant to take over the role of a group.
func (x *Inspector) Standbys(g string) []Standby { return x.StandbysOfRole(x.s.roleOf(g)) }

// StandbysOfRole is Standbys for one of the roles of a group. The role "" has none.
func (x *Inspector) StandbysOfRole(role string) (list []Standby) {
	if role == "" {
		return nil
	}
	s := x.s.withLateScores()
	g, clone := s.Config.Resources[role].Group, s.Config.Resources[role].Clone
	for _, n := range s.index.nodes {
		instance := s.instanceOn(clone, n)
		if s.couldHost(g, n) && !s.online(s.roleOn(clone, instance)) {
			unfit := s.excluded(choice{group: g, run: true}, n)
			if unfit == "" && s.ruledOut(clone, instance) && !s.named(role, n) {
				unfit = "has only just started"
			}
			list = append(list, Standby{n, s.Config.Resources[instance].Group, unfit})
		}
	}
	return list
}
