package pacemaker

import (
	"cmp"
	"slices"
)

// end is one side of a constraint.
type end struct {
	*target
	role string // for an order, the action
}

// resources returns the resources that stand for the end, or nil if none do.
func (e end) resources() []*resource {
	switch {
	case e.clone == nil && oneOf(e.role, "", "Started", "start"):
		return e.members
	case e.clone != nil && e.clone.role != nil && oneOf(e.role, "Promoted", "Master", "promote"):
		return []*resource{e.clone.role}
	}
	return nil
}

// pendingRule is a colocation that becomes an affinity rule once all groups are merged.
type pendingRule struct {
	from   *element
	score  int
	groups []*group
}

// constraints converts the colocations first, because they decide which resources share a group.
func (c *converter) constraints(section *element) {
	for _, e := range section.all("rsc_colocation") {
		c.colocation(e)
	}
	for _, e := range section.all("rsc_order") {
		c.order(e)
	}
	for _, e := range section.all("rsc_location") {
		c.location(e)
	}
}

// ends returns what an ID names: one end, or several for a tag.
func (c *converter) ends(constraint *element, id, role string) (ends []end) {
	ids := []string{id}
	if tag := c.byID[id]; tag != nil && tag.name == "tag" && c.spend(len(tag.children)) {
		tag.settled, ids = true, nil
		for _, ref := range tag.children {
			ids = append(ids, ref.peek("id"))
		}
	}
	for _, id := range ids {
		if t := c.targets[id]; t != nil {
			ends = append(ends, end{t, role})
		} else {
			c.lose(constraint, "the manifest has no resource %.100q", id)
		}
	}
	return ends
}

func (c *converter) setMembers(constraint, set *element, role string) (ends []end) {
	for _, ref := range set.all("resource_ref") {
		ends = append(ends, c.ends(constraint, ref.peek("id"), role)...)
	}
	return ends
}

// step is a resource set, or one side of a constraint without sets.
type step struct {
	ends       []end
	sequential bool
}

// steps returns the resource sets of a constraint. roleName is their attribute for the role.
func (c *converter) steps(e *element, roleName string) (steps []step) {
	for _, set := range e.all("resource_set") {
		set = c.use(set)
		set.accept("require-all", yes...)
		if c.spend(len(set.children)) {
			steps = append(steps, step{c.setMembers(e, set, set.get(roleName)), !oneOf(set.get("sequential"), no...)})
		}
	}
	return steps
}

// between calls fn for each pair of ends from two neighbouring steps.
func (c *converter) between(steps []step, fn func(a, b end)) {
	for i := 1; i < len(steps); i++ {
		if !c.spend(len(steps[i-1].ends) * len(steps[i].ends)) {
			return
		}
		for _, a := range steps[i-1].ends {
			for _, b := range steps[i].ends {
				fn(a, b)
			}
		}
	}
}

func (c *converter) colocation(e *element) {
	score, ok := parseScore(e.get("score"))
	if !ok || !oneOf(e.get("node-attribute"), "", "#uname") {
		c.lose(e, "it needs a score, and cannot compare node attributes")
		return
	}
	steps := c.steps(e, "role")
	if steps == nil {
		steps = []step{
			{ends: c.ends(e, e.get("with-rsc"), e.get("with-rsc-role"))},
			{ends: c.ends(e, e.get("rsc"), e.get("rsc-role"))},
		}
	}
	for _, s := range steps {
		if s.sequential && len(s.ends) > 1 {
			c.colocate(e, score, s.ends...)
		}
	}
	c.between(steps, func(a, b end) { c.colocate(e, score, a, b) })
}

// colocate merges the groups of the ends into the first if the score is INFINITY. Any other score
// gives an affinity rule.
func (c *converter) colocate(e *element, score int, ends ...end) {
	var groups []*group
	for _, end := range ends {
		members := end.resources()
		if members == nil {
			c.lose(e, "only the single primary of a clone can be colocated, and %q is not one", end.id)
			return
		}
		groups = append(groups, members[0].group)
	}
	if score != infinity {
		c.rules = append(c.rules, pendingRule{e, score, groups})
		return
	}
	for _, g := range groups[1:] {
		if first := groups[0].root(); g.root() != first {
			g.root().into = first
		}
	}
}

func (c *converter) order(e *element) {
	e.get("symmetrical") // clusd always stops in the reverse order
	e.accept("require-all", yes...)
	if score, ok := parseScore(e.get("score")); ok && score == 0 || !oneOf(e.get("kind"), "", "Mandatory") {
		c.lose(e, "an order is always mandatory in clusd")
		return
	}
	steps := c.steps(e, "action")
	if steps == nil {
		first := e.get("first-action")
		steps = []step{{ends: c.ends(e, e.get("first"), first)}, {ends: c.ends(e, e.get("then"), cmp.Or(e.get("then-action"), first))}}
	}
	var chain []step
	for _, s := range steps {
		if !s.sequential {
			chain = append(chain, s)
			continue
		}
		for one := range slices.Chunk(s.ends, 1) {
			chain = append(chain, step{ends: one})
		}
	}
	c.between(chain, func(first, then end) { c.orderPair(e, first, then) })
}

func (c *converter) orderPair(e *element, first, then end) {
	before, after := first.resources(), then.resources()
	started := first.clone != nil && oneOf(first.role, "", "start")
	switch {
	case after == nil || before == nil && !started:
		c.lose(e, "clusd cannot order %s of %q before %s of %q", cmp.Or(first.role, "start"), first.id, cmp.Or(then.role, "start"), then.id)
	case started && first.clone == then.clone: // a promotion always follows the start
	case started:
		g := after[0].group.root()
		if g.afterSet != "" && g.afterSet != first.clone.Name {
			c.lose(e, "a group can wait for only one clone")
			return
		}
		g.afterSet = first.clone.Name
		c.check(e, "%q waits for the clone only when it starts", then.id)
	case before[0].group.root() == after[0].group.root():
		after[0].needs = append(after[0].needs, edge[*resource]{before[len(before)-1], e})
	default:
		g := after[0].group.root()
		g.after = append(g.after, edge[*group]{before[0].group.root(), e})
		c.check(e, "%q waits for %q only when it starts, because they are in different groups", then.id, first.id)
	}
}
