package failover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/attribute"
)

// This file says how the attributes of a node suit a group. attributemoves.go moves groups because
// of them. DESIGN.md says why these moves come to an end.

// Attributes holds the values of node attributes by name, and then by node. The inner maps are
// replaced, never modified.
type Attributes map[string]map[uint32]string

// CheckConfig is the part of a connectivity check that the planner reads.
type CheckConfig struct {
	Attribute string `json:"attribute"` // in lower case
	Dampening uint32 `json:"dampening"` // milliseconds
}

// conditions holds the parsed conditions of a group. One that cannot be parsed never holds.
type conditions struct {
	needs   []condition // the group runs only where they hold
	checks  []condition // needs that read the attribute of a connectivity check: they stop no group
	prefers []condition
}

type condition struct {
	attribute.Condition
	text string
}

func parseConditions(texts []string) (list []condition) {
	for _, text := range texts {
		c, _ := attribute.Parse(text) // the methods refuse it, but a client can write the registry
		list = append(list, condition{c, text})
	}
	return list
}

// attributeNames returns the attributes that the conditions of a group read.
func (c *GroupConfig) attributeNames() (names []string) {
	for _, parsed := range parseConditions(slices.Concat(c.NeedsAttributes, c.PrefersAttributes)) {
		for _, t := range parsed.Condition {
			if t.Name != attribute.NodeName {
				names = append(names, t.Name)
			}
		}
	}
	return names
}

// AttributeNames returns the attributes that conditions read, sorted.
func (c *Config) AttributeNames() []string {
	names := map[string]bool{}
	for _, g := range c.Groups {
		for _, name := range g.attributeNames() {
			names[name] = true
		}
	}
	return sortedKeys(names)
}

// AttributeNames is like Config.AttributeNames, but its cost does not depend on the groups.
func (s *State) AttributeNames() []string {
	s.derive()
	return sortedKeys(s.index.readers)
}

// attributeIndex is the part of the index that holds conditions.
type attributeIndex struct {
	conditions map[string]conditions      // by group
	readers    map[string]map[string]bool // by attribute: the groups whose conditions read it
	checks     map[string]string          // by attribute: the connectivity check that sets it
}

func newAttributeIndex(c *Config) attributeIndex {
	x := attributeIndex{map[string]conditions{}, map[string]map[string]bool{}, map[string]string{}}
	for _, name := range sortedKeys(c.Clones) {
		if check := c.Clones[name].Check; check != nil {
			x.checks[check.Attribute] = name
		}
	}
	return x
}

func (x *attributeIndex) addConditions(g string, c *GroupConfig) {
	if len(c.NeedsAttributes)+len(c.PrefersAttributes) == 0 {
		return
	}
	parsed := conditions{prefers: parseConditions(c.PrefersAttributes)}
	for _, need := range parseConditions(c.NeedsAttributes) {
		if slices.ContainsFunc(need.Condition, func(t attribute.Test) bool { return x.checks[t.Name] != "" }) {
			parsed.checks = append(parsed.checks, need)
		} else {
			parsed.needs = append(parsed.needs, need)
		}
	}
	x.conditions[g] = parsed
	for _, name := range c.attributeNames() {
		if x.readers[name] == nil {
			x.readers[name] = map[string]bool{}
		}
		x.readers[name][g] = true
	}
}

func (x *attributeIndex) dropConditions(g string, c *GroupConfig) {
	delete(x.conditions, g)
	for _, name := range c.attributeNames() {
		if delete(x.readers[name], g); len(x.readers[name]) == 0 {
			delete(x.readers, name)
		}
	}
}

// attributeOf returns an attribute of a node.
func (s *State) attributeOf(n uint32, name string) (value string, defined bool) {
	if name == attribute.NodeName {
		return s.nodeName(n), true
	}
	value, defined = s.Config.Attributes[name][n]
	return value, defined
}

func (s *State) meets(n uint32, c condition) bool {
	return c.Holds(func(name string) (string, bool) { return s.attributeOf(n, name) })
}

// unmetCondition returns the first need of a group that a node does not meet, or nil.
func (s *State) unmetCondition(g string, n uint32) *condition {
	needs := s.index.conditions[g].needs
	if at := slices.IndexFunc(needs, func(c condition) bool { return !s.meets(n, c) }); at >= 0 {
		return &needs[at]
	}
	return nil
}

