package manifest

import (
	"encoding/csv"
	"fmt"
	"strings"
	"sync"

	"clusd/clusdb/regf"
	"clusd/internal/api/bulk"
	"clusd/opnums/client"
	"clusd/opnums/property/table"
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

type definition struct {
	name        string
	syntax      proplist.Syntax
	readOnly    bool
	defaultText string
}

// definitions holds the properties of each scope, by the folded name of their registry value.
var definitions = sync.OnceValue(func() map[scope]map[string]definition {
	rows, err := csv.NewReader(strings.NewReader(table.CSV)).ReadAll()
	if err != nil {
		panic(fmt.Sprintf("the embedded table of properties: %v", err))
	}
	all := map[scope]map[string]definition{}
	for _, r := range rows[1:] {
		in := scope{r[0], fold(r[1])}
		if all[in] == nil {
			all[in] = map[string]definition{}
		}
		all[in][fold(table.ValueName(r[2]))] = definition{r[2], table.Formats[r[3]], r[4] == "y", r[7]}
	}
	return all
})

// asProperty converts a registry value by the rules of the server. defined holds the properties of
// its scope. If the value is not a writable property, the second result says why.
func asProperty(v regf.Value, defined map[string]definition, private bool) (p bulk.Property, objection string) {
	p = bulk.Property{Name: v.Name, Private: private, Syntax: (&client.Value{Type: v.Type}).Property().Syntax, Data: v.Data}
	d, ok := defined[fold(v.Name)]
	switch size := p.Syntax.Size(); {
	case !ok && (!private || v.Name == ""):
		return p, "it is not a property"
	case d.readOnly:
		return p, "it is read-only"
	case !client.Storable(v.Type), size > 0 && len(v.Data) != size:
		return p, "a property cannot have its type or size"
	case !ok:
		return p, ""
	case d.syntax != p.Syntax && (d.syntax != proplist.SyntaxFileTime || p.Syntax != proplist.SyntaxULarge):
		return p, "the property has another type"
	}
	p.Name, p.Syntax = d.name, d.syntax
	return p, ""
}

func textOf(p bulk.Property) string {
	return (&client.Property{Syntax: p.Syntax, Data: p.Data}).Text()
}
