package manifest

import (
	"cmp"
	"maps"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// orderPlan holds the steps for group sets and the start order. They run one after the other.
// Whatever makes a group wait is removed before anything is added, so that no cycle arises between
// two steps.
type orderPlan struct {
	*planner
	setNames map[string]string // of the existing and the declared sets
	listed   map[string]bool   // the groups that the manifest puts into a set

	creations, removals, demotions, joins, settings, additions []Step // in the order in which they run
}

// startOrder plans the group sets and the dependencies between groups and sets.
func (p *planner) startOrder(m *Manifest) {
	o := &orderPlan{planner: p, setNames: map[string]string{}, listed: map[string]bool{}}
	for key, s := range p.now.sets {
		o.setNames[key] = s.Name
	}
	sets := map[string]*setSpec{}
	var names []string
	for _, s := range m.Sets {
		sets[fold(s.Name)], o.setNames[fold(s.Name)], names = s, s.Name, append(names, s.Name)
		maps.Copy(o.listed, setOf(s.Groups, fold))
	}
	for _, name := range sortProvidersFirst(names, func(name string) []string { return cmp.Or(sets[fold(name)], &setSpec{}).DependsOn }).names {
		if s := sets[fold(name)]; s != nil {
			o.set(s)
		}
	}
	for _, g := range m.Groups {
		if g.DependsOn != nil || g.DependsOnSet != nil {
			o.group(g)
		}
	}
	o.relations(m)
	p.at = ""
	p.add(phaseOrder, slices.Concat(o.creations, o.removals, o.demotions, o.joins, o.settings, o.additions)...)
	if len(p.steps[phaseOrder]) == 0 {
		p.check.StartOrder, p.check.Relations = nil, nil
	}
}

// refs reports the names that are neither in the cluster nor declared, and returns the others.
func (o *orderPlan) refs(of *object, class bulk.Class, names []string) (refs []bulk.Ref) {
	for _, name := range names {
		key := fold(name)
		if class == bulk.ClassSet && o.setNames[key] == "" || class == bulk.ClassGroup && o.groups[key] == nil && o.now.groupNames[key] == "" {
			o.of(of, "there is no %s %q", class, name)
			continue
		}
		refs = append(refs, bulk.Ref{Class: class, Name: name})
	}
	return refs
}

// providers plans the change of the providers of a group or set, and returns the final ones.
func (o *orderPlan) providers(class *client.Class, name string, have, want []string) []string {
	wanted := setOf(want, fold)
	if want == nil || maps.Equal(wanted, setOf(have, fold)) {
		return have
	}
	step := func(names []string) Step {
		return objectStep("update", class, name, func(object *client.Object) error { return object.SetProviders(names) },
			"set the dependencies of %s %q: %s", listOrNone(names))
	}
	kept := slices.DeleteFunc(slices.Clone(have), func(provider string) bool { return !wanted[fold(provider)] })
	if len(kept) < len(have) {
		o.removals = append(o.removals, step(kept))
	}
	if len(kept) < len(wanted) {
		o.additions = append(o.additions, step(want))
	}
	return want
}

func (o *orderPlan) group(g *groupSpec) {
	have := cmp.Or(o.now.groups[fold(g.Name)], &bulk.Group{})
	refs := o.refs(&g.object, bulk.ClassGroup, o.providers(client.Groups, g.Name, have.Providers, g.DependsOn))
	set := *cmp.Or(g.DependsOnSet, &have.ProviderSet)
	if fold(set) != fold(have.ProviderSet) {
		step := func(name, format string) Step {
			return objectStep("update", client.Groups, g.Name, func(object *client.Object) error { return object.SetProviderSet(name) }, format, cmp.Or(name, have.ProviderSet))
		}
		if have.ProviderSet != "" {
			o.removals = append(o.removals, step("", "remove the dependency of %s %q on group set %q"))
		}
		if set != "" {
			o.refs(&g.object, bulk.ClassSet, []string{set})
			o.additions = append(o.additions, step(set, "add a dependency of %s %q on group set %q"))
		}
	}
	if set != "" {
		refs = append(refs, bulk.Ref{Class: bulk.ClassSet, Name: set})
	}
	o.check.StartOrder = append(o.check.StartOrder, bulk.Order{Ref: g.ref(), Providers: refs})
}

func (o *orderPlan) set(s *setSpec) {
	have := o.now.sets[fold(s.Name)]
	if have == nil {
		have = &bulk.Set{}
		o.creations = append(o.creations, newStep("create", client.GroupSets, s.Name, func(c *client.Client) error { return c.CreateGroupSet(s.Name) }, "create %s %q"))
	}
	change := bulk.Object{Ref: s.ref()}
	order := bulk.Order{
		Ref: s.ref(), Groups: o.members(s, have.Groups),
		Providers: o.refs(&s.object, bulk.ClassSet, o.providers(client.GroupSets, s.Name, have.Providers, s.DependsOn)),
	}
	steps := o.properties(&change, client.GroupSets, s.Properties, ops.GroupSetFormats)
	wasGlobal := ops.ValueOf(fromBulk(have.Stored), "IsGlobal") == "1"
	order.Global = ops.ValueOf(fromBulk(slices.Concat(change.Properties, have.Stored)), "IsGlobal") == "1"
	if wasGlobal && !order.Global { // dependents first, because a global set may depend only on global sets
		o.demotions = append(steps, o.demotions...)
	} else {
		o.settings = append(o.settings, steps...)
	}
	o.check.StartOrder = append(o.check.StartOrder, order)
}

// members plans the change of a set's groups, and returns the final ones.
func (o *orderPlan) members(s *setSpec, have []string) []string {
	if s.Groups == nil {
		return slices.DeleteFunc(slices.Clone(have), func(g string) bool { return o.listed[fold(g)] })
	}
	o.refs(&s.object, bulk.ClassGroup, s.Groups)
	wanted, present := setOf(s.Groups, fold), setOf(have, fold)
	for _, g := range have {
		if !wanted[fold(g)] {
			step := objectStep("update", client.Groups, g, (*client.Object).LeaveGroupSet, "remove %s %q from group set %q", s.Name)
			step.done = win32.ErrInvalidState
			o.removals = append(o.removals, step)
		}
	}
	for _, g := range s.Groups {
		if !present[fold(g)] {
			o.joins = append(o.joins, linkStep(client.GroupSets, s.Name, client.Groups, g, (*client.Object).AddGroup, "add group %[3]q to %[1]s %[2]q"))
		}
	}
	return s.Groups
}
