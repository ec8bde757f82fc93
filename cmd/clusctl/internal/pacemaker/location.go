package pacemaker

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/attribute"
)

// scores holds the sum of the location constraints for each node that one of them names.
type scores map[string]int

func (s scores) add(more scores) {
	for node, score := range more {
		s[node] = addScores(s[node], score)
	}
}

// sorted returns nodes by their scores, the best first.
func (s scores) sorted(nodes []string) []string {
	return slices.SortedStableFunc(slices.Values(nodes), func(a, b string) int { return cmp.Compare(s[b], s[a]) })
}

// preference is a condition with the score of its rule.
type preference struct {
	condition string
	score     int
}

// placement is the effect of one rule, or of a location without rules.
type placement struct {
	score  int
	nodes  scores  // for a rule that depends only on the node
	wanted formula // otherwise: where a positive score applies, or where a negative one does not
}

func (c *converter) location(e *element) {
	if strings.HasPrefix(e.peek("id"), fencePrefix) {
		c.dropFence(e)
		return
	}
	if !oneOf(e.get("resource-discovery"), "", "always") {
		c.note(Detail, e, "clusd probes a resource on all its possible owners, whatever resource-discovery says")
	}
	if uname := e.get("node"); uname != "" {
		score, ok := parseScore(e.get("score"))
		if n := c.nodeNamed(uname); ok && n != nil {
			c.placeAll(e, e.get("role"), &placement{score: score, nodes: scores{n.name: score}})
		} else {
			c.drop(Advice, e, "it has no effect without a score and a node of the cluster, and has %.100q and %.100q", e.peek("score"), uname)
		}
	}
	for _, rule := range e.all("rule") {
		rule = c.use(rule)
		c.placeAll(e, cmp.Or(rule.get("role"), e.get("role")), c.placementOf(e, rule))
	}
}

// placementOf converts a rule. If clusd cannot evaluate it, the result has only a score.
func (c *converter) placementOf(e, rule *element) *placement {
	score, scored := parseScore(rule.get("score"))
	name := strings.ToLower(rule.get("score-attribute"))
	if !scored {
		score = 1
	}
	f, ok := c.formulaOf(rule, score < 0, 0)
	p := &placement{score: score}
	if _, err := attribute.Parse(name + ">0"); ok && !scored && err == nil {
		c.tested[name], p.wanted = true, append(f, attribute.Condition{{Name: name, Operator: attribute.Greater, Value: "0"}})
		c.note(Changed, e, "any value of %s above 0 is as good as another, and none bans a node", name)
		return p
	}
	switch {
	case !ok || !scored:
	case !f.fixed():
		p.wanted = f
	default:
		p.nodes = scores{}
		for _, n := range c.nodes {
			if f.holdsOn(n.name) != (score < 0) {
				p.nodes[n.name] = score
			}
		}
	}
	return p
}

// matching returns the resources that the rsc-pattern of a location names.
func (c *converter) matching(e *element, r role) (ends []end) {
	text, inverted := strings.CutPrefix(e.get("rsc-pattern"), "!")
	if text == "" {
		return nil
	}
	const maxPattern = 256
	pattern, err := regexp.CompilePOSIX(text[:min(len(text), maxPattern)])
	if err != nil || len(text) > maxPattern {
		c.drop(LeftOut, e, "its pattern is invalid, or longer than %d bytes", maxPattern)
		return nil
	}
	for _, t := range c.declared {
		if c.spend(len(text)) && pattern.MatchString(t.id) != inverted {
			ends = append(ends, c.ends(e, t.id, r)...)
		}
	}
	return ends
}

// placeAll applies a placement to the resources of a location.
func (c *converter) placeAll(e *element, roleName string, p *placement) {
	for _, x := range append(c.subjects(e, roleName), c.matching(e, roleOf(roleName))...) {
		bans := p.score < 0
		switch {
		case !c.spend(1 + len(p.nodes) + len(p.wanted)):
		case x.unit() == nil:
			c.dropWith(e, x)
		case p.nodes == nil && p.wanted == nil:
			c.abandon(e, x, bans, "clusd evaluates no dates, versions, references to parameters, built-in attributes but the node's, or very large rules")
		case x.group() != nil:
			if g := x.group(); bans && x.heads()[0] != g.resources[0] {
				c.note(Changed, e, "it bans all of the group %q, and not only %q and the members after it", g.name, x.id)
			}
			c.place(e, x.unit(), p)
		case x.role == promoted:
			c.abandon(e, x, bans, "clusd cannot choose the nodes of several primaries")
		default: // Pacemaker applies a location of the unpromoted role to the instance
			for _, k := range x.chain {
				c.place(e, &k.unit, p)
			}
		}
	}
}

