package manifest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// planMoves keeps a moving resource from taking others along unintentionally: the cluster moves all
// resources that are connected by dependencies. Dependencies that the manifest changes are
// therefore removed before any move.
func (p *planner) planMoves(m *Manifest, resources []wire.ResourceEnumEntry) {
	type declared struct {
		*resourceSpec
		group string
	}
	file := map[string]declared{} // by lower-case name
	for i := range m.Groups {
		for j := range m.Groups[i].Resources {
			r := &m.Groups[i].Resources[j]
			file[strings.ToLower(r.Name)] = declared{r, m.Groups[i].Name}
		}
	}
	var moving, known []string
	left := map[string]bool{}
	for i := range resources {
		r := &resources[i]
		known = append(known, r.Name)
		if to := file[strings.ToLower(r.Name)].group; to != "" && !strings.EqualFold(to, r.OwnerName) {
			moving, left[r.OwnerName] = append(moving, r.Name), true
		}
	}
	needs := map[string][]string{}
	for i := range resources {
		if r := &resources[i]; left[r.OwnerName] {
			needs[r.Name] = slices.Concat(client.Sets(p.dependsOn(r.Name), known)...)
		}
	}
	for _, name := range moving {
		for _, other := range connected(needs, name) {
			r := file[strings.ToLower(other)].resourceSpec
			if r == nil || r.DependsOn == nil || len(needs[other]) == 0 || normalize(p.dependsOn(other)) == normalize(*r.DependsOn) {
				continue
			}
			s := p.depend(r.Name, "")
			s.phase = phaseDetach
			p.steps = append(p.steps, s)
			p.freed[strings.ToLower(other)] = true
			delete(needs, other)
		}
	}
	for _, name := range moving {
		to := file[strings.ToLower(name)].group
		for _, other := range connected(needs, name) {
			switch group := file[strings.ToLower(other)].group; {
			case group == "":
				p.along[strings.ToLower(name)] += fmt.Sprintf(", and %q with it", other)
			case !strings.EqualFold(group, to) && p.err == nil:
				p.err = exit.Usagef("resource %q cannot be in group %q and resource %q in %q, because dependencies connect them: "+
					"put both into one group, or take the dependency away with dependsOn: \"\"", name, to, other, group)
			}
		}
	}
}

// connected returns a resource and all resources that dependencies connect to it.
func connected(needs map[string][]string, name string) []string {
	found := map[string]bool{name: true}
	for grown := true; grown; {
		grown = false
		for r, on := range needs {
			for _, other := range on {
				if found[r] != found[other] {
					found[r], found[other], grown = true, true, true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

func (p *planner) dependencies(g *groupSpec, r *resourceSpec) {
	if r.DependsOn == nil {
		return
	}
	have, name := "", strings.ToLower(r.Name)
	if p.in[name] != "" && !p.freed[name] {
		have = p.dependsOn(r.Name)
	}
	if normalize(have) == normalize(*r.DependsOn) {
		return
	}
	s := p.depend(r.Name, *r.DependsOn)
	if g.State == "" || *r.DependsOn == "" || !p.runs(r.Name) {
		p.steps = append(p.steps, s)
		return
	}
	s.phase, s.early = phaseState, win32.ErrResourceOnline // the providers of a running resource must be online
	if r.State == "offline" {
		p.last = append(p.last, s)
		return
	}
	p.late = append(p.late, s)
}

func (p *planner) dependsOn(name string) (expression string) {
	p.inspect(client.Resources, name, func(o *client.Object) (err error) {
		expression, err = o.Dependencies()
		return err
	})
	return expression
}

func (p *planner) depend(name, expression string) Step {
	return Step{
		group: p.at, what: fmt.Sprintf("let resource %q depend on %s", name, cmp.Or(expression, "nothing")),
		do: on(client.Resources, name, func(o *client.Object) error { return o.SetDependencies(expression) }),
	}
}

// normalize removes the case, spaces and parentheses in which servers differ. It keeps the spaces
// and parentheses inside names.
func normalize(expression string) string {
	name := false
	return strings.Map(func(r rune) rune {
		name = r == '[' || name && r != ']'
		if !name && strings.ContainsRune(" ()", r) {
			return -1
		}
		return r
	}, strings.ToLower(expression))
}
