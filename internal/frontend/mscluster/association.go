package mscluster

import (
	"slices"
	"strings"

	"clusd/clusdb/schema"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/cim/wql"
	"clusd/opnums/admin"
)

// follow returns the rows at the other end of an association.
type follow func(*call, row) ([]row, error)

// association describes an association class. Its first end is the reference whose name sorts
// first: GroupComponent or Antecedent. The schema has the classes of the ends.
type association struct {
	forward  follow // from the first end to the second
	backward follow // the reverse; if nil, all rows of the first end are tried
	table    *table
}

// ends is the data of an association's row.
type ends [2]row

// link returns the table of an association class.
func link(name string, forward, backward follow) *table {
	a := &association{forward: forward, backward: backward}
	a.table = &table{name: name, list: a.list, indexes: map[string]func(*call, string) ([]row, error){
		"GroupComponent": a.index(0), "PartComponent": a.index(1), "Antecedent": a.index(0), "Dependent": a.index(1),
	}}
	return a.table
}

// endTable returns the table of the first (0) or second (1) end of an association.
func (m *model) endTable(association *table, end int) *table {
	class := association.class
	return m.table(class.Properties[class.Keys()[end]].ClassName)
}

func (a *association) list(c *call) (rows []row, err error) {
	firsts, err := c.list(c.model.endTable(a.table, 0))
	if err != nil {
		return nil, err
	}
	for _, first := range firsts {
		more, failed := a.at(c, 0, first)
		if failed == nil {
			failed = c.mayAdd(len(rows))
		}
		if failed != nil {
			return nil, failed
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

func (a *association) index(end int) func(*call, string) ([]row, error) {
	return func(c *call, reference string) ([]row, error) {
		r, found, err := c.referenced(reference)
		if !found || r.table != c.model.endTable(a.table, end) {
			return nil, err
		}
		return a.at(c, end, r)
	}
}

// at returns the rows of the association that have r at the given end.
func (a *association) at(c *call, end int, r row) ([]row, error) {
	next := a.forward
	if end == 1 {
		if next = a.backward; next == nil {
			next = a.search
		}
	}
	others, err := next(c, r)
	if err != nil {
		return nil, err
	}
	here := r.path().String()
	rows := make([]row, len(others))
	for i, other := range c.model.endTable(a.table, 1-end).adopt(others) {
		pair, keys := new(ends), make([]string, 2)
		pair[end], pair[1-end] = r, other
		keys[end], keys[1-end] = here, other.path().String()
		rows[i] = row{keys: keys, data: pair}
	}
	return rows, nil
}

// search follows the association backward by following it forward from every row.
func (a *association) search(c *call, second row) (rows []row, err error) {
	firsts, err := c.list(c.model.endTable(a.table, 0))
	if err != nil {
		return nil, err
	}
	for _, first := range firsts {
		seconds, failed := a.forward(c, first)
		if failed != nil {
			return nil, failed
		}
		if slices.ContainsFunc(seconds, func(r row) bool { return slices.Equal(r.keys, second.keys) }) {
			rows = append(rows, first)
		}
	}
	return rows, nil
}

// every is a follow that leads to all instances of a class.
func every(class string) follow {
	return func(c *call, _ row) ([]row, error) { return c.list(c.model.table(class)) }
}

// ofCluster returns the association of the cluster with all instances of a class.
func ofCluster(name, class string) *table { return link(name, every(class), every(clusterClass)) }

// enumerated returns a follow that uses one of the EnumOf methods of a session.
func enumerated(class schema.Class, enum func(*admin.Session, admin.Object, uint32) (admin.Enumeration, error), kind uint32) follow {
	return func(c *call, r row) ([]row, error) {
		e, err := enum(c.Session, r.Object, kind)
		if err != nil {
			return nil, err
		}
		return c.named(class, itemNames(e)...)
	}
}

func itemNames(e admin.Enumeration) []string {
	names := make([]string, len(e.Items))
	for i, item := range e.Items {
		names[i] = item.Name
	}
	return names
}

// named returns the rows of the cluster objects with the given names. It skips empty names.
func (c *call) named(class schema.Class, names ...string) (rows []row, err error) {
	for _, name := range names {
		if name == "" {
			continue
		}
		o, failed := c.Find(class, name)
		if failed != nil {
			return nil, failed
		}
		rows = append(rows, objectRows(o)...)
	}
	return rows, nil
}

// byProperty returns a follow that leads to the cluster object whose name is in a property.
func byProperty(class schema.Class, property string) follow {
	return func(c *call, r row) ([]row, error) {
		rec := c.record(r)
		name, _ := rec.Get(property).(string)
		if rec.err != nil {
			return nil, rec.err
		}
		return c.named(class, name)
	}
}

// associated runs ASSOCIATORS OF or REFERENCES OF.
func (c *call) associated(q *wql.Association) ([]*cim.Instance, error) {
	for _, name := range []string{q.Filter.AssocClass, q.Filter.ResultClass} {
		if name != "" {
			if _, err := c.class(name); err != nil {
				return nil, err
			}
		}
	}
	start, err := c.resolve(q.Path)
	if err != nil {
		return nil, err
	}
	var rows []row
	seen := map[string]bool{}
	for _, t := range c.model.tables {
		for end, key := range t.class.Keys() {
			if !c.leadsFrom(t, end, start.table, q.Filter) {
				continue
			}
			links, failed := c.lookup(t, t.class.Properties[key].Name, start.path().String())
			if failed != nil {
				return nil, failed
			}
			for _, l := range links {
				if q.References {
					rows = append(rows, l)
				} else if other := l.keys[1-end]; !seen[other] {
					seen[other], rows = true, append(rows, l.data.(*ends)[1-end])
				}
			}
		}
	}
	return c.instances(rows)
}

// leadsFrom reports whether t is an association that has start at the given end and passes a
// filter.
func (c *call) leadsFrom(t *table, end int, start *table, f cim.AssociationFilter) bool {
	if !t.class.Qualifiers.Has("association") || c.model.endTable(t, end) != start {
		return false
	}
	hasRole := func(at int, role string) bool {
		return role == "" || strings.EqualFold(t.class.Properties[t.class.Keys()[at]].Name, role)
	}
	isA := func(of *table, class string) bool { return class == "" || of.class.IsA(class) }
	return isA(t, f.AssocClass) && hasRole(end, f.Role) && hasRole(1-end, f.ResultRole) &&
		isA(c.model.endTable(t, 1-end), f.ResultClass)
}