// againstAttributes returns why its attributes keep a group from running on a node, or "". The text
// has no value, so that a changing value rewrites no record.
func (s *State) againstAttributes(g string, n uint32) string {
	if _, has := s.index.conditions[g]; !has {
		return ""
	}
	l := s.Live.Groups[g]
	switch c, d := s.unmetCondition(g, n), l.departure(n); {
	case c != nil && c.Condition == nil:
		return "the condition " + c.text + " is invalid"
	case c != nil:
		return "it does not meet the condition " + c.text
	case d.holdsBack() && !d.Check:
		return unsteady
	case l.Cutoff.due(s.Now) && l.Cutoff.Node == n && s.isBound(g):
		return l.Cutoff.Reason
	}
	return ""
}

// excludedInstance reports whether a group holds an instance whose node fails its conditions, while
// the node of another instance meets them.
func (s *State) excludedInstance(g string) bool {
	return s.againstAttributes(g, s.Live.Groups[g].Owner) != "" && slices.ContainsFunc(s.members(g), func(r string) bool {
		c := s.Config.Resources[r]
		return !c.Role && slices.ContainsFunc(s.index.nodes, func(n uint32) bool { return s.instanceOn(c.Clone, n) != "" && s.againstAttributes(g, n) == "" })
	})
}

// preferredStart returns a node on which a stopped group should start rather than on its owner,
// because of the conditions that it prefers. It returns NodeNone if a client has chosen the owner.
func (s *State) preferredStart(g string) (to uint32, considered string) {
	l := s.Live.Groups[g]
	if len(s.index.conditions[g].prefers) == 0 || l.Directed || !s.up(l.Owner) || !s.stopped(g) || !s.movable(g) {
		return NodeNone, ""
	}
	to, considered = s.choose(choice{group: g, run: true, fallback: l.Owner})
	if to == NodeNone || s.comparePreference(g, to, l.Owner) >= 0 || s.crowds(g, to) {
		return NodeNone, ""
	}
	return to, considered
}

// reach is the result of the connectivity checks that a group needs, on one node.
type reach int

const (
	reaches    reach = iota
	unmeasured       // a check has set no attribute: it is stopped, or the node has just joined
	cutOff
)

// reachOf returns how a node does in the checks that a group needs, and the reason if it is cut off.
func (s *State) reachOf(g string, n uint32) (r reach, why string) {
	for _, c := range s.index.conditions[g].checks {
		missing := slices.ContainsFunc(c.Condition, func(t attribute.Test) bool {
			_, defined := s.attributeOf(n, t.Name)
			return !defined && s.index.checks[t.Name] != ""
		})
		if missing {
			r = unmeasured
		} else if !s.meets(n, c) {
			return cutOff, "it fails the connectivity condition " + c.text
		}
	}
	return r, ""
}

func (s *State) hasReach(g string, n uint32, want reach) bool {
	r, _ := s.reachOf(g, n)
	return r == want
}

// checksOf returns the connectivity checks that a group needs.
func (s *State) checksOf(g string) (clones []string) {
	for _, c := range s.index.conditions[g].checks {
		for _, t := range c.Condition {
			if name := s.index.checks[t.Name]; name != "" {
				clones = append(clones, name)
			}
		}
	}
	return clones
}

// measuring reports whether all checks that a group needs are online on a node. A check that was
// killed leaves an outdated attribute.
func (s *State) measuring(g string, n uint32) bool {
	return !slices.ContainsFunc(s.checksOf(g), func(clone string) bool { return !s.online(s.instanceOn(clone, n)) })
}

// againstChecks returns why a group must not go from its owner to a node that is cut off, or "".
func (s *State) againstChecks(g string, n uint32) string {
	r, why := s.reachOf(g, n)
	if owner := s.Live.Groups[g].Owner; r != cutOff || !s.active(owner) || !s.hasReach(g, owner, reaches) {
		return ""
	}
	return why
}

