package pacemaker

import (
	"cmp"
	"slices"
)

// This file turns colocations and orders into dependencies, relations and the start order. It adds
// nothing that closes a cycle.

// maxRelations limits needsClones and follows.
const maxRelations = 64

// tie is a constraint that has become a relation of a whole group.
type tie struct {
	from             *element
	dependent, other end
	follows          bool // the relation names the whole group of other
}

func (c *converter) relate() {
	for _, k := range c.clones {
		if k.role != nil {
			c.link(&k.role.group.root().unit, &k.unit, true)
		}
	}
	inside := func(o *order) bool { return o.then.group() != nil && o.then.group() == o.first.group() }
	strict := func(o *order) bool { return o.start && !o.optional }
	for _, o := range c.orders { // these decide the direction within a group
		if inside(o) && strict(o) && o.stop && !c.depend(o.then, o.first) {
			c.abandonCycle(o)
		}
	}
	ordered := map[[2]end]bool{}
	for _, o := range c.orders {
		ordered[[2]end{o.then, o.first}] = ordered[[2]end{o.then, o.first}] || strict(o) && o.stop
	}
	for _, b := range c.bonds {
		c.bind(b, ordered[[2]end{b.dependent, b.leader}])
	}
	for _, mandatory := range []bool{true, false} {
		for _, o := range c.orders {
			switch {
			case strict(o) != mandatory:
			case !inside(o):
				c.orderApart(o)
			case strict(o) && o.stop, c.depends(o.then, o.first):
			case c.depend(o.then, o.first):
				c.noteStricter(o)
			default:
				c.abandonCycle(o)
			}
		}
	}
	c.checkTies()
	c.spreadHolds()
}

func (c *converter) abandonCycle(o *order) {
	c.abandon(o.from, o.then, o.start && !o.optional, "%q after %q closes a cycle", o.then.id, o.first.id)
}

// depends reports whether one end starts after another in their group.
func (c *converter) depends(then, first end) bool {
	return !slices.ContainsFunc(then.heads(), func(head *resource) bool {
		needed := reachable(c, needsOf, head)
		return slices.ContainsFunc(first.tails(), func(tail *resource) bool { return !needed[tail] })
	})
}

// depend makes one end depend on another in their group, unless that closes a cycle.
func (c *converter) depend(then, first end) bool {
	if c.depends(then, first) {
		return true
	}
	needed := reachable(c, needsOf, first.tails()...)
	if slices.ContainsFunc(then.heads(), func(head *resource) bool { return needed[head] }) {
		return false
	}
	for _, head := range then.heads() {
		for _, tail := range first.tails() {
			if c.spend(1 + len(head.needs)) {
				head.needs = withItem(head.needs, tail)
			}
		}
	}
	return true
}

// link records that u waits for another unit, unless that closes a cycle.
func (c *converter) link(u, other *unit, local bool) bool {
	if !c.spend(len(u.waits)) || reachable(c, waitsOf, other)[u] {
		return false
	}
	if u.waits = withItem(u.waits, other); local {
		u.beside = withItem(u.beside, other)
	}
	return true
}

func (c *converter) needClone(u *unit, k *clone) bool {
	if len(u.clones) == maxRelations || !c.link(u, &k.unit, true) {
		return false
	}
	u.clones = withItem(u.clones, k)
	return true
}

// attach makes a dependent run only beside and after another end, which is not in its group.
func (c *converter) attach(e *element, dependent, other end) bool {
	g, leader := dependent.group(), other.group()
	switch {
	case leader == nil:
		if !c.needClone(dependent.unit(), other.lastClone()) {
			return false
		}
	case len(g.followsGroups)+len(g.followsRoles) == maxRelations || !c.link(&g.unit, &leader.unit, true):
		return false
	case other.role == promoted:
		g.followsRoles = withItem(g.followsRoles, other.tails()[0])
	default:
		g.followsGroups = withItem(g.followsGroups, leader)
	}
	if g != nil {
		c.ties = append(c.ties, tie{e, dependent, other, leader != nil && other.role != promoted})
	}
	return true
}

// bind converts a mandatory colocation. ordered says that the CIB has the matching order.
func (c *converter) bind(b bond, ordered bool) {
	g, leader := b.dependent.group(), b.leader.group()
	switch {
	case g != nil && g == leader && c.depends(b.dependent, b.leader):
		return
	case g != nil && g == leader:
		if !c.depend(b.dependent, b.leader) {
			c.note(Changed, b.from, "%q starts first, so it also runs while %q does not", b.dependent.id, b.leader.id)
			return
		}
	case !c.attach(b.from, b.dependent, b.leader):
		c.abandon(b.from, b.dependent, true, "%q after %q closes a cycle, or is one relation too many", b.dependent.id, b.leader.id)
		return
	case leader != nil && b.influence:
		c.note(Detail, b.from, "%q follows %q, which does not move when the follower fails or cannot run on its node", b.dependent.id, b.leader.id)
	}
	if !ordered {
		c.note(Detail, b.from, "%q also starts after %q, stops before it and restarts with it", b.dependent.id, b.leader.id)
	}
}

