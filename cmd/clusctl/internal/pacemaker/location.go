package pacemaker

import (
	"cmp"
	"slices"
)

// scores holds the sum of the location constraints for each node that one of them names.
type scores map[string]int

func (s scores) add(more scores) {
	for node, score := range more {
		s[node] = addScores(s[node], score)
	}
}

func (c *converter) location(e *element) {
	e.accept("resource-discovery", "always")
	add, ok := c.locationScores(e)
	if !ok {
		return
	}
	if e.get("rsc-pattern") != "" {
		c.lose(e, "it names its resources by a pattern")
		return
	}
	role := e.get("role")
	for _, rule := range e.all("rule") {
		role = cmp.Or(c.follow(rule).get("role"), role)
	}
	var ends []end
	if id := e.get("rsc"); id != "" {
		ends = c.ends(e, id, role)
	}
	for _, set := range e.all("resource_set") {
		ends = append(ends, c.setMembers(e, set, cmp.Or(set.get("role"), role))...)
		set.get("sequential")
	}
	for _, end := range ends {
		members := end.resources()
		switch {
		case !c.spend(len(add)):
		case members != nil:
			members[0].group.scores.add(add)
		case end.clone != nil && oneOf(end.role, "", "Started"):
			end.clone.scores.add(add)
			if end.clone.role != nil && !c.optIn { // Pacemaker adds the score to that of the promotion
				end.clone.role.group.scores.add(add)
			}
		default:
			c.lose(e, "the role %s of %q has no location", end.role, end.id)
		}
	}
}

// locationScores returns the scores that a location constraint gives.
func (c *converter) locationScores(e *element) (scores, bool) {
	all := scores{}
	if uname := e.get("node"); uname != "" {
		score, ok := parseScore(e.get("score"))
		if !ok || c.nodeNames[uname] == "" {
			c.lose(e, "it needs a score and a node of the cluster, and has %q and %q", e.peek("score"), uname)
			return nil, false
		}
		all[c.nodeNames[uname]] = score
	}
	for _, rule := range e.all("rule") {
		rule = c.use(rule)
		score, ok := parseScore(rule.get("score"))
		for uname, node := range c.nodeNames {
			holds, known := c.holds(rule, uname)
			if ok = ok && known; holds {
				all[node] = addScores(all[node], score)
			}
		}
		if !ok {
			c.lose(e, "a rule can only have a fixed score and compare #uname")
			return nil, false
		}
	}
	return all, true
}

// holds evaluates a rule that depends only on the name of the node.
func (c *converter) holds(rule *element, uname string) (holds, known bool) {
	or := rule.get("boolean-op") == "or"
	holds, known = !or, c.spend(len(rule.children))
	for i := 0; known && i < len(rule.children); i++ {
		x := rule.children[i]
		operation := x.peek("operation")
		x.settled = true
		known = x.name == "expression" && x.peek("attribute") == "#uname" && oneOf(operation, "eq", "ne") && oneOf(x.peek("value-source"), "", "literal")
		if matches := oneOf(uname, x.peek("value")) == (operation == "eq"); matches == or {
			holds = or
		}
	}
	return holds, known
}

// allowed returns the nodes that may run something, or nil if all may. As in Pacemaker, each
// negative score bans a node. With optIn, so does the lack of a score.
func (c *converter) allowed(s scores, optIn bool) []string {
	nodes := slices.DeleteFunc(append([]string{}, c.nodes...), func(node string) bool {
		score, named := s[node]
		return score < 0 || optIn && !named
	})
	if len(nodes) == len(c.nodes) {
		return nil
	}
	return nodes
}

// preferred returns the nodes with a positive score, the best first.
func (c *converter) preferred(s scores) []string {
	nodes := slices.DeleteFunc(slices.Clone(c.nodes), func(node string) bool { return s[node] <= 0 })
	slices.SortStableFunc(nodes, func(a, b string) int { return cmp.Compare(s[b], s[a]) })
	return nodes
}
