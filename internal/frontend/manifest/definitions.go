package manifest

import (
	"sync"

	"clusd/clusdb/regf"
	"clusd/internal/api/bulk"
	"clusd/internal/api/proptable"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// scope names a list of properties in the table: the common ones of a class, or the private ones of
// a folded resource type.
type scope struct{ class, resourceType string }

var (
	clusterScope  = scope{class: "cluster"}
	groupScope    = scope{class: "group"}
	resourceScope = scope{class: "resource"}
	setScope      = scope{class: "groupset"}
)

func typeScope(resourceType string) scope { return scope{"resource", fold(resourceType)} }

// definitions holds the properties of each scope, by the folded name of their registry value.
var definitions = sync.OnceValue(func() map[scope]map[string]proptable.Row {
	all := map[scope]map[string]proptable.Row{}
	for _, r := range proptable.Rows() {
		in := scope{r.Class, fold(r.Type)}
		if all[in] == nil {
			all[in] = map[string]proptable.Row{}
		}
		all[in][fold(proptable.ValueName(r.Name))] = r
	}
	return all
})

// asProperty converts a registry value by the rules of the server. defined holds the properties of
// its scope. If the value is not a writable property, the second result says why.
func asProperty(v regf.Value, defined map[string]proptable.Row, private bool) (p bulk.Property, objection string) {
	p = bulk.Property{Name: v.Name, Private: private, Syntax: (&client.Value{Type: v.Type}).Property().Syntax, Data: v.Data}
	d, ok := defined[fold(v.Name)]
	switch size := p.Syntax.Size(); {
	case !ok && (!private || v.Name == ""):
		return p, "it is not a property"
	case d.Mode == proptable.ReadOnly:
		return p, "it is read-only"
	case !client.Storable(v.Type), size > 0 && len(v.Data) != size:
		return p, "a property cannot have its type or size"
	case !ok:
		return p, ""
	case d.Syntax != p.Syntax && (d.Syntax != proplist.SyntaxFileTime || p.Syntax != proplist.SyntaxULarge):
		return p, "the property has another type"
	}
	p.Name, p.Syntax = d.Name, d.Syntax
	return p, ""
}

func textOf(p bulk.Property) string {
	return (&client.Property{Syntax: p.Syntax, Data: p.Data}).Text()
}