// noteStricter reports an optional or one-sided order that has become a full dependency.
func (c *converter) noteStricter(o *order) {
	c.note(Changed, o.from, "%q runs only while %q does: it starts after it and stops before it", o.then.id, o.first.id)
}

// orderApart converts an order between different groups or clones.
func (c *converter) orderApart(o *order) {
	then, first := o.then.unit(), o.first.lastUnit()
	beside, full := reachable(c, besideOf, then)[first], o.start && o.stop && !o.optional
	switch {
	case then == first:
	case o.first.group() != nil && o.then.group() != nil && c.shareNode(then, first) && (beside || full) && c.attach(o.from, o.then, o.first):
	case o.first.group() == nil && beside:
		c.afterLocalInstance(o)
	case o.first.group() == nil && full && subset(then.nodes, first.nodes) && c.attach(o.from, o.then, o.first):
		if o.then.group() != nil || !o.then.chain[0].interleave {
			c.note(Changed, o.from, "%q needs the instance of %q on its own node, and waits for no other", o.then.id, o.first.id)
		}
	case !o.start:
		c.drop(LeftOut, o.from, "clusd orders stops only on one node, and %q is not colocated with %q", o.then.id, o.first.id)
	default:
		c.orderStarts(o, then, first)
	}
}

// afterLocalInstance converts an order after a clone whose instance is needed anyway.
func (c *converter) afterLocalInstance(o *order) {
	k, g := o.first.lastClone(), o.then.group()
	switch {
	case g == nil && !o.then.chain[0].interleave:
		c.note(Detail, o.from, "each instance of %q waits only for that of %q on its own node, as with interleave", o.then.id, o.first.id)
	case g != nil && k.role != nil && k.role.group.root() == g && !c.depends(o.then, end{o.first.target, promoted}):
		c.attach(o.from, o.then, o.first)
	}
}

// shareNode reports whether two groups run on one node, because they follow the same group.
func (c *converter) shareNode(a, b *unit) bool {
	leaders := reachable(c, besideOf, a)
	for u := range reachable(c, besideOf, b) {
		if leaders[u] && u.isGroup {
			return true
		}
	}
	return false
}

// orderStarts puts an order into the start order of the cluster.
func (c *converter) orderStarts(o *order, then, first *unit) {
	g := o.first.group()
	if g == nil && cmp.Or(then.afterClone, o.first.lastClone()) != o.first.lastClone() {
		c.abandon(o.from, o.then, !o.optional, "%q can wait for only one clone on other nodes", o.then.id)
		return
	}
	if !c.link(then, first, false) {
		c.abandonCycle(o)
		return
	}
	what := "an instance of "
	if g == nil {
		then.afterClone = o.first.lastClone()
	} else {
		then.afterGroups, what = withItem(then.afterGroups, g), "the group of "
	}
	kind, stops := Changed, ""
	if o.stop {
		stops = ", and does not stop before it"
	} else if o.optional {
		kind = Detail
	}
	if !o.optional {
		c.awaited = append(c.awaited, o)
	}
	c.note(kind, o.from, "%q waits for %s%q only when it starts, for at most GroupDependencyTimeout (10 minutes)%s", o.then.id, what, o.first.id, stops)
}

// spreadHolds holds what only the start order keeps from running before something that is held.
func (c *converter) spreadHolds() {
	for _, o := range c.awaited {
		for u := range reachable(c, waitsOf, o.first.lastUnit()) {
			if slices.Contains(u.conditions, heldAttribute) || len(u.nodes) == 0 && len(c.nodes) > 0 {
				c.hold(o.then.unit(), o.from, "it needs %q, which cannot start", o.first.id)
			}
		}
	}
}

// checkTies reports the relations that bind more resources than their constraints do.
func (c *converter) checkTies() {
	type pair struct{ dependent, other *unit }
	heads, tails := map[pair][]*resource{}, map[pair][]*resource{}
	for _, t := range c.ties {
		key := pair{t.dependent.unit(), t.other.unit()}
		if heads[key] = append(heads[key], t.dependent.heads()...); t.follows {
			tails[key] = append(tails[key], t.other.tails()...)
		}
	}
	dependents := map[*resource][]*resource{}
	for _, g := range c.groups {
		for i := 0; g.into == nil && i < len(g.resources); i++ {
			for _, needed := range g.resources[i].needs {
				dependents[needed] = append(dependents[needed], g.resources[i])
			}
		}
	}
	for _, t := range c.ties {
		key, g := pair{t.dependent.unit(), t.other.unit()}, t.dependent.group()
		if len(reachable(c, func(r *resource) []*resource { return dependents[r] }, heads[key]...)) < len(g.resources) {
			c.note(Changed, t.from, "all of the group %q needs %q, and not only what the CIB calls %q", g.name, t.other.id, t.dependent.id)
		}
		if leader := t.other.group(); t.follows && len(reachable(c, needsOf, tails[key]...)) < len(leader.resources) {
			c.note(Changed, t.from, "%q needs all of the group %q, and not only %q", t.dependent.id, leader.name, t.other.id)
		}
	}
}
