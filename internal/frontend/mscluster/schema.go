package mscluster

import (
	_ "embed"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/winproto/cim"
)

// A schema file has the columns kind, name, type and flags. A row of the kind "class" has its
// superclass as the type, and is followed by the properties and methods that it declares or
// overrides. A method is followed by its parameters. The type of a reference or an embedded object
// includes its class, as in "ref MSCluster_Node". The flags are qualifiers that are true.
var (
	//go:embed mscluster.csv
	clusterSchema string
	//go:embed cimv2.csv
	systemSchema string
	//go:embed wmi.csv
	commonSchema string
)

// flavors holds the qualifiers that a schema file may use.
var flavors = map[string]cim.Flavor{
	"abstract":    0,
	"association": cim.ToInstance | cim.ToSubclass | cim.NotOverridable,
	"dynamic":     cim.ToInstance,
	"singleton":   cim.ToInstance | cim.ToSubclass | cim.NotOverridable,
	"key":         cim.ToInstance | cim.ToSubclass | cim.NotOverridable,
	"read":        cim.ToSubclass,
	"write":       cim.ToSubclass,
	"static":      cim.ToSubclass,
}

// model is the definition of a namespace. It does not change after loadModel.
type model struct {
	name    string
	classes []*cim.Class          // each after its superclass
	byName  map[string]*cim.Class // by name in lower case
	tables  []*table
}

func (m *model) class(name string) *cim.Class { return m.byName[strings.ToLower(name)] }

// table returns the table of exactly the named class, or nil.
func (m *model) table(class string) *table {
	for _, t := range m.tables {
		if strings.EqualFold(t.name, class) {
			return t
		}
	}
	return nil
}

// loadModel reads a schema file and checks the tables against it. It adds the system classes.
// children are the names of the namespaces below this one.
func loadModel(name, text string, tables []*table, children ...string) (*model, error) {
	tables = append(tables, namespaceTable(children))
	reader := csv.NewReader(strings.NewReader(commonSchema + text))
	reader.Comment, reader.FieldsPerRecord = '#', 4
	rows, err := reader.ReadAll()
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", name, err)
	}
	m := &model{name: name, byName: map[string]*cim.Class{}, tables: tables}
	for len(rows) > 0 {
		n := 1
		for n < len(rows) && rows[n][0] != "class" {
			n++
		}
		if err = m.declare(rows[0], rows[1:n]); err != nil {
			return nil, fmt.Errorf("load %s: class %s: %w", name, rows[0][1], err)
		}
		rows = rows[n:]
	}
	for _, t := range tables {
		if err = t.bind(m.class(t.name)); err != nil {
			return nil, fmt.Errorf("load %s: table %s: %w", name, t.name, err)
		}
	}
	return m, nil
}

func namespaceTable(children []string) *table {
	return &table{name: "__NAMESPACE", list: func(*call) (rows []row, _ error) {
		for _, name := range children {
			rows = append(rows, row{keys: []string{name}})
		}
		return rows, nil
	}}
}

// declare adds the class of a row, with the members in the rows that follow it.
func (m *model) declare(head []string, members [][]string) error {
	super := m.class(head[2])
	if super == nil && head[2] != "" {
		return errors.New("the superclass must come first")
	}
	var props []cim.Property
	var methods []cim.Method
	for _, r := range members {
		typeName, class, _ := strings.Cut(r[2], " ")
		t, ok := cim.ParseType(typeName)
		switch flags := strings.Fields(r[3]); {
		case ok && r[0] == "property":
			props = append(props, cim.Property{Name: r[1], Type: t, ClassName: class, Qualifiers: qualifiers("read " + r[3])})
		case ok && r[0] == "method":
			methods = append(methods, cim.Method{Name: r[1], Returns: t, Qualifiers: qualifiers(r[3])})
		case ok && r[0] == "parameter" && methods != nil:
			last := &methods[len(methods)-1]
			last.Parameters = append(last.Parameters, cim.Parameter{
				Name: r[1], Type: t, ClassName: class, In: slices.Contains(flags, "in"), Out: slices.Contains(flags, "out"),
			})
		default:
			return fmt.Errorf("invalid row %q", r)
		}
	}
	c := cim.NewClass(head[1], super, qualifiers(head[3]), props, methods)
	m.classes, m.byName[strings.ToLower(c.Name)] = append(m.classes, c), c
	return nil
}

func qualifiers(flags string) (list cim.Qualifiers) {
	for flag := range strings.FieldsSeq(flags) {
		list = append(list, cim.Flag(flag, flavors[flag]))
	}
	return list
}
