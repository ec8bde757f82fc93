package manifest

import (
	"maps"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// cluster is the part of a cluster that a plan depends on. All maps are keyed by folded name.
type cluster struct {
	nodes      []string
	nodeNames  map[string]string // also keyed by ID
	typeNames  map[string]bool
	typeCounts map[string]int    // resources of each type
	groupNames map[string]string // of all groups
	groupOf    map[string]string // of all resources
	roles      map[string]bool   // the resources that are primary roles
	anyGroup   string

	// The declared groups, the groups that hold declared resources, and the resources of both.
	groups    map[string]*bulk.Group
	resources map[string]*bulk.Resource
	needs     map[string][][]string // dependencies of resources

	sets map[string]*bulk.Set // all of them, if the manifest has a start order
}

// readCluster reads what the plan for m needs. With clusd that takes a few calls at any size.
func readCluster(c *client.Client, m *Manifest) (*cluster, error) {
	now := &cluster{
		nodeNames: map[string]string{}, typeNames: map[string]bool{}, typeCounts: map[string]int{}, groupNames: map[string]string{},
		groupOf: map[string]string{}, groups: map[string]*bulk.Group{}, resources: map[string]*bulk.Resource{},
		needs: map[string][][]string{}, sets: map[string]*bulk.Set{}, roles: map[string]bool{},
	}
	if err := now.readNames(c); err != nil {
		return nil, err
	}
	var names []string
	for _, g := range m.Groups {
		names = append(names, now.groupNames[fold(g.Name)])
		for _, r := range g.Resources {
			names = append(names, now.groupOf[fold(r.Name)])
		}
	}
	slices.Sort(names)
	groups, err := readGroups(c, slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "" }))
	if err != nil {
		return nil, err
	}
	for i := range groups {
		g := &groups[i]
		now.groups[fold(g.Name)] = g
		maps.Copy(now.needs, providersOf(g))
		for j := range g.Resources {
			name := fold(g.Resources[j].Name)
			now.resources[name], now.groupOf[name] = &g.Resources[j], g.Name
		}
	}
	if len(m.Sets)+len(m.Clones) == 0 && !slices.ContainsFunc(m.Groups, func(g *groupSpec) bool { return g.DependsOnSet != nil }) {
		return now, nil
	}
	sets, err := readSets(c)
	for i := range sets {
		now.sets[fold(sets[i].Name)] = &sets[i]
	}
	return now, err
}

func (now *cluster) readNames(c *client.Client) error {
	r := reads{err: c.Each(client.Nodes, func(o *client.Object) error {
		id, err := o.ID()
		now.nodes, now.nodeNames[id], now.nodeNames[fold(o.Name)] = append(now.nodes, o.Name), o.Name, o.Name
		return err
	})}
	for _, name := range read(&r, func() ([]string, error) { return c.Names(client.Types) }) {
		now.typeNames[fold(name)] = true
	}
	for _, g := range read(&r, c.GroupList) {
		now.groupNames[fold(g.Name)], now.anyGroup = g.Name, g.Name
	}
	for _, resource := range read(&r, func() ([]wire.ResourceEnumEntry, error) { return c.ResourceList("Type") }) {
		now.groupOf[fold(resource.Name)] = resource.OwnerName
		kind := fold(read(&r, func() (string, error) { return client.Listed(&resource) }))
		if now.typeCounts[kind]++; kind == fold(clones.RoleType) {
			now.roles[fold(resource.Name)] = true
		}
	}
	return r.err
}

// state returns the state of a resource, or "" if it does not exist.
func (now *cluster) state(resource string) string {
	if r := now.resources[fold(resource)]; r != nil {
		return client.Resources.StateName(r.State)
	}
	return ""
}

// runs reports whether a resource is online or coming online.
func (now *cluster) runs(resource string) bool {
	state := now.state(resource)
	return state == "Online" || state == "OnlinePending"
}

// wanted reports whether the persistent state of a resource is online.
func (now *cluster) wanted(resource string) bool {
	r := now.resources[fold(resource)]
	return r != nil && r.Wanted
}
