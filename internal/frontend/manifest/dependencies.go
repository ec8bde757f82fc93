package manifest

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/names"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// maxDependencyDepth limits a chain of dependencies ([MS-CMRP] 3.1.1.1.2).
const maxDependencyDepth = 100

// formatExpression formats dependencies as "[a] and ([b] or [c])".
func formatExpression(sets [][]string) string {
	terms := make([]string, len(sets))
	for i, set := range sets {
		if terms[i] = "[" + strings.Join(set, "] or [") + "]"; len(set) > 1 {
			terms[i] = "(" + terms[i] + ")"
		}
	}
	return strings.Join(terms, " and ")
}

func sameDependencies(a, b [][]string) bool {
	return slices.EqualFunc(a, b, func(x, y []string) bool { return slices.EqualFunc(x, y, names.Equal) })
}

// parseDependencies sets p.needs: the declared dependencies, and the current ones of all other
// resources.
func (p *planner) parseDependencies(m *Manifest) {
	maps.Copy(p.needs, p.now.needs)
	names := map[string]string{}
	for key, r := range p.now.resources {
		names[key], names[fold(r.ID)] = r.Name, r.Name
	}
	for key, r := range p.resources {
		names[key] = r.Name
	}
	for _, g := range m.Groups {
		for _, r := range g.Resources {
			if r.DependsOn == nil {
				continue
			}
			sets, valid := client.ParseDependencies(*r.DependsOn, names)
			if !valid {
				sets = nil
				p.of(&r.object, `dependsOn is not valid: write a list such as [a, b], or an expression such as "[a] and ([b] or [c])"`)
			}
			p.needs[fold(r.Name)] = sets
		}
	}
}

// dependencies validates the dependencies in a group and plans their changes. Providers come first,
// so that the dependencies have no cycle between two steps either.
func (p *planner) dependencies(g *groupSpec) {
	members := map[string]bool{}
	for _, r := range p.undeclaredMembers(g) {
		members[fold(r.Name)] = true
	}
	var names []string
	for _, r := range g.Resources {
		members[fold(r.Name)], names = true, append(names, r.Name)
	}
	for _, r := range g.Resources {
		if r.DependsOn != nil {
			p.checkProviders(g, r, members)
		}
	}
	order := sortProvidersFirst(names, func(name string) []string {
		return slices.DeleteFunc(slices.Concat(p.needs[fold(name)]...), func(provider string) bool { return !members[fold(provider)] })
	})
	switch {
	case order.cycle != nil:
		p.of(&g.object, "the dependencies form a cycle: %s", strings.Join(order.cycle, " -> "))
	case order.depth > maxDependencyDepth:
		p.of(&g.object, "a chain of dependencies is longer than the limit of %d", maxDependencyDepth)
	}
	for _, name := range order.names {
		if r, ok := p.resources[fold(name)]; ok && !sameDependencies(p.now.needs[fold(name)], p.needs[fold(name)]) {
			p.changeDependencies(g, r.resourceSpec)
		}
	}
}

// checkProviders reports the providers of a resource that are repeated or not in its group.
func (p *planner) checkProviders(g *groupSpec, r *resourceSpec, members map[string]bool) {
	seen := map[string]bool{}
	for _, name := range slices.Concat(p.needs[fold(r.Name)]...) {
		switch {
		case seen[fold(name)]:
			p.of(&r.object, "dependsOn names %q twice", name)
		case !members[fold(name)]:
			p.of(&r.object, "it depends on %q, but group %q has no such resource", name, g.Name)
		}
		seen[fold(name)] = true
	}
}

func (p *planner) changeDependencies(g *groupSpec, r *resourceSpec) {
	sets := p.needs[fold(r.Name)]
	s := dependStep(r.Name, sets)
	s.early = win32.ErrResourceOnline // the providers of a running resource must be online
	arrives := func(provider string) bool {
		from := p.now.groupOf[fold(provider)]
		return from != "" && fold(from) != fold(g.Name)
	}
	if created := p.created[r.ref()]; created != nil && !slices.ContainsFunc(slices.Concat(sets...), arrives) {
		s.initializes, created.Dependencies = true, sets
	}
	switch {
	case len(sets) == 0 || !p.now.runs(r.Name):
		p.add(phaseConfigure, s)
	case g.State == "":
		for _, set := range sets {
			switch {
			case slices.ContainsFunc(set, p.now.runs):
			case r.file == "": // a restore, which changes no state
				p.of(&r.object, "it is online, but its provider %q is not: take it offline first", set[0])
			default:
				p.of(&r.object, "it is online, but its provider %q is not: add state: online to group %q", set[0], g.Name)
			}
		}
		p.add(phaseConfigure, s)
	case r.State == offline:
		p.last = append(p.last, s)
	default:
		p.late = append(p.late, s)
	}
}

func dependStep(name string, sets [][]string) Step {
	return objectStep("update", client.Resources, name, func(o *client.Object) error { return o.DependOn(sets) },
		"set the dependencies of %s %q: %s", cmp.Or(formatExpression(sets), "none"))
}

// sorted is the result of sortProvidersFirst.
type sorted struct {
	names []string // each after its providers
	cycle []string // one cycle, whose first and last name are equal; nil if there is none
	depth int      // the length of the longest chain
}

// sortProvidersFirst sorts names and their direct and indirect providers.
func sortProvidersFirst(names []string, providers func(name string) []string) (s sorted) {
	const visiting = -1
	depths := map[string]int{}
	var chain []string
	var visit func(name string) int
	visit = func(name string) int {
		depth, seen := depths[fold(name)]
		if depth == visiting && s.cycle == nil {
			start := slices.IndexFunc(chain, func(other string) bool { return fold(other) == fold(name) })
			s.cycle = append(slices.Clone(chain[start:]), name)
		}
		if seen {
			return depth
		}
		depths[fold(name)], chain = visiting, append(chain, name)
		for _, provider := range providers(name) {
			depth = max(depth, visit(provider)+1)
		}
		depths[fold(name)], chain, s.names = depth, chain[:len(chain)-1], append(s.names, name)
		return depth
	}
	for _, name := range names {
		s.depth = max(s.depth, visit(name))
	}
	return s
}

// findOfflineProvider returns a resource of g that is declared offline, and an online one that needs
// it. If all of several alternatives are offline, it returns the first.
func findOfflineProvider(g *groupSpec, needs map[string][][]string) (needed, by *resourceSpec) {
	off := map[string]*resourceSpec{}
	for _, r := range g.Resources {
		if r.State == offline {
			off[fold(r.Name)] = r
		}
	}
	for _, r := range g.Resources {
		for _, set := range needs[fold(r.Name)] {
			if r.State == "" && !slices.ContainsFunc(set, func(name string) bool { return off[fold(name)] == nil }) {
				return off[fold(set[0])], r
			}
		}
	}
	return nil, nil
}
