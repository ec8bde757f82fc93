package manifest

import (
	"fmt"
	"slices"

	"clusd/internal/api/attribute"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/topology"
	"clusd/opnums/client"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Export returns a manifest of the named groups. Without names it has all groups except the core
// groups, and all group sets, affinity rules and fault domains. It starts again if an object is
// deleted or changes its group meanwhile, because an incomplete manifest is harmful.
func Export(c *client.Client, names []string) (*Manifest, error) {
	return retryIfGone(func() (*Manifest, error) { return exportOnce(c, names) })
}

// retryIfGone repeats a series of reads a few times while an object disappears during it.
func retryIfGone[T any](readAll func() (T, error)) (result T, err error) {
	for range 10 {
		if result, err = readAll(); !client.Gone(err) {
			break
		}
	}
	return result, err
}

func exportOnce(c *client.Client, names []string) (*Manifest, error) {
	all := len(names) == 0
	var r reads
	var sets []bulk.Set
	var expected []wire.ResourceEnumEntry
	var attributes []attribute.Node
	placement := &topology.Config{}
	if all {
		attributes = read(&r, func() ([]attribute.Node, error) { return readAttributes(c) })
		placement = read(&r, func() (*topology.Config, error) { return readTopology(c) })
		expected = read(&r, func() ([]wire.ResourceEnumEntry, error) { return c.ResourceList() })
		for _, g := range read(&r, c.GroupList) {
			names = append(names, g.Name)
		}
		sets = read(&r, func() ([]bulk.Set, error) { return readSets(c) })
	}
	nodes := read(&r, func() ([]string, error) { return c.Names(client.Nodes) })
	groups := read(&r, func() ([]bulk.Group, error) { return readGroups(c, names) })
	cloned := read(&r, func() ([]clones.Clone, error) { return readClones(c) })
	if r.err != nil {
		return nil, r.err
	}
	seen, exported := map[string]int{}, map[string]bool{}
	var kept []bulk.Group
	for i := range groups {
		g := &groups[i]
		if exported[fold(g.Name)] { // it was named twice
			continue
		}
		exported[fold(g.Name)] = true
		for j := range g.Resources {
			seen[fold(g.Resources[j].ID)]++
		}
		if !all || !g.Core {
			kept = append(kept, *g)
		}
	}
	for i := range expected {
		if seen[fold(expected[i].ID)] != 1 {
			return nil, fmt.Errorf("resource %q changed during the export: %w", expected[i].Name, client.Status(win32.ErrResourceNotFound))
		}
	}
	m := manifestOf(kept, sets, len(nodes))
	m.declareClones(cloned, all)
	m.declareNodes(attributes, cloned)
	m.declareRules(placement.Rules)
	m.declareDomains(placement.Domains)
	return m, nil
}

// manifestOf declares groups and sets of a cluster with the given number of nodes.
func manifestOf(groups []bulk.Group, sets []bulk.Set, nodes int) *Manifest {
	m := &Manifest{Groups: []*groupSpec{}}
	for i := range groups {
		m.Groups = append(m.Groups, exportGroup(&groups[i], nodes))
	}
	for i := range sets {
		m.Sets = append(m.Sets, exportSet(&sets[i]))
	}
	return m
}

func exportSet(s *bulk.Set) *setSpec {
	return &setSpec{object: object{Name: s.Name, concealed: s.Concealed}, Properties: exportProperties(s.Stored), Groups: s.Groups, DependsOn: s.Providers}
}

func exportGroup(from *bulk.Group, nodes int) *groupSpec {
	g := &groupSpec{
		object: object{Name: from.Name, concealed: from.Concealed}, Properties: exportProperties(from.Stored), PreferredOwners: from.PreferredOwners,
		DependsOn: from.Providers, NeedsClones: from.NeedsClones, Follows: from.Follows, State: offline,
	}
	g.declareWait()
	g.declareConditions(from.Stored)
	if from.Type != ordinaryGroupType {
		g.Type = from.Type
	}
	if from.ProviderSet != "" {
		g.DependsOnSet = &from.ProviderSet
	}
	if slices.ContainsFunc(from.Resources, func(r bulk.Resource) bool { return r.Wanted }) {
		g.State = online
	}
	needs := providersOf(from)
	for i := range from.Resources {
		have := &from.Resources[i]
		r := &resourceSpec{object: object{Name: have.Name, concealed: have.Concealed}, Type: have.Type, Properties: exportProperties(have.Stored), Checkpoints: have.Checkpoints}
		if len(have.PossibleOwners) != nodes { // all nodes are the default
			r.PossibleOwners = have.PossibleOwners
		}
		if sets := needs[fold(r.Name)]; len(sets) > 0 {
			r.DependsOn = new(formatExpression(sets))
		}
		if g.State == online && !have.Wanted && client.Resources.StateName(have.State) != "Online" {
			r.State = offline
		}
		g.Resources = append(g.Resources, r)
	}
	for r, _ := findOfflineProvider(g, needs); r != nil; r, _ = findOfflineProvider(g, needs) {
		r.State = "" // it starts as another resource's provider, whatever its persistent state
	}
	return g
}

// isSetting reports whether a manifest declares a property as such. The fields state and type cover
// two of the exceptions. DefaultOwner is a node ID, which differs between clusters.
func isSetting(name string, private bool) bool {
	return private || name != "PersistentState" && name != "Type" && name != "DefaultOwner"
}

// exportProperties returns stored properties in the form that a manifest uses.
func exportProperties(stored []bulk.Property) map[string]value {
	m := map[string]value{}
	for _, p := range fromBulk(stored) {
		switch {
		case p.Private: // a new object may not define it
			m[p.Name+":"+p.Kind()] = value{text: p.Text()}
		case !isSetting(p.Name, false):
		case p.Name == "SeparateMonitor" && p.Text() == "0": // every new resource stores this default
		default:
			m[p.Name] = value{text: p.Text()}
		}
	}
	return m
}
