package compat

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/opnums/client"
)

func (x *call) common() error  { return x.properties(false) }
func (x *call) private() error { return x.properties(true) }

// properties sets or lists the common or private properties of an object. Without a name it lists
// those of all objects.
func (x *call) properties(private bool) error {
	if x.value != "" { // as in /priv:A,B /usedefault
		x.rest = append(x.rest, x.value)
	}
	if err := x.nodeInterface(); err != nil {
		return err
	}
	if _, reset := x.given["usedefault"]; reset {
		return x.named(func(o *client.Object) error { return x.useDefault(o, private) })
	}
	if len(x.rest) > 0 {
		return x.named(func(o *client.Object) error { return x.set(o, private) })
	}
	return x.listProperties(private)
}

func (x *call) listProperties(private bool) (err error) {
	class := map[*client.Class]string{
		client.Clusters: "Cluster", client.Nodes: "Node", client.Groups: "Resource Group", client.Resources: "Resource", client.Types: "Resource Type",
		client.Networks: "Network", client.Interfaces: "Network Interface",
	}[x.noun.class]
	names, all := []string{x.object}, false
	switch {
	case x.noun.class == client.Clusters:
		names[0], _, err = x.c.ClusterName()
	case x.object == "":
		all = true
		names, err = x.c.Names(x.noun.class)
	}
	if err != nil {
		return err
	}
	var rows [][]string
	for _, name := range names {
		err := ops.OnObject(x.c, x.noun.class, []string{name}, func(o *client.Object, _ []string) error {
			list, err := o.Properties()
			for i := range list {
				if p := &list[i]; p.Private == private {
					rows = append(rows, []string{letter(p), name, p.Name, formatValue(p)})
				}
			}
			return err
		})
		if err != nil && (!all || !client.Gone(err)) { // skip objects deleted since they were listed
			return err
		}
	}
	heading := "Listing properties for "
	if private {
		heading = "Listing private properties for "
	}
	if all {
		heading += "all " + strings.ToLower(class) + "s:"
	} else {
		heading += "'" + printable.String(names[0]) + "':"
	}
	x.columns(heading, []string{"T ", class, "Name", "Value"}, []int{2, 20, 30, 23}, rows)
	return nil
}

// nodeInterface resolves /node and /network to the name of an interface.
func (x *call) nodeInterface() (err error) {
	node, network := x.given["node"], x.given["network"]
	if node == "" && network == "" {
		return nil
	}
	if node == "" || network == "" || x.object != "" {
		return exit.Usagef("This option requires the name of an interface, or /node and /network.")
	}
	x.object, err = x.c.NodeInterface(node, network)
	return err
}

// letter returns cluster.exe's letter for a property's type, followed by R if the property is
// read-only.
func letter(p *client.Property) string {
	s := map[string]string{
		"string": "S", "expand": "E", "expanded": "E", "list": "M", "dword": "D", "long": "L", "qword": "U", "qlong": "I", "word": "W", "time": "F",
		"security": "X",
	}[p.Kind()]
	if s == "" {
		s = "B"
	}
	if p.ReadOnly {
		s += "R"
	}
	return s
}

func formatValue(p *client.Property) string {
	if p.Kind() == "dword" && len(p.Data) >= 4 {
		n := binary.LittleEndian.Uint32(p.Data)
		return fmt.Sprintf("%d (0x%x)", n, n)
	}
	return p.Text()
}

// typeNames maps cluster.exe's type names to those of the client.
var typeNames = map[string]string{
	"binary": "binary", "dword": "dword", "security": "security", "ularge": "qword",
	"str": "string", "string": "string", "expandstr": "expand", "expandstring": "expand", "multistr": "list", "multistring": "list",
}

// set sets properties from NAME=VALUE[,VALUE...][:TYPE]. TYPE is ignored for properties that the
// class or resource type defines.
func (x *call) set(o *client.Object, private bool) error {
	have, known, err := ops.KnownProperties(o)
	if err != nil {
		return err
	}
	formats, err := o.Formats()
	if err != nil {
		return err
	}
	var list []client.Property
	for _, arg := range x.rest {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return exit.Usagef("%q is not PROPERTY=VALUE.", arg)
		}
		if i := strings.LastIndex(value, ":"); i >= 0 {
			if kind, ok := typeNames[strings.ToLower(value[i+1:])]; ok {
				value = value[:i]
				if !slices.ContainsFunc(formats, func(p client.Property) bool { return strings.EqualFold(p.Name, name) }) {
					name += ":" + kind
				}
			}
		}
		p, err := ops.FindProperty(name, append(have, known...))
		if err != nil {
			return err
		}
		p.Private = private
		if err := p.SetText(value); err != nil {
			return exit.With(exit.Usage, err)
		}
		list = append(list, *p)
	}
	return o.SetProperties(list)
}

// useDefault resets properties to their defaults by setting them without data.
func (x *call) useDefault(o *client.Object, private bool) error {
	if len(x.rest) == 0 {
		return exit.Usagef("/usedefault takes the names of properties.")
	}
	have, known, err := ops.KnownProperties(o)
	if err != nil {
		return err
	}
	var list []client.Property
	for name := range strings.SplitSeq(strings.Join(x.rest, ","), ",") {
		p, err := ops.FindProperty(name, append(have, known...))
		if err != nil {
			return err
		}
		p.Private = private
		list = append(list, *p)
	}
	return o.SetProperties(list)
}
