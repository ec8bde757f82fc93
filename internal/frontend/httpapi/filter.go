package httpapi

import (
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/frontend/httpapi/state"
)

// filter is a query parameter of a list. Its value names an object, which must exist, so that a typo
// does not look like an empty list.
type filter[T any] struct {
	parameter string
	class     schema.Class
	nameIn    func(*state.Snapshot, *T) string // returns the name to compare
}

var (
	groupFilters = []filter[state.Group]{
		{"owner", schema.ClassNode, func(_ *state.Snapshot, g *state.Group) string { return g.Owner }},
	}
	resourceFilters = []filter[state.Resource]{
		{"group", schema.ClassGroup, func(_ *state.Snapshot, r *state.Resource) string { return r.Group }},
		{"node", schema.ClassNode, nodeOfResource},
		{"type", schema.ClassResourceType, func(_ *state.Snapshot, r *state.Resource) string { return r.Type }},
	}
	interfaceFilters = []filter[state.Interface]{
		{"node", schema.ClassNode, func(_ *state.Snapshot, i *state.Interface) string { return i.Node }},
		{"network", schema.ClassNetwork, func(_ *state.Snapshot, i *state.Interface) string { return i.Network }},
	}
)

func nodeOfResource(now *state.Snapshot, r *state.Resource) string {
	if g := now.Groups.Get(r.GroupID); g != nil {
		return g.Owner
	}
	return ""
}

// listRoute returns the route that lists the objects which pass all filters of the query.
func listRoute[T any](pattern, name string, table func(*state.Snapshot) *state.Table[T], filters []filter[T]) route {
	r := reads(pattern, name, func(c *call) (any, error) {
		wanted := map[string]string{}
		for _, f := range filters {
			value := c.r.URL.Query().Get(f.parameter)
			if value == "" {
				continue
			}
			o, err := c.find(f.class, value)
			if err != nil {
				return nil, err
			}
			wanted[f.parameter] = o.Name
		}
		now, err := c.s.state.Current(c.Session)
		if err != nil {
			return nil, err
		}
		return table(now).JSON(func(o *T) bool {
			return !slices.ContainsFunc(filters, func(f filter[T]) bool {
				value, given := wanted[f.parameter]
				return given && !registry.SameName(f.nameIn(now, o), value)
			})
		}), nil
	})
	for _, f := range filters {
		r = r.withQuery(f.parameter)
	}
	return r
}
