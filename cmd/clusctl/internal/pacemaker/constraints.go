package pacemaker

import (
	"cmp"
	"slices"
)

// role is the state of a clone's instance that a constraint means.
type role int

const (
	started role = iota
	promoted
	unpromoted
)

// roleOf returns the role that a constraint names, or that an action enters or leaves.
func roleOf(text string) role {
	switch {
	case oneOf(text, "Promoted", "Master", "promote", "demote"):
		return promoted
	case oneOf(text, "Unpromoted", "Slave"):
		return unpromoted
	}
	return started
}

// end is one side of a constraint.
type end struct {
	*target
	role role
}

// resources returns the resources that stand for the end. They are in one group. The result is nil
// for the instances of a clone.
func (e end) resources() (list []*resource) {
	if e.chain == nil {
		return e.members
	}
	for _, k := range e.chain {
		if k.role != nil && e.role == promoted {
			list = append(list, k.role)
		}
	}
	return list
}

// group returns the group of the end's resources, or nil.
func (e end) group() *group {
	if list := e.resources(); list != nil {
		return list[0].group.root()
	}
	return nil
}

// unit returns the group or the clone without which nothing of the end runs, or nil.
func (e end) unit() *unit {
	if g := e.group(); g != nil {
		return &g.unit
	}
	if e.chain != nil {
		return &e.chain[0].unit
	}
	return nil
}

// lastUnit returns the group or the clone that runs only if all of the end does.
func (e end) lastUnit() *unit {
	if g := e.group(); g != nil {
		return &g.unit
	}
	return &e.lastClone().unit
}

// heads returns the resources that start first, and tails those that start last.
func (e end) heads() []*resource {
	if list := e.resources(); !e.unordered {
		return list[:1]
	}
	return e.members
}

func (e end) tails() []*resource {
	if list := e.resources(); !e.unordered {
		return list[len(list)-1:]
	}
	return e.members
}

func (e end) lastClone() *clone { return e.chain[len(e.chain)-1] }

// constraints reads all constraints, decides which resources share a group, and then relates them.
func (c *converter) constraints(root *element) {
	for _, e := range root.below("constraints", "rsc_location") {
		c.location(e)
	}
	c.settleNodes()
	for _, e := range root.below("constraints", "rsc_ticket") {
		c.ticket(e)
	}
	for _, e := range root.below("constraints", "rsc_colocation") {
		c.colocation(e)
	}
	c.checkAvoidances()
	for _, e := range root.below("constraints", "rsc_order") {
		c.order(e)
	}
	c.combineOrders()
	c.mergeGroups()
	c.relate()
}

func (c *converter) addTag(tag *element) {
	tag.settled = true
	for _, ref := range tag.children {
		c.aliases[tag.peek("id")] = append(c.aliases[tag.peek("id")], ref.peek("id"))
	}
	c.idle(tag, "the names of tags")
}

// ends returns what an ID names: one end, or several for a tag or a template.
func (c *converter) ends(constraint *element, id string, r role) (ends []end) {
	seen := map[string]bool{}
	for ids := []string{id}; len(ids) > 0 && c.spend(1); ids = ids[1:] {
		switch t := c.targets[ids[0]]; {
		case seen[ids[0]]:
		case c.aliases[ids[0]] != nil:
			ids = append(ids, c.aliases[ids[0]]...)
		case t == nil:
			c.note(Advice, constraint, "the CIB has no resource %.100q, so that part has no effect", ids[0])
		case r != started && t.members != nil, r != started && t.chain != nil && !t.chain[0].out.Promotable:
			c.note(Changed, constraint, "%q has no roles, so the constraint applies whenever it runs", t.id)
			ends = append(ends, end{t, started})
		default:
			ends = append(ends, end{t, r})
		}
		seen[ids[0]] = true
	}
	return ends
}

// step is a resource set, or one side of a constraint without sets.
type step struct {
	set        *element // nil without sets
	ends       []end
	sequential bool
	action     string
}

// steps returns the resource sets of a constraint. roleName is their attribute for the role.
func (c *converter) steps(e *element, roleName, fallback string) (steps []step) {
	for _, set := range e.all("resource_set") {
		set = c.use(set)
		set.accept("require-all", yes...)
		s := step{set: set, sequential: !oneOf(set.get("sequential"), no...), action: cmp.Or(set.get(roleName), fallback)}
		for _, ref := range set.all("resource_ref") {
			s.ends = append(s.ends, c.ends(e, ref.peek("id"), roleOf(s.action))...)
		}
		steps = append(steps, s)
	}
	return steps
}

// subjects returns the resources of a constraint that has only one side.
func (c *converter) subjects(e *element, roleName string) (ends []end) {
	if id := e.get("rsc"); id != "" {
		ends = c.ends(e, id, roleOf(roleName))
	}
	for _, s := range c.steps(e, "role", roleName) {
		ends = append(ends, s.ends...)
	}
	return ends
}

// first returns the ends of a step that touch the step before it, and last those that touch the next.
func (s step) first() []end {
	if s.sequential {
		return s.ends[:min(1, len(s.ends))]
	}
	return s.ends
}

func (s step) last() []end {
	if s.sequential {
		return s.ends[max(0, len(s.ends)-1):]
	}
	return s.ends
}

// pairs calls fn for each pair of ends from two lists.
func (c *converter) pairs(as, bs []end, fn func(a, b end)) {
	if !c.spend(len(as) * len(bs)) {
		return
	}
	for _, a := range as {
		for _, b := range bs {
			fn(a, b)
		}
	}
}

// present reports whether the manifest has both ends of a constraint. A dependent is held if it
// must not run without the other end, and that is incomplete.
func (c *converter) present(e *element, dependent, other end, mandatory bool) bool {
	if mandatory && other.lacks != "" && dependent.unit() != nil {
		c.hold(dependent.unit(), e, "it needs %.100q, which is left out", other.lacks)
	}
	absent := slices.IndexFunc([]end{dependent, other}, func(x end) bool { return x.unit() == nil })
	if absent >= 0 {
		c.dropWith(e, []end{dependent, other}[absent])
	}
	return absent < 0
}

// dropWith reports a constraint on a resource that the manifest lacks.
func (c *converter) dropWith(e *element, absent end) {
	kind := LeftOut
	if absent.lacks == "" { // the resource's own note says all
		kind = Advice
	}
	c.drop(kind, e, "it names %.100q, which is left out", absent.id)
}

// abandon reports a constraint as left out. If it is mandatory, its dependent is held.
func (c *converter) abandon(e *element, dependent end, mandatory bool, format string, args ...any) {
	if c.drop(LeftOut, e, format, args...); mandatory && dependent.unit() != nil {
		c.hold(dependent.unit(), e, "this constraint is left out")
	}
}

func (c *converter) ticket(e *element) {
	for _, x := range c.subjects(e, e.get("rsc-role")) {
		c.abandon(e, x, true, "clusd has no tickets, so another site could run the same resource")
	}
}
