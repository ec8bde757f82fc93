package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// This file plans and reads the keys needsClones and follows.

// relationPlan adds the steps for relations to those for the start order.
type relationPlan struct {
	*orderPlan
	existing  []clones.Clone
	known     map[string]bool   // the existing and the declared clones
	instances map[string]string // by the name of an instance's group: its clone
}

// relations plans what groups and clones need on their own node.
func (o *orderPlan) relations(m *Manifest) {
	if !slices.ContainsFunc(m.Groups, func(g *groupSpec) bool { return g.NeedsClones != nil || g.Follows != nil }) &&
		!slices.ContainsFunc(m.Clones, func(c *cloneSpec) bool { return c.NeedsClones != nil }) {
		return
	}
	r := &relationPlan{orderPlan: o, known: map[string]bool{}, instances: map[string]string{}}
	r.existing = read(&o.failure, func() ([]clones.Clone, error) { return readClones(o.c) })
	for i := range r.existing {
		c := &r.existing[i]
		r.known[fold(c.Name)] = true
		for j := range c.Instances {
			r.instances[fold(c.Instances[j].Group)] = c.Name
		}
	}
	for _, c := range m.Clones {
		r.known[fold(c.Name)] = true
		for _, node := range o.now.nodes {
			if name := fold(clones.InstanceName(c.Name, node)); o.expected[bulk.Ref{Class: bulk.ClassGroup, Name: name}] {
				r.instances[name] = c.Name
			}
		}
	}
	for _, c := range m.Clones {
		r.needs(&c.object, cmp.Or(clones.Find(r.existing, c.Name), &clones.Clone{}).NeedsClones, c.NeedsClones)
	}
	for _, g := range m.Groups {
		if clone := r.instances[fold(g.Name)]; clone != "" && len(g.NeedsClones)+len(g.Follows) > 0 {
			o.of(&g.object, "it holds an instance of clone %q: set needsClones of that clone instead", clone)
		}
		have := cmp.Or(o.now.groups[fold(g.Name)], &bulk.Group{})
		r.needs(&g.object, have.NeedsClones, g.NeedsClones)
		r.follows(g, have.Follows)
	}
	r.requireOffer()
}

// needs plans the change of the clones that a group or a clone needs.
func (r *relationPlan) needs(of *object, have, want []string) {
	for _, name := range want {
		if !r.known[fold(name)] {
			r.of(of, "there is no clone %q", name)
		}
	}
	if r.change(of, "needsClones", have, want, func(names []string) bulk.Relations { return bulk.Relations{NeedsClones: &names} }) {
		r.check.Relations = append(r.check.Relations, bulk.Relations{Ref: of.ref(), NeedsClones: &want})
	}
}

// follows plans the change of a group's leaders.
func (r *relationPlan) follows(g *groupSpec, have []string) {
	groups := []string{}
	for _, name := range g.Follows {
		switch group := r.leaderGroup(name); {
		case group == "":
			r.of(&g.object, "there is no group or role %q", name)
		case r.instances[fold(group)] != "":
			r.of(&g.object, "%q belongs to one instance of clone %q: name that clone in needsClones instead", name, r.instances[fold(group)])
		default:
			groups = append(groups, group)
		}
	}
	if r.change(&g.object, "follows", have, g.Follows, func(names []string) bulk.Relations { return bulk.Relations{Follows: &names} }) {
		r.check.Relations = append(r.check.Relations, bulk.Relations{Ref: g.ref(), Follows: &groups})
	}
}

// leaderGroup returns the planned group of the role of a name, or else the group of that name, or "".
func (r *relationPlan) leaderGroup(name string) string {
	key := fold(name)
	switch role, declared := r.resources[key]; {
	case declared && fold(role.Type) == fold(clones.RoleType):
		return role.group.Name
	case r.now.roles[key]:
		return r.now.groupOf[key]
	case r.groups[key] != nil:
		return name
	}
	return r.now.groupNames[key]
}

// change adds the steps that replace one list, and reports whether it differs.
func (r *relationPlan) change(of *object, key string, have, want []string, request func([]string) bulk.Relations) bool {
	wanted := setOf(want, fold)
	if want == nil || maps.Equal(wanted, setOf(have, fold)) {
		return false
	}
	if len(want) > bulk.MaxRelations {
		r.of(of, "%s takes at most %d names", key, bulk.MaxRelations)
	}
	step := func(names []string) Step {
		change := request(names)
		change.Ref = of.ref()
		return Step{
			Action: "update", Kind: of.noun, Name: of.Name, Description: fmt.Sprintf("set %s of %s %q: %s", key, of.noun, of.Name, listOrNone(names)),
			do: func(c *client.Client) error { return ops.SetRelations(c, change) },
		}
	}
	kept := slices.DeleteFunc(append([]string{}, have...), func(name string) bool { return !wanted[fold(name)] })
	if len(kept) < len(have) {
		r.removals = append(r.removals, step(kept))
	}
	if len(kept) < len(wanted) {
		r.additions = append(r.additions, step(want))
	}
	return true
}

// requireOffer fails the plan if the server cannot keep the planned relations. An older one would
// ignore them in its check, and refuse them only when the groups exist.
func (r *relationPlan) requireOffer() {
	if len(r.check.Relations) == 0 || r.failure.err != nil {
		return
	}
	var listing bulk.Listing
	switch err := ops.Call(r.c, control.ListObjects, bulk.ListRequest{Relations: true}, &listing); {
	case err != nil && !errors.Is(err, ops.ErrNoBulk):
		r.failure.err = err
	case !listing.Relations:
		r.failure.err = ops.ErrNoRelations
	}
}

// leaders returns the names of the groups and roles that a saved group follows.
func (r *registryReader) leaders(k *objectKey) (names []string) {
	for _, id := range k.list("Follows") {
		in := r.groupKeys
		if r.resourceKeys.byID[fold(id)] != nil {
			in = r.resourceKeys
		}
		names = append(names, namesOf(k.resolve("Follows", []string{id}, in))...)
	}
	return names
}
