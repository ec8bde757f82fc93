package pacemaker

import "slices"

// This file decides which colocated resources share a group. In one group, a failure of the
// dependent moves the leader, as in Pacemaker. But whatever limits the dependent would limit the
// leader too, so such a dependent keeps its own group and follows the leader.

// demands lists what a group is subject to, besides its own nodes and conditions.
type demands struct {
	bonds  []bond
	orders []*order
	rules  []pendingRule
}

func (c *converter) mergeGroups() {
	asked, reversed := map[*group]*demands{}, map[[2]*group]bool{}
	for _, g := range c.groups {
		asked[g] = &demands{}
	}
	for _, o := range c.orders {
		if g := o.then.group(); g != nil {
			asked[g].orders, reversed[[2]*group{o.first.group(), g}] = append(asked[g].orders, o), true
		}
	}
	for _, r := range c.rules {
		asked[r.groups[0]].rules = append(asked[r.groups[0]].rules, r)
	}
	for _, b := range c.bonds {
		if g := b.dependent.group(); g != nil {
			asked[g].bonds, reversed[[2]*group{b.leader.group(), g}] = append(asked[g].bonds, b), true
		}
	}
	m := &merger{c, asked}
	var mutual []bond // the leader waits for its dependent, so neither can follow the other
	for _, b := range c.bonds {
		if g, leader := b.dependent.group(), b.leader.group(); g != nil && leader != nil && reversed[[2]*group{g, leader}] {
			mutual = append(mutual, b)
		}
	}
	for _, b := range mutual {
		m.merge(b.dependent.group(), b.leader.group())
	}
	for changed := true; changed && c.spend(len(c.groups)); {
		changed = m.mergeDependents() || m.mergeLeaders() || m.mergeDiskUser()
	}
}

type merger struct {
	*converter
	asked map[*group]*demands
}

// merge moves the resources of g into another group.
func (m *merger) merge(g, into *group) {
	if g == into || !m.spend(len(g.resources)) {
		return
	}
	if into.onlyDisks() && !g.onlyDisks() {
		into.name, into.from = g.name, g.from
	}
	g.into, into.resources, into.nodes = into, append(into.resources, g.resources...), common(into.nodes, g.nodes)
	into.scores.add(g.scores)
	into.locations, into.prefers = append(into.locations, g.locations...), append(into.prefers, g.prefers...)
	for _, condition := range g.conditions {
		into.require(condition)
	}
	a, b := m.asked[into], m.asked[g]
	a.bonds, a.orders, a.rules = append(a.bonds, b.bonds...), append(a.orders, b.orders...), append(a.rules, b.rules...)
}

// leaders returns the colocations of g with other groups, one for each.
func (m *merger) leaders(g *group) (list []bond) {
	for _, b := range m.asked[g].bonds {
		leader := b.leader.group()
		if m.spend(1+len(list)) && leader != nil && leader != g && !slices.ContainsFunc(list, func(x bond) bool { return x.leader.group() == leader }) {
			list = append(list, b)
		}
	}
	return list
}

// top returns the group that decides the node of g.
func (m *merger) top(g *group) *group {
	for seen := map[*group]bool{}; !seen[g]; {
		seen[g] = true
		if list := m.leaders(g); list != nil {
			g = list[0].leader.group()
		}
	}
	return g
}

// mergeDependents merges each group into its only leader, if that costs the leader nothing.
func (m *merger) mergeDependents() (changed bool) {
	for _, g := range m.groups {
		if g.into != nil {
			continue
		}
		if list := m.leaders(g); len(list) == 1 && list[0].influence && m.fits(g, list[0].leader.group()) {
			m.merge(g, list[0].leader.group())
			changed = true
		}
	}
	return changed
}

// fits reports whether g can run wherever and whenever its leader can.
func (m *merger) fits(g, leader *group) bool {
	idle := slices.ContainsFunc(g.resources, func(r *resource) bool { return r.idle }) && !leader.resources[0].idle
	if idle || g.hasRole() || !subset(leader.nodes, g.nodes) || !subset(g.conditions, leader.conditions) {
		return false
	}
	has := map[*unit]bool{&g.unit: true, &leader.unit: true}
	for _, r := range leader.resources {
		if m.spend(1) && r.promotes != nil {
			has[&r.promotes.unit] = true
		}
	}
	for _, b := range m.asked[leader].bonds {
		has[b.leader.unit()] = m.spend(1)
	}
	for _, o := range m.asked[leader].orders {
		has[o.first.unit()] = m.spend(1)
	}
	asked := m.asked[g]
	return !slices.ContainsFunc(asked.bonds, func(b bond) bool { return !has[b.leader.unit()] }) &&
		!slices.ContainsFunc(asked.orders, func(o *order) bool { return !has[o.first.unit()] }) &&
		!slices.ContainsFunc(asked.rules, func(r pendingRule) bool { return r.score == -infinity })
}

// mergeLeaders merges the unrelated leaders of one group. Nothing else would bring them to one node.
func (m *merger) mergeLeaders() (changed bool) {
	for _, g := range m.groups {
		if g.into != nil {
			continue
		}
		list := m.leaders(g)
		for i := 1; i < len(list); i++ {
			if first, other := m.top(list[0].leader.group()), m.top(list[i].leader.group()); first != other {
				m.note(Changed, list[i].from, "%q and %q share a group and always run on one node, because %q needs both", first.name, other.name, g.name)
				m.merge(other, first)
				changed = true
			}
		}
	}
	return changed
}

// mergeDiskUser merges one replicated disk with its user even if that limits the disk, which is of no
// use alone. So the disk goes where the user can run.
func (m *merger) mergeDiskUser() bool {
	for _, b := range m.bonds {
		g, disks := b.dependent.group(), b.leader.group()
		if b.influence && disks != nil && g != disks && disks.onlyDisks() && m.usedOnlyWith(disks, g) {
			m.note(Changed, b.from, "%q is promoted only where %q can run, because they share a group", b.leader.id, b.dependent.id)
			m.merge(g, disks)
			return true
		}
	}
	return false
}

// usedOnlyWith reports whether all that is colocated with a leader, or starts after it, needs g too.
func (m *merger) usedOnlyWith(leader, g *group) bool {
	above := func(x *group) (list []*group) {
		for _, b := range m.leaders(x) {
			list = append(list, b.leader.group())
		}
		return list
	}
	apart := func(x *group) bool { return x == nil || x != leader && !reachable(m.converter, above, x)[g] }
	return m.spend(len(m.bonds)+len(m.orders)) &&
		!slices.ContainsFunc(m.bonds, func(b bond) bool { return b.leader.group() == leader && apart(b.dependent.group()) }) &&
		!slices.ContainsFunc(m.orders, func(o *order) bool { return o.first.group() == leader && apart(o.then.group()) })
}
