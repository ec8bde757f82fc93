package engine

import (
	"slices"

	"clusd/failover"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/api/restypes"
)

// applications returns the facts about all applications. Their standbys cost a check of each node.
func (m *mirror) applications(withStandbys bool) (list []health.Application) {
	c := m.inspector.Config()
	for _, a := range m.inspector.Applications() {
		facts := health.Application{ID: a.ID, Name: a.Name, Kind: application.Empty}
		for _, g := range a.Fronts {
			m.addFront(&facts, g)
		}
		if withStandbys && len(a.Fronts) == 1 {
			facts.Standbys = m.inspector.OtherOwners(a.Fronts[0])
		}
		groups := slices.Clone(a.Fronts)
		for _, clone := range a.Clones {
			facts.Clones = append(facts.Clones, c.Clones[clone].Name)
			instances := m.inspector.InstanceGroups(clone)
			groups = append(groups, slices.DeleteFunc(instances, func(g string) bool { return slices.Contains(a.Fronts, g) })...)
		}
		for _, g := range groups {
			m.addPart(&facts, g)
		}
		list = append(list, facts)
	}
	return list
}

func (m *mirror) addFront(a *health.Application, g string) {
	v, owner := m.inspector.Service(g), m.live.Groups[g].Owner
	if !v.Wanted() {
		return
	}
	front := health.Front{Group: groupName(m.inspector.Config(), g), Serves: v.Serves(), Refuses: v.Refusing != ""}
	if owner != failover.NodeNone && m.live.Nodes[owner] != nil && m.live.Nodes[owner].Up {
		front.Node = nodeName(m.inspector.Config(), owner)
	}
	a.Fronts = append(a.Fronts, front)
}

func (m *mirror) addPart(a *health.Application, g string) {
	c, kinds := m.inspector.Config(), application.Kinds()
	a.Groups = append(a.Groups, application.Group{ID: g, Name: groupName(c, g)})
	for _, id := range m.inspector.Members(g) {
		r := c.Resources[id]
		a.Resources = append(a.Resources, health.Part{ID: id, Type: r.Type})
		if kind := restypes.KindOf(r.Type); !r.Role && slices.Index(kinds, kind) < slices.Index(kinds, a.Kind) {
			a.Kind = kind
		}
	}
}