// againstReturn returns why its network keeps a group from a move that it can do without, or "".
func (s *State) againstReturn(g string, n uint32) string {
	starts := func(clone string) bool {
		r := s.instanceOn(clone, n)
		return r != "" && s.wanted(r) && s.arriving(s.Config.Resources[r].Group, n)
	}
	switch r, why := s.reachOf(g, n); {
	case r == cutOff:
		return why
	case r == unmeasured && slices.ContainsFunc(s.checksOf(g), starts):
		return "its connectivity check has no result yet"
	case s.awaitsInterfaces(g, n):
		return "it has not reported its network interfaces yet"
	case s.Live.Groups[g].departure(n).holdsBack():
		return unsteady
	}
	return ""
}

// reachCriteria returns the criterion that avoids the nodes with one result, if a group needs a check.
func (s *State) reachCriteria(g string, avoided reach) []criterion {
	if len(s.index.conditions[g].checks) == 0 {
		return nil
	}
	lost := "fails the connectivity check"
	if avoided == unmeasured {
		lost = "has no result of the connectivity check"
	}
	return []criterion{{lost, "it does better in the connectivity check", func(n uint32) int { return costIf(s.hasReach(g, n, avoided)) }}}
}

// preferenceCriteria returns one criterion for each condition that a group prefers.
func (s *State) preferenceCriteria(g string) (list []criterion) {
	for _, c := range s.index.conditions[g].prefers {
		list = append(list, criterion{
			"does not meet the preferred condition " + c.text, "it meets the preferred condition " + c.text,
			func(n uint32) int { return costIf(!s.meets(n, c)) },
		})
	}
	return list
}

func costIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// comparePreference orders two nodes by the conditions that a group prefers, and then by its
// preferred owners.
func (s *State) comparePreference(g string, a, b uint32) int {
	for _, c := range s.index.conditions[g].prefers {
		if order := costIf(s.meets(b, c)) - costIf(s.meets(a, c)); order != 0 {
			return order
		}
	}
	return cmp.Compare(rank(s.Config.Groups[g], a), rank(s.Config.Groups[g], b))
}

// preferredTo returns the nodes that a group prefers to one node, best first.
func (s *State) preferredTo(g string, n uint32) []uint32 {
	nodes := slices.DeleteFunc(slices.Clone(s.index.nodes), func(other uint32) bool { return s.comparePreference(g, other, n) >= 0 })
	slices.SortStableFunc(nodes, func(a, b uint32) int { return s.comparePreference(g, a, b) })
	return nodes
}

// onAttributes replaces the values of some attributes. It extends the step only to the groups that
// a node suits otherwise than before.
func (s *State) onAttributes(values Attributes) {
	type pair struct {
		group string
		node  uint32
	}
	type suits struct {
		met   bool
		reach reach
	}
	judge := func(p pair) suits {
		r, _ := s.reachOf(p.group, p.node)
		return suits{s.unmetCondition(p.group, p.node) == nil, r}
	}
	before := map[pair]suits{}
	for name, byNode := range values {
		for _, n := range s.index.nodes {
			old, had := s.Config.Attributes[name][n]
			if now, has := byNode[n]; now != old || has != had {
				for g := range s.index.readers[name] {
					before[pair{g, n}] = judge(pair{g, n})
				}
			}
		}
	}
	if s.Config.Attributes == nil && len(values) > 0 {
		s.Config.Attributes = Attributes{}
	}
	maps.Copy(s.Config.Attributes, values)
	order := func(a, b pair) int { return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.node, b.node)) }
	for _, p := range slices.SortedFunc(maps.Keys(before), order) {
		now := judge(p)
		if now != before[p] {
			s.concern(p.group)
		}
		if now.met && !before[p].met && !s.full() { // as if the node had come up
			s.offerReturn(p.group, p.node)
		}
	}
}

// describeAttributes returns the text of an EventAttributes, before it is applied.
func (s *State) describeAttributes(values Attributes) string {
	var words []string
	for _, name := range sortedKeys(values) {
		for _, n := range s.index.nodes {
			old, had := s.Config.Attributes[name][n]
			switch now, has := values[name][n]; {
			case had && !has:
				words = append(words, "node "+s.nodeName(n)+" lost the attribute "+name)
			case has && (!had || now != old):
				words = append(words, fmt.Sprintf("the attribute %s of node %s became %.40q", name, s.nodeName(n), now))
			}
		}
	}
	const most = 3
	return or(strings.Join(words[:min(len(words), most)], " and "), "node attributes were written")
}
