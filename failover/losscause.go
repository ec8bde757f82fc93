package failover

import (
	"slices"

	"clusd/internal/api/health"
)

// This file says why a group would stay down after the loss of its node. It decides nothing.

// casualty completes the verdict on a group.
func (t *trial) casualty(o orphan) health.Casualty {
	c := o.verdict
	c.Group = t.groupName(o.id)
	for _, r := range t.members(o.id) {
		if config := t.Config.Resources[r]; config.Role && t.Config.Clones[config.Clone] != nil {
			c.Primary = t.Config.Clones[config.Clone].Name
		}
	}
	return c
}

// whyLastInstance returns a verdict on a group that holds an instance. It is empty if the clone
// runs on another node: an instance is meant to end with its node.
func (t *trial) whyLastInstance(g string) health.Casualty {
	for _, r := range t.members(g) {
		c := t.Config.Resources[r]
		clone := t.Config.Clones[c.Clone]
		if clone == nil || c.Role {
			continue
		}
		verdict := health.Casualty{Cause: health.LossInstance, Why: "no other instance of clone " + clone.Name + " is online", Chosen: true}
		for _, n := range t.index.nodes {
			switch other := t.instanceOn(c.Clone, n); {
			case other == "" || other == r:
			case t.serves(other):
				return health.Casualty{}
			case !t.up(n):
				verdict.Cause, verdict.Chosen = health.LossNodeDown, false
			case t.active(n) && t.wanted(other):
				verdict.Chosen = false
			}
		}
		return verdict
	}
	return health.Casualty{}
}

// whyNoOwner explains why no node can take a group. The cause is the most urgent one among the
// possible owners: a fault comes before a choice.
func (t *trial) whyNoOwner(o *orphan) health.Casualty {
	g := o.id
	var verdict health.Casualty
	var words []string
	for _, n := range t.possibleOwners(o) {
		if n == t.lostNode || t.Config.Nodes[n] == nil || t.impossible(g, n) > 0 {
			continue
		}
		words = append(words, t.nodeName(n)+": "+t.excluded(choice{group: g, run: true}, n))
		if cause, chosen := t.obstacle(g, n); verdict.Cause == "" || !chosen && verdict.Cause != health.LossReplica || !chosen && verdict.Chosen {
			verdict.Cause, verdict.Chosen = cause, chosen
		}
	}
	if words != nil {
		verdict.Why = "no other node can take it (" + joinConsidered(words) + ")"
		if t.roleOf(g) != "" {
			verdict.Why = "no other instance can be promoted (" + joinConsidered(words) + ")"
		}
		return verdict
	}
	for _, r := range t.members(g) {
		if t.LacksType(r, t.lostNode) {
			return health.Casualty{Cause: health.LossType, Why: "no other possible owner has the resource type " + t.Config.Resources[r].Type}
		}
	}
	return health.Casualty{Cause: health.LossOwners, Why: "it has no other possible owner", Chosen: true}
}

// whyUnready explains why none of the nodes that could take a group is ready for it. It returns ""
// if one is, such as the chosen node.
func (t *trial) whyUnready(o *orphan, chosen uint32) string {
	if t.unready(o.id, chosen) == "" {
		return ""
	}
	var words []string
	for _, n := range t.possibleOwners(o) {
		if t.excluded(choice{group: o.id, run: true}, n) != "" {
			continue
		}
		why := t.unready(o.id, n)
		if why == "" {
			return ""
		}
		words = append(words, t.nodeName(n)+": "+why)
	}
	return "no other node is ready for it (" + joinConsidered(words) + ")"
}

// obstacle classifies why a possible owner is excluded, and reports whether an administrator chose it.
func (s *State) obstacle(g string, n uint32) (cause health.LossCause, chosen bool) {
	switch {
	case !s.up(n):
		return health.LossNodeDown, false
	case !s.available(n) || !s.active(n):
		return health.LossPaused, true
	case s.groupUnfit(g, n) != "":
		instance := s.instanceOn(s.Config.Resources[s.decidingRole(g, n)].Clone, n)
		return health.LossReplica, instance == "" || !s.wanted(instance) || s.unmanaged(instance)
	case s.againstAttributes(g, n) != "":
		return health.LossOwners, true
	case s.againstAnchors(g, n) != "":
		return health.LossInstance, !slices.ContainsFunc(s.anchorGroups(g, n), func(a string) bool { return s.wantsOnline(a) && !s.anyOnline(a) })
	case s.againstNetwork(g, n) != "":
		return health.LossNetwork, false
	case s.againstInstances(g, n) != "":
		return health.LossInstance, false
	}
	return health.LossAffinity, true
}

// whyNoStart explains why a resource does not start on the new owner of its group.
func (t *trial) whyNoStart(r string, to uint32) health.Casualty {
	c := t.Config.Resources[r]
	g, members := c.Group, t.members(c.Group)
	disk := slices.IndexFunc(members, func(m string) bool { return t.Live.Resources[m].Writer != NodeNone })
	stray := slices.IndexFunc(members, func(m string) bool { return t.refusal(m) != "" })
	verdict := func(cause health.LossCause, chosen bool, why string) health.Casualty {
		return health.Casualty{Cause: cause, Why: why, Chosen: chosen}
	}
	switch {
	case disk >= 0 && t.waitsForPowerOff(g):
		return verdict(health.LossDisk, false, "it has WaitForPowerOff, and nothing fences the node")
	case disk >= 0:
		return verdict(health.LossDisk, false, "nothing fences the node, so it might still write to the disk "+t.resourceName(members[disk]))
	case t.Config.Groups[g].Priority == 0:
		return verdict(health.LossNoStart, true, "its Priority is 0")
	case !t.wanted(r):
		return verdict(health.LossNoStart, true, "resource "+t.resourceName(r)+" does not start automatically")
	case t.instanceUnmanaged(r, t.lostNode):
		return verdict(health.LossMaintenance, true, "its instance is in maintenance mode")
	case stray >= 0:
		return verdict(health.LossBlocked, false, "resource "+t.resourceName(members[stray])+" would be "+t.refusal(members[stray]))
	case t.Live.Nodes[to].Suspect:
		return verdict(health.LossNodeDown, false, t.nodeName(to)+" is not renewing its lease")
	case c.Role && !t.cloneAllows(r, to):
		return verdict(health.LossReplica, false, t.roleWaits(r, to))
	}
	return verdict(health.LossOwners, true, "resource "+t.resourceName(r)+" cannot start on "+t.nodeName(to))
}
