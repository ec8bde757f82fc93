package compat

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// private reports whether the step concerns private properties.
func (s *step) private() bool { return s.option.word == privateWord }

// listProperties lists the common or private properties of an object. Without a name it lists those
// of all objects.
func (x *call) listProperties() (err error) {
	private := x.private()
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

// catalog describes the properties that a step may set.
type catalog struct {
	class    *client.Class
	defined  []client.Property // by the class or resource type, without values
	existing []client.Property // with values; empty for an object that is yet to be created
}

func catalogOf(o *client.Object) (*catalog, error) {
	existing, extra, err := ops.KnownProperties(o)
	if err != nil {
		return nil, err
	}
	defined, err := o.Formats()
	return &catalog{class: o.Class, defined: append(defined, extra...), existing: existing}, err
}

// lookup returns the common or private property of list that has the name, or nil.
func lookup(list []client.Property, name string, private bool) *client.Property {
	i := slices.IndexFunc(list, func(p client.Property) bool { return p.Private == private && names.Equal(p.Name, name) })
	if i < 0 {
		return nil
	}
	return &list[i]
}

// target returns the property that an assignment sets, without a value. The assignment's format
// decides the type only of a private property that the class or resource type does not define.
func (k *catalog) target(a *assignment, private bool) (*client.Property, error) {
	const descriptor = "Security Descriptor"
	name := a.name
	if a.permissions != nil && strings.EqualFold(name, "Security") && lookup(k.defined, descriptor, private) != nil {
		name = descriptor // Security is the older name; clusd stores it, but it has no effect
	}
	all := slices.Concat(k.existing, k.defined)
	known := lookup(all, name, private)
	switch {
	case private && a.format != "" && lookup(k.defined, name, private) == nil && (known == nil || !known.ReadOnly):
		return ops.FindProperty(name+":"+a.format, nil)
	case known == nil && private && lookup(all, name, false) != nil:
		return nil, exit.Usagef("%s is a common property: use /properties.", name)
	case known == nil && !private && lookup(all, name, true) != nil:
		return nil, exit.Usagef("%s is a private property: use /privproperties.", name)
	case known == nil && !private:
		return nil, exit.Usagef("There is no common property %q. /properties lists them.", name)
	case known == nil && !strings.Contains(name, ":"): // NAME:TYPE is clusctl's way to add one
		return nil, exit.Usagef("There is no private property %q. To add one, name its format, as in %q.", name, name+"=VALUE:string")
	}
	return ops.FindProperty(name, slices.DeleteFunc(all, func(p client.Property) bool { return p.Private != private }))
}

// resolve converts the assignments of a step to properties, and records them in the catalog for
// later assignments. A property without data resets to its default.
func (k *catalog) resolve(x *call, s *step) ([]client.Property, error) {
	var list []client.Property
	for i := range s.assignments {
		a := &s.assignments[i]
		p, err := k.target(a, s.private())
		if err != nil {
			return nil, err
		}
		old := lookup(k.existing, p.Name, p.Private)
		switch {
		case a.reset:
		case a.permissions != nil:
			p.Data, err = changePermissions(x.context, p, old, a.permissions, k.class == client.Clusters && !p.Private)
		default:
			if err = setValue(p, a.value); err != nil {
				err = exit.With(exit.Usage, err)
			}
		}
		if err != nil {
			return nil, err
		}
		if old != nil {
			*old = *p
		} else {
			k.existing = append(k.existing, *p)
		}
		list = append(slices.DeleteFunc(list, func(q client.Property) bool { return names.Equal(q.Name, p.Name) }), *p)
	}
	return list, nil
}

// setProperties carries out the step's assignments in one call.
func (x *call) setProperties() error {
	return x.named(func(o *client.Object) error {
		k, err := catalogOf(o)
		if err != nil {
			return err
		}
		list, err := k.resolve(x, x.step)
		if err != nil {
			return err
		}
		warnings := append(ops.ObjectWarnings(x.c, o, ops.Assigned(list)), ops.TimingWarnings(x.c, o, list)...)
		warnings = append(warnings, ops.UnitWarnings(o, list)...)
		if err = o.SetProperties(list); err == nil || errors.Is(err, client.Later) {
			for _, warning := range warnings {
				fmt.Fprintln(x.errs, "warning:", warning)
			}
		}
		return err
	})
}
