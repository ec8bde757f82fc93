package manifest

import (
	"errors"
	"fmt"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// planMoves prepares the moves of resources between groups. The cluster moves all resources that
// dependencies connect, so the dependencies that the manifest changes are removed before any move.
func (p *planner) planMoves(m *Manifest) {
	done := map[*bulk.Group]bool{}
	for _, g := range m.Groups {
		for _, r := range g.Resources {
			from := p.now.groups[fold(p.now.groupOf[fold(r.Name)])]
			if from == nil || done[from] || fold(from.Name) == fold(g.Name) {
				continue
			}
			done[from], p.at = true, from.Name
			for _, tree := range p.trees(from) {
				if p.leaver(tree, from) != nil {
					p.detach(tree)
				}
			}
			for _, tree := range p.trees(from) {
				if leaver := p.leaver(tree, from); leaver != nil {
					p.moveTree(tree, leaver, from)
				}
			}
		}
	}
}

// trees partitions the resources of a group into the sets that dependencies connect.
func (p *planner) trees(g *bulk.Group) (trees [][]*bulk.Resource) {
	neighbours := map[string][]string{}
	for i := range g.Resources {
		name := fold(g.Resources[i].Name)
		for _, provider := range slices.Concat(p.now.needs[name]...) {
			neighbours[name], neighbours[fold(provider)] = append(neighbours[name], fold(provider)), append(neighbours[fold(provider)], name)
		}
	}
	seen := map[string]bool{}
	for i := range g.Resources {
		var tree []*bulk.Resource
		for todo := []string{fold(g.Resources[i].Name)}; len(todo) > 0; todo = todo[1:] {
			if r := p.now.resources[todo[0]]; r != nil && !seen[todo[0]] {
				seen[todo[0]], tree, todo = true, append(tree, r), append(todo, neighbours[todo[0]]...)
			}
		}
		if tree != nil {
			trees = append(trees, tree)
		}
	}
	return trees
}

// leaver returns a resource of a tree that the manifest puts into another group, or nil.
func (p *planner) leaver(tree []*bulk.Resource, from *bulk.Group) *declared {
	for _, have := range tree {
		if r, ok := p.resources[fold(have.Name)]; ok && fold(r.group.Name) != fold(from.Name) {
			return &r
		}
	}
	return nil
}

// detach removes those dependencies of a tree that the manifest replaces.
func (p *planner) detach(tree []*bulk.Resource) {
	for _, have := range tree {
		if name := fold(have.Name); len(p.now.needs[name]) > 0 && !sameDependencies(p.now.needs[name], p.needs[name]) {
			p.add(phaseRelease, dependStep(p.resources[name].Name, nil))
			p.now.needs[name] = nil
		}
	}
}

// moveTree validates the move of a tree to the group of leaver. If that group is on another node, it
// stops the resources that the manifest allows to be stopped.
func (p *planner) moveTree(tree []*bulk.Resource, leaver *declared, from *bulk.Group) {
	to, source := leaver.group, p.groups[fold(from.Name)]
	for _, have := range tree {
		r, isDeclared := p.resources[fold(have.Name)]
		switch {
		case !isDeclared:
			p.along[fold(leaver.Name)] += fmt.Sprintf(", and %q with it", have.Name)
		case r.group != to:
			p.of(&leaver.object, `it cannot be in group %q while resource %q is in %q, because dependencies connect them: `+
				`put both into one group, or remove the dependency with dependsOn: []`, to.Name, r.Name, r.group.Name)
			return
		}
		p.arrivals[fold(to.Name)], p.leaves[have] = append(p.arrivals[fold(to.Name)], have), true
		target := p.now.groups[fold(to.Name)]
		switch {
		case target == nil || target.Owner == from.Owner:
		case !slices.Contains(have.PossibleOwners, target.Owner):
			p.of(&leaver.object, "group %q is on %s, which is not a possible owner of resource %q: move the group first", to.Name, target.Owner, have.Name)
		case !p.now.runs(have.Name):
		case to.State == offline || isDeclared && r.State == offline || source != nil && source.State == offline:
			p.add(phaseRelease, stateStep(client.Resources, have.Name, offline, (*client.Object).Offline))
			have.State, have.Wanted = resourceOffline, false
		default:
			p.of(&leaver.object, "resource %q runs on %s, but group %q is on %s: move one of the groups, or take the resource offline",
				have.Name, from.Owner, to.Name, target.Owner)
		}
	}
}

// resourceOffline is ClusterResourceOffline ([MS-CMRP] 3.1.4.2.13).
const resourceOffline = 3

// placeNewGroup moves a new group to the node of the resources that will join it, if they cannot
// change nodes.
func (p *planner) placeNewGroup(g *groupSpec) {
	node := ""
	for _, r := range p.arrivals[fold(g.Name)] {
		switch at := p.now.groups[fold(p.now.groupOf[fold(r.Name)])].Owner; {
		case !p.now.runs(r.Name) && len(r.PossibleOwners) == len(p.now.nodes):
		case node == "":
			node = at
		case node != at && (p.now.runs(r.Name) || !slices.Contains(r.PossibleOwners, node)):
			p.of(&g.object, "its resources are on %s and on %s: move their groups to one node first", node, at)
		}
	}
	if node == "" {
		return
	}
	s := linkStep(client.Groups, g.Name, client.Nodes, node, func(o, target *client.Object) error {
		if state, err := o.GroupState(); err != nil || state.NodeName == node {
			return err
		}
		return o.MoveGroup(target, 0)
	}, "move %s %q to %s, where its resources are")
	s.Action = "move"
	p.add(phaseConfigure, s)
}

func (p *planner) moveStep(resource, from, to string) Step {
	s := newStep("move", client.Resources, resource, func(c *client.Client) error {
		err := c.With(client.Resources, resource, func(o *client.Object) error { return c.With(client.Groups, to, o.ChangeGroup) })
		if errors.Is(err, win32.ErrAlreadyExists) {
			return nil // it already moved with a provider or a dependent
		}
		return err
	}, "move %s %q from group %q to %q%s", from, to, p.along[fold(resource)])
	s.early = win32.ErrResourceOnline // it is still stopping
	return s
}

// undeclaredMembers returns the resources that will be in a group although the manifest does not
// declare them.
func (p *planner) undeclaredMembers(g *groupSpec) (members []*bulk.Resource) {
	members = slices.Clone(p.arrivals[fold(g.Name)])
	if have := p.now.groups[fold(g.Name)]; have != nil {
		for i := range have.Resources {
			if r := &have.Resources[i]; !p.leaves[r] {
				members = append(members, r)
			}
		}
	}
	return slices.DeleteFunc(members, func(r *bulk.Resource) bool { return p.resources[fold(r.Name)].resourceSpec != nil })
}
