package pacemaker

import (
	"cmp"
	"slices"
)

// bond is a mandatory colocation: dependent runs only on the node of leader.
type bond struct {
	from              *element
	dependent, leader end
	influence         bool // the dependent's failures and needs move the leader
}

// avoidance is a colocation that keeps its dependent away from the replicas of a clone.
type avoidance struct {
	bond
	mandatory bool
}

// pendingRule is a colocation that becomes an affinity rule once all groups are merged.
type pendingRule struct {
	from   *element
	score  int
	hard   bool
	groups [2]*group // the dependent first
}

func (c *converter) colocation(e *element) {
	score, ok := parseScore(cmp.Or(e.get("score"), "0"))
	if !ok {
		c.drop(LeftOut, e, "its score is not a number")
		return
	}
	e.get("node-attribute")
	e.get("influence")
	steps := c.steps(e, "role", "")
	if steps == nil {
		steps = []step{{ends: c.ends(e, e.get("rsc"), roleOf(e.get("rsc-role")))}, {ends: c.ends(e, e.get("with-rsc"), roleOf(e.get("with-rsc-role")))}}
	}
	for i, s := range steps {
		if s.sequential {
			c.colocateSet(e, s, score)
		}
		if i > 0 { // a set depends on the next one, but a member on the one before it
			c.pairs(steps[i-1].first(), s.last(), func(a, b end) { c.colocate(e, score, a, b) })
		}
	}
}

func (c *converter) colocateSet(e *element, s step, score int) {
	if own, ok := parseScore(s.set.get("score")); ok {
		score = own
	}
	ends := slices.Clone(s.ends)
	if oneOf(s.set.get("ordering"), "listed") {
		slices.Reverse(ends)
	}
	for i := 1; i < len(ends); i++ {
		leaders := ends[i-1 : i]
		if score < 0 {
			leaders = ends[:i]
		}
		c.pairs(ends[i:i+1], leaders, func(a, b end) { c.colocate(e, score, a, b) })
	}
}

// colocate converts the colocation of one dependent with one leader.
func (c *converter) colocate(e *element, score int, dependent, leader end) {
	mandatory := score == infinity || score == -infinity
	if score == 0 || dependent.target == leader.target {
		c.idle(e, "colocations with the score 0 or of a resource with itself")
		return
	}
	if !c.present(e, dependent, leader, score == infinity) {
		return
	}
	b := bond{from: e, dependent: dependent, leader: leader}
	g, other := dependent.group(), leader.group()
	if g != nil {
		b.influence = oneOf(e.peek("influence"), yes...) || e.peek("influence") == "" && dependent.heads()[0].critical
	}
	switch {
	case !oneOf(e.peek("node-attribute"), "", "#uname"):
		c.abandon(e, dependent, mandatory, "clusd cannot compare the attribute %.100q of two nodes", e.peek("node-attribute"))
	case g == nil && dependent.role != started, other == nil && leader.role == promoted:
		c.abandon(e, dependent, mandatory, "of the roles of a clone, only a single primary can be colocated")
	case g == nil && other != nil:
		c.abandon(e, dependent, mandatory, "the instances of %q cannot be placed by a group", dependent.id)
	case other == nil && leader.role == unpromoted:
		c.besideReplica(b, score)
	case score == infinity:
		c.bonds = append(c.bonds, b)
	case other == nil:
		c.abandon(e, dependent, mandatory, "clusd can only require the instance of a clone, and not prefer or avoid it")
	case score > g.stickiness() && leader.role == promoted:
		b.influence = false
		c.bonds = append(c.bonds, b)
		c.note(Changed, e, "%q follows the primary, because the score exceeds its stickiness; it does not run while there is none", dependent.id)
	default:
		c.rules = append(c.rules, pendingRule{e, score, mandatory || score > g.stickiness(), [2]*group{g, other}})
	}
}

// besideReplica converts a colocation with an unpromoted instance.
func (c *converter) besideReplica(b bond, score int) {
	if score < 0 {
		c.avoidances = append(c.avoidances, avoidance{b, score == -infinity})
		return
	}
	primary := end{b.leader.target, promoted}.group()
	if score != infinity || primary == nil || b.dependent.group() == nil {
		c.abandon(b.from, b.dependent, score == infinity, "clusd can only keep a group beside a replica of a single primary")
		return
	}
	b.leader.role = started
	c.bonds = append(c.bonds, b)
	c.rules = append(c.rules, pendingRule{b.from, -infinity, true, [2]*group{b.dependent.group(), primary}})
}

// checkAvoidances keeps the avoidances whose dependent is bound to the primary. Its node has no replica.
func (c *converter) checkAvoidances() {
	bound := map[[2]end]bool{}
	for _, b := range c.bonds {
		bound[[2]end{b.dependent, b.leader}] = true
	}
	for _, a := range c.avoidances {
		if bound[[2]end{a.dependent, {a.leader.target, promoted}}] {
			c.note(Advice, a.from, "it needs no rule, because %q runs only beside the primary", a.dependent.id)
		} else {
			c.abandon(a.from, a.dependent, a.mandatory, "clusd keeps a group away from replicas only by keeping it beside the primary")
		}
	}
}
