package pacemaker

import (
	"cmp"
	"slices"
	"strconv"

	"clusd/internal/api/names"
)

// unit is what groups and clones have in common: where they may run, and what they wait for.
type unit struct {
	name    string
	from    *element
	isGroup bool

	scores     scores
	locations  []*element
	admitted   []formula // with symmetric-cluster=false: the rules that allow further nodes
	nodes      []string  // the allowed ones, once all locations are read
	conditions []string
	prefers    []preference

	clones      []*clone // needsClones
	afterGroups []*group // the start order
	afterClone  *clone

	beside []*unit // all that it needs on its own node
	waits  []*unit // those, and the start order
}

func (u *unit) require(condition string) { u.conditions = withItem(u.conditions, condition) }

// resource is a primitive, or the primary role of a clone.
type resource struct {
	Resource
	from       *element
	group      *group // as declared; see group.root
	promotes   *clone // of a role
	needs      []*resource
	stickiness int
	flaws      []string // why it must not start as it is
	fenced     bool     // Pacemaker recovers it only after its node is fenced
	critical   bool     // its failures move what it is colocated with
	idle       bool     // it is disabled or unmanaged
}

// group is a Pacemaker group, or the group that a single resource gets. Colocations may merge groups.
type group struct {
	unit
	resources []*resource
	into      *group // the group that it was merged into

	followsGroups []*group
	followsRoles  []*resource
	suited        []string // the nodes that a follower can use, if that is not all
}

// newGroup returns a group, with a number after its name if another differs only in case.
func (c *converter) newGroup(name string, from *element) *group {
	name = unusedName(name, func(s string) bool { return c.spend(1) && c.groupNames[names.Fold(s)] })
	c.groupNames[names.Fold(name)] = true
	return &group{unit: unit{name: name, from: from, isGroup: true, scores: scores{}}}
}

func (g *group) root() *group {
	for g.into != nil {
		g.into, g = cmp.Or(g.into.into, g.into), g.into
	}
	return g
}

func (g *group) hasRole() bool {
	return slices.ContainsFunc(g.resources, func(r *resource) bool { return r.promotes != nil })
}

func (g *group) stickiness() (sum int) {
	for _, r := range g.resources {
		sum = addScores(sum, r.stickiness)
	}
	return sum
}

type clone struct {
	unit
	out        Clone
	primitive  *resource
	meta       settings
	interleave bool
	role       *resource // nil unless it has exactly one primary
}

// target is what an ID in a constraint names: resources of one group, or a chain of clones. Both
// are in their start order. It has neither if it is left out.
type target struct {
	id        string
	members   []*resource
	chain     []*clone
	unordered bool
	lacks     string // the ID of a resource of it that is left out, and that others may rely on
}

// withItem appends an item unless the list has it.
func withItem[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// subset reports whether all has each item of some.
func subset[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(item T) bool { return !slices.Contains(all, item) })
}

// common returns the items of a that b has too.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(item string) bool { return !slices.Contains(b, item) })
}

// unusedName returns name, with a number if it is taken.
func unusedName(name string, taken func(string) bool) string {
	candidate := name
	for n := 2; taken(candidate); n++ {
		candidate = name + "-" + strconv.Itoa(n)
	}
	return candidate
}

// newName reserves a name for a group or resource that the CIB does not have.
func (c *converter) newName(name string) string {
	name = unusedName(name, func(s string) bool { return c.spend(1) && (c.ids[names.Fold(s)] || c.names[names.Fold(s)]) })
	c.names[names.Fold(name)] = true
	return name
}

// reachable returns the given items and all that their edges lead to.
func reachable[T comparable](c *converter, edges func(T) []T, items ...T) map[T]bool {
	seen, open := map[T]bool{}, slices.Clone(items)
	for len(open) > 0 && c.spend(1) {
		item := open[len(open)-1]
		if open = open[:len(open)-1]; !seen[item] {
			seen[item], open = true, append(open, edges(item)...)
		}
	}
	return seen
}

func needsOf(r *resource) []*resource { return r.needs }
func besideOf(u *unit) []*unit        { return u.beside }
func waitsOf(u *unit) []*unit         { return u.waits }
