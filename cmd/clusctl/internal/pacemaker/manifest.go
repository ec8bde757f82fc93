package pacemaker

import (
	"cmp"
	"slices"
	"strconv"

	"clusd/internal/api/clones"
	"clusd/internal/api/names"
)

// Manifest has the keys of docs/reference/manifest.md that a conversion writes.
type Manifest struct {
	Nodes  []Node  `json:"nodes,omitempty"`
	Groups []Group `json:"groups"`
	Clones []Clone `json:"clones,omitempty"`
	Rules  []Rule  `json:"affinityRules,omitempty"`
}

// Node declares the attributes of a node.
type Node struct {
	Name       string            `json:"name"`
	Attributes map[string]string `json:"attributes"`
}

// Group declares a group.
type Group struct {
	Name              string     `json:"name"`
	Properties        properties `json:"properties,omitempty"`
	PreferredOwners   []string   `json:"preferredOwners,omitempty"`
	DependsOn         []string   `json:"dependsOn,omitempty"`
	DependsOnSet      string     `json:"dependsOnSet,omitempty"`
	NeedsClones       []string   `json:"needsClones,omitempty"`
	Follows           []string   `json:"follows,omitempty"`
	NeedsAttributes   []string   `json:"needsAttributes,omitempty"`
	PrefersAttributes []string   `json:"prefersAttributes,omitempty"`
	WaitForPowerOff   bool       `json:"waitForPowerOff,omitempty"`
	Resources         []Resource `json:"resources,omitempty"`
}

// Resource declares a resource.
type Resource struct {
	Name           string     `json:"name"`
	Type           string     `json:"type"`
	Properties     properties `json:"properties,omitempty"`
	PossibleOwners []string   `json:"possibleOwners,omitempty"`
	DependsOn      []string   `json:"dependsOn,omitempty"`
}

// Clone declares a clone.
type Clone struct {
	Name            string     `json:"name"`
	Type            string     `json:"type"`
	Promotable      bool       `json:"promotable,omitempty"`
	PromotedMax     string     `json:"promotedMax,omitempty"`
	Notify          bool       `json:"notify"`
	Nodes           []string   `json:"nodes,omitempty"`
	NeedsClones     []string   `json:"needsClones,omitempty"`
	NeedsAttributes []string   `json:"needsAttributes,omitempty"`
	Properties      properties `json:"properties,omitempty"`
}

// Rule declares an affinity rule.
type Rule struct {
	Name   string   `json:"name"`
	Type   string   `json:"type"`
	Soft   bool     `json:"soft,omitempty"`
	Groups []string `json:"groups"`
}

// properties holds strings and lists of strings.
type properties map[string]any

func (p properties) setTime(name string, ms uint32) { p[name] = strconv.FormatUint(uint64(ms), 10) }

// time returns what setTime has stored, or 0.
func (p properties) time(name string) uint32 {
	text, _ := p[name].(string)
	ms, _ := strconv.ParseUint(text, 10, 32)
	return uint32(ms)
}

func (c *converter) manifest() *Manifest {
	m := &Manifest{Nodes: c.declareNodes(), Groups: []Group{}}
	for _, g := range c.groups {
		for _, leader := range g.followsGroups { // the name of a role would mean only the role
			if slices.ContainsFunc(leader.resources, func(r *resource) bool { return r.promotes != nil && r.Name == leader.name }) {
				leader.name = c.newName(leader.name + "-group")
			}
		}
	}
	var instances []Group
	for _, k := range c.clones {
		m.Clones = append(m.Clones, c.declareClone(k))
		for i := 0; i < len(k.nodes) && (k.afterClone != nil || k.afterGroups != nil); i++ {
			instances = append(instances, k.startOrder(clones.InstanceName(k.name, k.nodes[i])))
		}
	}
	c.checkInfluence()
	for _, g := range c.groups {
		if g.into == nil {
			m.Groups = append(m.Groups, c.declareGroup(g))
		}
	}
	m.Groups, m.Rules = append(m.Groups, instances...), c.declareRules()
	return m
}

// startOrder returns a group with the start order of a unit.
func (u *unit) startOrder(name string) Group {
	out := Group{Name: name}
	for _, g := range u.afterGroups {
		out.DependsOn = append(out.DependsOn, g.name)
	}
	if u.afterClone != nil {
		out.DependsOnSet = u.afterClone.name
	}
	return out
}

// someNodes returns a list for a manifest, in which nil means all nodes.
func (c *converter) someNodes(nodes []string) []string {
	if len(nodes) == 0 || len(nodes) == len(c.nodes) && !c.optIn {
		return nil
	}
	return nodes
}