func (c *converter) place(e *element, u *unit, p *placement) {
	u.scores.add(p.nodes)
	if len(p.nodes) > 0 {
		u.locations = append(u.locations, e)
	}
	if p.wanted == nil || !c.spend(len(u.conditions)) {
		return
	}
	if p.score >= 0 {
		u.admitted = append(u.admitted, p.wanted)
	}
	for _, text := range p.wanted.texts() {
		switch {
		case p.score < 0:
			u.require(text)
		case p.score > 0 && u.isGroup:
			u.prefers = append(u.prefers, preference{text, p.score})
			c.note(Detail, e, "its rule ranks the nodes when %q is placed, but does not move it while it runs", u.name)
		}
	}
	if p.score < 0 && p.score > -infinity {
		c.note(Changed, e, "its rule is a ban, which no other score or stickiness outweighs")
	}
	for _, test := range slices.Concat(p.wanted...) {
		if check := c.checks[test.Name]; check != "" && p.score < 0 {
			c.note(Changed, e, "%q keeps running if all nodes fail the connectivity check %q", u.name, check)
		}
	}
}

// settleNodes decides where each group and clone may run.
func (c *converter) settleNodes() {
	for _, k := range c.clones {
		c.allowNodes(&k.unit, c.optIn)
	}
	for _, g := range c.groups {
		c.allowNodes(&g.unit, c.optIn && !g.hasRole() && !g.resources[0].isDevice())
		for _, r := range g.resources {
			if k := r.promotes; k != nil { // Pacemaker adds the clone's scores to those of the promotion
				g.nodes, g.locations = common(g.nodes, k.nodes), append(g.locations, k.locations...)
				g.scores.add(k.scores)
			}
		}
	}
}

// allowNodes sets the nodes of a unit. As in Pacemaker, each negative score bans a node. With optIn,
// so does the lack of a score.
func (c *converter) allowNodes(u *unit, optIn bool) {
	c.spend(len(c.nodes) / 8)
	u.nodes = slices.DeleteFunc(c.nodeNames(), func(name string) bool { return u.scores[name] < 0 })
	if !optIn {
		return
	}
	named := slices.DeleteFunc(slices.Clone(u.nodes), func(name string) bool { _, ok := u.scores[name]; return !ok })
	f, ok := onNodes(named), u.admitted != nil
	for i := 0; ok && i < len(u.admitted); i++ {
		if f, ok = either(f, u.admitted[i]); !ok {
			c.note(Changed, u.from, "its rules allow no further nodes, because together they are too large")
		}
	}
	if !ok {
		u.nodes = named
	} else if len(named) < len(u.nodes) {
		for _, text := range f.texts() {
			u.require(text)
		}
	}
}

// preferredOwners returns the nodes that a group prefers, and whether it returns to a better one.
func (c *converter) preferredOwners(g *group) (owners []string, failback bool) {
	ranked, sticky := g.scores.sorted(g.nodes), g.stickiness()
	noteAll := func(kind Kind, format string, args ...any) {
		for _, e := range g.locations {
			c.note(kind, e, format, args...)
		}
	}
	for _, n := range c.nodes {
		if score := g.scores[n.name]; score < 0 && score > -infinity && (score+sticky >= 0 || g.hasRole()) {
			noteAll(Changed, "the score %d bans %q from %s, although its stickiness or promotion score could outweigh that", score, g.name, n.name)
		}
	}
	if len(ranked) == 0 || g.scores[ranked[0]] == g.scores[ranked[len(ranked)-1]] {
		return nil, false
	}
	owners = slices.DeleteFunc(slices.Clone(ranked), func(name string) bool { return g.scores[name] <= 0 })
	if g.hasRole() {
		noteAll(Detail, "the agent's score alone chooses the primary of %q: the preference only breaks a tie, and moves no primary", g.name)
		return owners, false
	}
	moves := func(to, from string) bool { return g.scores[to] > addScores(g.scores[from], sticky) }
	failback = moves(ranked[0], ranked[len(ranked)-1])
	for i := 1; failback && i < len(ranked) && i <= len(owners); i++ {
		if !moves(ranked[i-1], ranked[i]) {
			noteAll(Detail, "%q may also fail back from %s to %s, although its stickiness outweighs the difference", g.name, ranked[i], ranked[i-1])
		}
	}
	return owners, failback
}
