package manifest

import (
	"fmt"
	"slices"
	"strings"

	"clusd/cmd/clusctl/internal/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Export returns a manifest of the named groups, or of all groups except the core groups. It starts
// again if an object is deleted or renamed meanwhile, because an incomplete manifest is harmful.
func Export(c *client.Client, names []string) (m *Manifest, err error) {
	m = &Manifest{}
	for range 10 {
		if m.Groups, err = exportOnce(c, names); !client.Gone(err) {
			break
		}
	}
	return m, err
}

func exportOnce(c *client.Client, names []string) ([]groupSpec, error) {
	all := len(names) == 0
	if all {
		list, err := c.GroupList()
		if err != nil {
			return nil, err
		}
		for i := range list {
			names = append(names, list[i].Name)
		}
	}
	wanted, err := ops.WantedOnline(c)
	if err != nil {
		return nil, err
	}
	var groups []groupSpec
	for _, name := range names {
		err := c.With(client.Groups, name, func(o *client.Object) error {
			if own, err := o.Core(); err != nil || own && all {
				return err
			}
			g, err := exportGroup(c, o, wanted)
			groups = append(groups, g)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return groups, nil
}

func exportGroup(c *client.Client, o *client.Object, wanted map[string]bool) (g groupSpec, err error) {
	g.Name = o.Name
	if g.Type, err = o.Told("GroupType"); err != nil {
		return g, err
	}
	if g.Type == groupOfNoType {
		g.Type = ""
	}
	if g.Properties, err = stored(o); err != nil {
		return g, err
	}
	if g.PreferredOwners, err = o.PreferredOwners(); err != nil {
		return g, err
	}
	members, err := o.Members()
	if err != nil {
		return g, err
	}
	for _, m := range members {
		if _, listed := wanted[m]; !listed {
			return g, fmt.Errorf("resource %q: %w", m, client.Status(win32.ErrResourceNotFound)) // renamed during the export
		}
	}
	g.State = "offline"
	if slices.ContainsFunc(members, func(m string) bool { return wanted[m] }) {
		g.State = "online"
	}
	nodes, err := c.Names(client.Nodes)
	if err != nil {
		return g, err
	}
	for _, name := range members {
		r := resourceSpec{Name: name}
		err := c.With(client.Resources, name, func(o *client.Object) (err error) {
			if r.Type, err = o.Text(client.GetResourceType); err != nil {
				return err
			}
			if r.Properties, err = stored(o); err != nil {
				return err
			}
			if r.PossibleOwners, err = o.Owners(); err != nil {
				return err
			}
			if len(r.PossibleOwners) == len(nodes) {
				r.PossibleOwners = nil // all nodes, the default
			}
			on, err := o.Dependencies()
			if err != nil {
				return err
			}
			if on != "" {
				r.DependsOn = &on
			}
			state, _, err := o.State()
			if g.State == "online" && !wanted[name] && state != "Online" {
				r.State = "offline"
			}
			return err
		})
		if err != nil {
			return g, err
		}
		g.Resources = append(g.Resources, r)
	}
	for r, _ := findOfflineProvider(g.Resources, members); r != nil; r, _ = findOfflineProvider(g.Resources, members) {
		r.State = "" // it starts as another resource's provider, whatever its persistent state
	}
	return g, nil
}

// findOfflineProvider returns an offline resource and an online resource that needs it. If all of
// several alternatives are offline, it returns the first. known lists the names of resources.
func findOfflineProvider(resources []resourceSpec, known []string) (needed, by *resourceSpec) {
	off := map[string]*resourceSpec{}
	for i := range resources {
		if r := &resources[i]; r.State == "offline" {
			off[strings.ToLower(r.Name)] = r
		}
	}
	for i := range resources {
		r := &resources[i]
		if r.State != "" || r.DependsOn == nil {
			continue
		}
		for _, set := range client.Sets(*r.DependsOn, known) {
			if !slices.ContainsFunc(set, func(name string) bool { return off[strings.ToLower(name)] == nil }) {
				return off[strings.ToLower(set[0])], r
			}
		}
	}
	return nil, nil
}

// stored returns the explicitly set properties in the form that a manifest uses.
func stored(o *client.Object) (map[string]string, error) {
	list, err := o.Stored()
	if err != nil {
		return nil, err
	}
	m := map[string]string{}
	for i := range list {
		p := &list[i]
		// The fields state and type cover the first two. A node ID differs between clusters.
		if !p.Private && (p.Name == "PersistentState" || p.Name == "Type" || p.Name == "DefaultOwner") {
			continue
		}
		key := p.Name
		if p.Private { // a new object may not define it
			key += ":" + p.Kind()
		}
		m[key] = p.Text()
	}
	return m, nil
}
