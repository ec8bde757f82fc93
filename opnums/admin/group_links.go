package admin

import (
	"cmp"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/topology"
)

// GroupLinks is how a group relates to other objects, in both directions. It holds names.
type GroupLinks struct {
	DependsOn    []string        `json:"dependsOn"`
	DependsOnSet string          `json:"dependsOnSet"`
	NeedsClones  []string        `json:"needsClones"`
	Follows      []string        `json:"follows"`
	GroupSet     string          `json:"groupSet"`
	NeededBy     []Dependent     `json:"neededBy"`
	Rules        []topology.Rule `json:"rules"`
}

// Dependent is a group that waits for another.
type Dependent struct {
	Group    string `json:"group"`
	Relation string `json:"relation"` // the JSON name of the field of its GroupLinks that is the cause
}

// ProviderNames returns the names of the groups and of the set that start before a group.
func (s *Session) ProviderNames(group Object) (groups []string, set string, err error) {
	err = s.readEntry(group, func(tx *registry.Tx, g *entry) error {
		l := &lister{Session: s, tx: tx}
		groups, set = l.providerNames(g)
		return l.err
	})
	return groups, set, err
}

func (l *lister) providerNames(g *entry) (groups []string, set string) {
	return l.names(schema.ClassGroup, g, providers), strings.Join(l.names(schema.ClassGroupSet, g, providerSet), "")
}

// GroupLinks returns the relations of a group.
func (s *Session) GroupLinks(group Object) (out GroupLinks, err error) {
	err = s.read(func(tx *registry.Tx) error {
		g, errGroup := s.lookup(tx, schema.ClassGroup, group.ID) // only the catalog has its relations
		order, errOrder := s.startOrder(tx)
		config, errConfig := s.topology(tx)
		if failed := cmp.Or(errGroup, errOrder, errConfig); failed != nil {
			return failed
		}
		l := &lister{Session: s, tx: tx}
		groups, set := l.providerNames(g)
		out = GroupLinks{
			DependsOn: append([]string{}, groups...), DependsOnSet: set, NeedsClones: append([]string{}, g.clones...),
			Follows: append([]string{}, l.leaderNames(g)...), NeededBy: l.neededBy(order, g),
			Rules: slices.DeleteFunc(config.Rules, func(r topology.Rule) bool { return !slices.Contains(r.Groups, g.name) }),
		}
		if holder, held, failed := s.holder(tx, schema.ClassGroupSet, g.id); l.ok(failed) && held {
			out.GroupSet = holder.name
		}
		return cmp.Or(l.err, order.err)
	}, group)
	return out, err
}

// neededBy returns the groups that wait directly for a group, its set or its clone, sorted by name.
func (l *lister) neededBy(order *startOrder, g *entry) []Dependent {
	list := []Dependent{}
	groups, errGroups := l.catalog(l.tx, schema.ClassGroup)
	clone, errClone := cloneHolding(l.tx, g)
	if !l.ok(cmp.Or(errGroups, errClone)) {
		return list
	}
	self := registry.FoldName(g.id)
	set := order.holder.get(self)
	isClone := func(id string) bool {
		return id == cloneID(clone) || slices.Contains(order.clones.get(id), cloneID(clone))
	}
	for other := range groups.entries() {
		id := registry.FoldName(other.id)
		add := func(relation string, holds bool) {
			if holds {
				list = append(list, Dependent{other.name, relation})
			}
		}
		add("dependsOn", slices.Contains(order.needs.get(id), self))
		add("dependsOnSet", slices.Contains(order.needs.get(id), set))
		add("groupSet", slices.Contains(order.needs.get(order.holder.get(id)), set) ||
			slices.Contains(order.global, set) && !slices.Contains(order.global, order.holder.get(id)))
		add("needsClones", slices.ContainsFunc(order.clones.get(id), isClone))
		add("follows", slices.Contains(order.leaders.get(id), self))
	}
	slices.SortStableFunc(list, func(a, b Dependent) int { return registry.CompareNames(a.Group, b.Group) })
	return list
}
