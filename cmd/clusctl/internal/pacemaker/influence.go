package pacemaker

import "slices"

// In Pacemaker a dependent draws its leader to the nodes that suit it. This file reports where the
// relations of clusd do not.

// reach is what a unit is subject to, with all that it needs on its node.
type reach struct {
	units      map[*unit]bool
	nodes      []string
	conditions []string
}

func (c *converter) reachOf(u *unit) reach {
	r := reach{units: reachable(c, besideOf, u), nodes: u.nodes}
	for other := range r.units {
		r.nodes, r.conditions = common(r.nodes, other.nodes), append(r.conditions, other.conditions...)
	}
	r.conditions = slices.DeleteFunc(r.conditions, func(text string) bool { return text == heldAttribute })
	return r
}

func (c *converter) checkInfluence() {
	promotable := map[*unit]bool{}
	for _, k := range c.clones {
		promotable[&k.unit] = k.out.Promotable
	}
	for _, b := range c.bonds {
		g, leader := b.dependent.group(), b.leader.group()
		switch {
		case leader == nil:
			for u := range reachable(c, besideOf, b.leader.lastUnit()) {
				if promotable[u] {
					c.note(Detail, b.from, "the stickiness and the scores of %q do not draw a primary to its node", b.dependent.id)
				}
			}
		case g != leader && b.influence:
			c.checkFollower(b, c.reachOf(&g.unit), c.reachOf(&leader.unit))
		}
	}
}

// checkFollower reports a follower that cannot run on every node of its leader.
func (c *converter) checkFollower(b bond, follower, leader reach) {
	if len(follower.nodes) == len(leader.nodes) && subset(follower.conditions, leader.conditions) {
		return
	}
	c.note(Changed, b.from, "%q stays stopped while %q is on a node that it cannot use; Pacemaker would move that, or promote another instance", b.dependent.id, b.leader.id)
	top := b.leader.group()
	for len(top.followsGroups) > 0 && c.spend(1) {
		top = top.followsGroups[0]
	}
	if len(follower.nodes) < len(leader.nodes) && !top.hasRole() && top.suited == nil {
		top.suited = follower.nodes
	}
}