// needs returns the clones and the conditions that a unit needs.
func (c *converter) needs(u *unit) (cloneNames, conditions []string) {
	for _, k := range u.clones {
		cloneNames = append(cloneNames, k.name)
	}
	if len(u.nodes) == 0 && len(c.nodes) > 0 {
		u.require(heldAttribute)
		c.note(Advice, u.from, "its locations allow no node, so %q needs the attribute %s", u.name, heldAttribute)
	}
	if len(u.conditions) > maxConditions {
		u.conditions = nil
		c.hold(u, u.from, "its rules have more than %d conditions and are left out", maxConditions)
	}
	return cloneNames, u.conditions
}

func (c *converter) declareGroup(g *group) Group {
	c.limitChains(g)
	out := g.startOrder(g.name)
	out.NeedsClones, out.NeedsAttributes = c.needs(&g.unit)
	for _, leader := range g.followsGroups {
		out.Follows = append(out.Follows, leader.name)
	}
	for _, r := range g.followsRoles {
		out.Follows = append(out.Follows, r.Name)
	}
	slices.SortStableFunc(g.prefers, func(a, b preference) int { return cmp.Compare(b.score, a.score) })
	for _, p := range g.prefers[:min(len(g.prefers), maxConditions)] {
		out.PrefersAttributes = withItem(out.PrefersAttributes, p.condition)
	}
	var failback bool
	if out.PreferredOwners, failback = c.preferredOwners(g); failback && out.Follows == nil {
		out.Properties = properties{"AutoFailbackType": "1"}
	}
	if out.PreferredOwners == nil {
		out.PreferredOwners = g.suited
	}
	for _, r := range g.resources {
		r.PossibleOwners, out.WaitForPowerOff = c.someNodes(g.nodes), out.WaitForPowerOff || r.fenced && c.fencing.on()
		for _, other := range r.needs {
			r.DependsOn = append(r.DependsOn, other.Name)
		}
		out.Resources = append(out.Resources, r.Resource)
	}
	return out
}

// limitChains cuts the chains of dependencies that are too long for the server.
func (c *converter) limitChains(g *group) {
	const maxChain = 100
	lengths := map[*resource]int{}
	var length func(r *resource) int
	length = func(r *resource) int {
		if lengths[r] > 0 {
			return lengths[r]
		}
		lengths[r] = 1
		for _, other := range r.needs {
			lengths[r] = max(lengths[r], 1+length(other))
		}
		if lengths[r] > maxChain {
			lengths[r], r.needs = 1, nil
			c.hold(&g.unit, r.from, "a chain has at most %d resources, and the dependencies of this one are left out", maxChain)
		}
		return lengths[r]
	}
	for _, r := range g.resources {
		length(r)
	}
}

func (c *converter) declareClone(k *clone) Clone {
	if k.primitive.isDisk() {
		k.out.Nodes = c.diskNodes(k)
	} else {
		c.limitInstances(k)
		k.out.Nodes = c.someNodes(k.nodes)
	}
	k.out.NeedsClones, k.out.NeedsAttributes = c.needs(&k.unit)
	return k.out
}

func (c *converter) declareRules() (rules []Rule) {
	const maxRules = 512
	taken := map[string]bool{}
	for _, p := range c.rules {
		g, other := p.groups[0].root(), p.groups[1].root()
		r := Rule{Name: p.from.peek("id"), Type: "SameNode", Soft: !p.hard, Groups: []string{g.name, other.name}}
		if p.score < 0 {
			r.Type, r.Soft = "DifferentNode", p.score != -infinity
		}
		switch {
		case g == other && p.score < 0:
			c.drop(LeftOut, p.from, "other constraints put its resources into one group")
		case g == other:
		case len(rules) == maxRules || names.CheckTopology(r.Name+"-512") != nil || r.Name == "":
			c.drop(LeftOut, p.from, "a cluster has up to %d rules, each with a valid name", maxRules)
		default:
			r.Name = unusedName(r.Name, func(name string) bool { return taken[names.Fold(name)] })
			taken[names.Fold(r.Name)], rules = true, append(rules, r)
			c.noteRule(p.from, r)
		}
	}
	return rules
}

func (c *converter) noteRule(e *element, r Rule) {
	switch {
	case r.Soft:
		c.note(Detail, e, "it becomes a soft rule, which places both groups and moves neither while it runs")
	case r.Type == "SameNode":
		c.note(Detail, e, "it becomes a hard rule, because the score exceeds the stickiness: each group takes the other along")
	default:
		c.note(Changed, e, "its groups share a node if no other is left, unless you set ClusterEnforcedAntiAffinity=1; then the one that runs first stays")
	}
}
