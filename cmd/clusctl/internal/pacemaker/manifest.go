package pacemaker

import (
	"fmt"
	"slices"
	"strconv"

	"clusd/internal/api/names"
)

// Manifest has the keys of docs/manifest.md that a conversion writes.
type Manifest struct {
	Groups []Group `json:"groups"`
	Clones []Clone `json:"clones,omitempty"`
	Rules  []Rule  `json:"affinityRules,omitempty"`
}

// Group declares a group.
type Group struct {
	Name            string     `json:"name"`
	Properties      properties `json:"properties,omitempty"`
	PreferredOwners []string   `json:"preferredOwners,omitempty"`
	DependsOn       []string   `json:"dependsOn,omitempty"`
	DependsOnSet    string     `json:"dependsOnSet,omitempty"`
	Resources       []Resource `json:"resources"`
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
	Name        string     `json:"name"`
	Type        string     `json:"type"`
	Promotable  bool       `json:"promotable,omitempty"`
	PromotedMax string     `json:"promotedMax,omitempty"`
	Notify      bool       `json:"notify"`
	Nodes       []string   `json:"nodes,omitempty"`
	Properties  properties `json:"properties,omitempty"`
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
	m := &Manifest{Groups: []Group{}}
	var roots []*group
	for _, g := range c.groups {
		if root := g.root(); root == g {
			roots = append(roots, g)
		} else {
			root.resources = append(root.resources, g.resources...)
			root.scores.add(g.scores)
		}
	}
	after := withoutCycles(c, roots, func(g *group) []edge[*group] { return g.after })
	for _, g := range roots {
		out := c.declareGroup(g)
		for _, other := range after[g] {
			out.DependsOn = append(out.DependsOn, other.name)
		}
		m.Groups = append(m.Groups, out)
	}
	for _, k := range c.clones {
		m.Clones = append(m.Clones, c.declareClone(k))
	}
	m.Rules = c.declareRules()
	return m
}

func (c *converter) declareGroup(g *group) Group {
	out := Group{Name: g.name, PreferredOwners: c.preferred(g.scores), DependsOnSet: g.afterSet}
	hasRole := slices.ContainsFunc(g.resources, func(r *resource) bool { return r.Type == promotionType })
	owners := c.allowed(g.scores, c.optIn && !hasRole) // the clone's nodes limit a role
	if owners != nil && len(owners) == 0 {
		c.notes = append(c.notes, Note{c.lineOf(g.name), true, fmt.Sprintf("the bans of %q are left out: they allow no node", g.name)})
	}
	needs, stickiness := withoutCycles(c, g.resources, func(r *resource) []edge[*resource] { return r.needs }), 0
	for _, r := range g.resources {
		r.PossibleOwners, stickiness = owners, addScores(stickiness, r.stickiness)
		for _, other := range needs[r] {
			r.DependsOn = append(r.DependsOn, other.Name)
		}
		out.Resources = append(out.Resources, r.Resource)
	}
	if best := out.PreferredOwners; len(best) > 0 && g.scores[best[0]] > stickiness && !hasRole {
		out.Properties = properties{"AutoFailbackType": "1"}
	}
	return out
}

func (c *converter) lineOf(id string) int {
	if e := c.byID[id]; e != nil {
		return e.line
	}
	return 1
}

func (c *converter) declareClone(k *clone) Clone {
	count := len(c.nodes)
	if k.Nodes = c.allowed(k.scores, c.optIn); len(k.Nodes) > 0 {
		count = len(k.Nodes)
	} else if k.Nodes != nil {
		c.notes = append(c.notes, Note{k.from.line, true, fmt.Sprintf("the bans of %q are left out: they allow no node", k.Name)})
	}
	if n, err := strconv.Atoi(k.meta.peek("clone-max")); err == nil && n >= count {
		k.meta.take("clone-max")
	}
	return k.Clone
}

func (c *converter) declareRules() (rules []Rule) {
	const maxRules, maxGroups = 512, 64
	made := map[*element]int{}
	for _, p := range c.rules {
		r := Rule{Name: p.from.peek("id"), Type: "SameNode", Soft: p.score != -infinity}
		for _, g := range p.groups {
			r.Groups = append(r.Groups, g.root().name)
		}
		slices.Sort(r.Groups)
		r.Groups = slices.Compact(r.Groups)
		switch {
		case p.score < 0 && len(r.Groups) < len(p.groups):
			c.lose(p.from, "its resources must be in one group")
		case p.score == 0 || len(r.Groups) == 1:
		case len(rules) == maxRules || len(r.Groups) > maxGroups || r.Name == "":
			c.lose(p.from, "a cluster has up to %d rules, each with a name and up to %d groups", maxRules, maxGroups)
		case names.CheckTopology(r.Name) != nil:
			c.lose(p.from, "%v", names.CheckTopology(r.Name))
		default:
			if p.score < 0 {
				r.Type = "DifferentNode"
			}
			if !r.Soft {
				c.check(p.from, "its groups share a node if no other is left, unless you set ClusterEnforcedAntiAffinity=1")
			}
			if made[p.from]++; made[p.from] > 1 {
				r.Name += " " + strconv.Itoa(made[p.from])
			}
			rules = append(rules, r)
		}
	}
	return rules
}

// withoutCycles returns the distinct dependencies of each item, except those that close a cycle.
func withoutCycles[T comparable](c *converter, items []T, edges func(T) []edge[T]) map[T][]T {
	kept, open, seen := map[T][]T{}, map[T]bool{}, map[[2]T]bool{}
	var visit func(T)
	visit = func(item T) {
		if _, visited := open[item]; visited {
			return
		}
		open[item] = true
		for _, e := range edges(item) {
			if open[e.on] {
				c.notes = append(c.notes, Note{e.from.line, true, fmt.Sprintf("an order of %s is left out: it closes a cycle", e.from)})
			} else if pair := [2]T{item, e.on}; !seen[pair] {
				seen[pair], kept[item] = true, append(kept[item], e.on)
				visit(e.on)
			}
		}
		open[item] = false
	}
	for _, item := range items {
		visit(item)
	}
	return kept
}
