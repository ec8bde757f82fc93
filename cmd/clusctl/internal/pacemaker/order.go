package pacemaker

import (
	"cmp"
	"slices"
)

// order says that then starts after first, that it stops before first, or both.
type order struct {
	from        *element
	first, then end
	start, stop bool
	optional    bool // it applies only if both happen anyway
}

func (c *converter) order(e *element) {
	e.accept("require-all", yes...)
	score, scored := parseScore(e.get("score"))
	kind := e.get("kind")
	if kind == "" && scored && score == 0 {
		kind = "Optional"
	}
	symmetrical := !oneOf(e.get("symmetrical"), no...)
	steps := c.steps(e, "action", "start")
	if steps == nil {
		first := cmp.Or(e.get("first-action"), "start")
		then := cmp.Or(e.get("then-action"), first)
		steps = []step{{ends: c.ends(e, e.get("first"), roleOf(first)), action: first}, {ends: c.ends(e, e.get("then"), roleOf(then)), action: then}}
	}
	link := func(kind string, before, after step) func(a, b end) {
		return func(a, b end) {
			o := &order{from: e, first: a, then: b, start: true, stop: symmetrical, optional: oneOf(kind, "Optional")}
			switch stops := oneOf(after.action, "stop", "demote"); {
			case oneOf(kind, "Serialize"):
				c.drop(LeftOut, e, "its resources may start and stop at the same time")
			case a.target == b.target && !stops && oneOf(before.action, "stop", "demote"): // clusd does that anyway
			case stops != oneOf(before.action, "stop", "demote"):
				c.abandon(e, b, !stops && !o.optional, "clusd cannot order %.20s of %q before %.20s of %q", before.action, a.id, after.action, b.id)
			case stops:
				o.first, o.then, o.start, o.stop = b, a, symmetrical, true
				c.addOrder(o)
			default:
				c.addOrder(o)
			}
		}
	}
	for i, s := range steps {
		for j := 1; s.sequential && j < len(s.ends); j++ {
			c.pairs(s.ends[j-1:j], s.ends[j:j+1], link(cmp.Or(s.set.get("kind"), kind), s, s))
		}
		if i > 0 {
			c.pairs(steps[i-1].last(), s.first(), link(kind, steps[i-1], s))
		}
	}
}

func (c *converter) addOrder(o *order) {
	switch {
	case !c.present(o.from, o.then, o.first, o.start && !o.optional):
	case o.first.target == o.then.target && o.first.role <= o.then.role: // a promotion always follows the start
	case o.first.role == promoted && o.first.group() == nil, o.then.role == promoted && o.then.group() == nil:
		c.abandon(o.from, o.then, o.start && !o.optional, "clusd cannot order the promotions of a clone with several primaries")
	default:
		c.orders = append(c.orders, o)
	}
}

// combineOrders joins the orders of each pair of ends. clusd stops in the reverse of the start
// order, so it keeps only one of two that contradict each other.
func (c *converter) combineOrders() {
	byEnds, dropped := map[[2]end][]*order{}, map[*order]bool{}
	for _, o := range c.orders {
		key := [2]end{o.first, o.then}
		if at := slices.IndexFunc(byEnds[key], func(same *order) bool { return same.optional == o.optional }); at >= 0 {
			same := byEnds[key][at]
			same.start, same.stop, dropped[o] = same.start || o.start, same.stop || o.stop, true
			continue
		}
		byEnds[key] = append(byEnds[key], o)
	}
	for _, up := range c.orders {
		for _, down := range byEnds[[2]end{up.then, up.first}] {
			if !up.stop && !down.start && !dropped[up] && !dropped[down] {
				dropped[c.loser(up, down)] = true
			}
		}
	}
	c.orders = slices.DeleteFunc(c.orders, func(o *order) bool { return dropped[o] })
}

// loser reports and returns the one of two orders that is not kept. up starts A before B, and down
// also stops A before B.
func (c *converter) loser(up, down *order) *order {
	addresses := up.then.resources()
	if addresses == nil || slices.ContainsFunc(addresses, func(r *resource) bool { return !r.isAddress() }) {
		c.note(Changed, down.from, "%q stops before %q instead, because it starts after it", up.then.id, up.first.id)
		return down
	}
	// Replicas get the last data of the old primary through the address.
	c.note(Changed, up.from, "%q starts before %q instead, so that it stays until that has ended; clients may reach it too early", up.then.id, up.first.id)
	down.start, down.optional = true, false
	return up
}
