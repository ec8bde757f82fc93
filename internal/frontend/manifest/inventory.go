package manifest

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/msrpc"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// readGroups describes the named groups, in the same order. A server without control.ListObjects needs about
// 20 calls for each object.
func readGroups(c *client.Client, names []string) ([]bulk.Group, error) {
	groups := make([]bulk.Group, 0, len(names))
	for len(groups) < len(names) {
		rest := names[len(groups):]
		request := bulk.ListRequest{Groups: rest[:min(len(rest), bulk.MaxObjects)]}
		var page bulk.Listing
		switch err := ops.Call(c, control.ListObjects, request, &page); {
		case client.Gone(err):
			return nil, cmp.Or(ops.CheckExist(c, client.Groups, request.Groups), err) // the first error names the group
		case errors.Is(err, ops.ErrNoBulk):
			for _, name := range rest {
				err = c.With(client.Groups, name, func(o *client.Object) error {
					g, failed := readGroup(c, o)
					groups = append(groups, g)
					return failed
				})
				if err != nil {
					return nil, err
				}
			}
		case err != nil:
			return nil, err
		case len(page.Groups) == 0:
			return nil, errors.New("the server listed none of the requested groups")
		}
		groups = append(groups, page.Groups...)
	}
	return groups, nil
}

// readSets describes all group sets, sorted by name.
func readSets(c *client.Client) ([]bulk.Set, error) {
	var all bulk.Listing
	err := ops.Call(c, control.ListObjects, bulk.ListRequest{Sets: true}, &all)
	if errors.Is(err, ops.ErrNoBulk) {
		err = c.Each(client.GroupSets, func(o *client.Object) error {
			var r reads
			s := bulk.Set{Name: o.Name, Stored: read(&r, stored(o)), Groups: read(&r, o.Groups), Providers: read(&r, o.Providers)}
			if r.err == nil {
				all.Sets = append(all.Sets, s)
			}
			return r.err
		})
	}
	if lacksGroupSets(err) {
		return nil, nil
	}
	slices.SortFunc(all.Sets, func(a, b bulk.Set) int { return strings.Compare(fold(a.Name), fold(b.Name)) })
	return all.Sets, err
}

// lacksGroupSets reports whether err comes from a server that is older than group sets.
func lacksGroupSets(err error) bool {
	return errors.Is(err, win32.ErrInvalidFunction) || errors.Is(err, msrpc.FaultOpRange)
}

// reads runs a series of calls and stops at the first error.
type reads struct{ err error }

func read[T any](r *reads, call func() (T, error)) (result T) {
	if r.err == nil {
		result, r.err = call()
	}
	return result
}

func stored(o *client.Object) func() ([]bulk.Property, error) {
	return func() ([]bulk.Property, error) {
		list, err := o.Stored()
		return ops.ToBulk(list), err
	}
}

func fromBulk(list []bulk.Property) (converted []client.Property) {
	for _, p := range list {
		converted = append(converted, client.Property{Name: p.Name, Private: p.Private, Syntax: p.Syntax, Data: p.Data})
	}
	return converted
}

// number returns a function that reads a read-only common property that is a number.
func number(o *client.Object, name string) func() (uint64, error) {
	return func() (uint64, error) {
		text, err := o.Told(name)
		n, _ := strconv.ParseUint(text, 10, 64) // 0 if the server lacks the property
		return n, err
	}
}

// readGroup describes a group with the standard calls.
func readGroup(c *client.Client, o *client.Object) (bulk.Group, error) {
	var r reads
	g := bulk.Group{
		Name: o.Name, ID: read(&r, o.ID), Core: read(&r, o.Core), Stored: read(&r, stored(o)), PreferredOwners: read(&r, o.PreferredOwners),
		Type: uint32(read(&r, number(o, "GroupType"))), Status: read(&r, number(o, "StatusInformation")),
	}
	state, members := read(&r, o.GroupState), read(&r, o.Members)
	if r.err != nil {
		return g, r.err
	}
	g.State, g.Owner = state.State, state.NodeName
	if g.Providers, g.ProviderSet = read(&r, o.Providers), read(&r, o.ProviderSet); r.err != nil && !lacksGroupSets(r.err) {
		return g, r.err
	}
	for _, name := range members {
		err := c.With(client.Resources, name, func(member *client.Object) error {
			resource, failed := readResource(member)
			g.Resources = append(g.Resources, resource)
			return failed
		})
		if err != nil {
			return g, err
		}
	}
	return g, nil
}

func readResource(o *client.Object) (bulk.Resource, error) {
	var r reads
	resource := bulk.Resource{
		Name: o.Name, ID: read(&r, o.ID), Stored: read(&r, stored(o)), PossibleOwners: read(&r, o.Owners),
		Dependencies: read(&r, o.DependencyIDs), Checkpoints: read(&r, o.Checkpoints),
		Type: read(&r, func() (string, error) { return o.Text(client.GetResourceType) }),
	}
	resource.Wanted = ops.ValueOf(fromBulk(resource.Stored), "PersistentState") == "1"
	if state := read(&r, o.ResourceState); r.err == nil {
		resource.State = state.State
	}
	return resource, r.err
}

// providersOf returns the dependencies of each resource of a group, by folded name.
func providersOf(g *bulk.Group) map[string][][]string {
	names := map[string]string{}
	for i := range g.Resources {
		names[fold(g.Resources[i].ID)] = g.Resources[i].Name
	}
	needs := map[string][][]string{}
	for i := range g.Resources {
		needs[fold(g.Resources[i].Name)], _ = client.ParseDependencies(g.Resources[i].Dependencies, names)
	}
	return needs
}
