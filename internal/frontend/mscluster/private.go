package mscluster

import (
	"slices"
	"strings"

	"clusd/clusdb/schema"
	"clusd/internal/text/redact"
	"clusd/internal/winproto/cim"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// The property PrivateProperties holds an instance of a subclass of propertyClass. Each resource
// type has its own subclass. If an object has properties that its type does not define, its
// instance has a class of the same name with those properties added.
const (
	propertyClass     = "MSCluster_Property"
	privateProperties = "PrivateProperties"
)

// privateClass is a class of private properties.
type privateClass struct {
	*cim.Class
	fields []field        // for each property
	index  map[string]int // of the fields, by the name in ClusAPI
}

// field is a property as ClusAPI knows it.
type field struct {
	name     string
	syntax   proplist.Syntax
	readOnly bool
}

func (c *call) newPrivateClass(name string, fields []field) *privateClass {
	p := &privateClass{fields: fields, index: make(map[string]int, len(fields))}
	props := make([]cim.Property, len(fields))
	taken := map[string]bool{}
	for i, f := range fields {
		id := identifier(f.name)
		for n := i; taken[strings.ToLower(id)]; n++ {
			id = identifier(f.name) + "_" + cim.Text(n)
		}
		taken[strings.ToLower(id)], p.index[f.name] = true, i
		flags := "read write"
		if f.readOnly {
			flags = "read"
		}
		props[i] = cim.Property{Name: id, Type: typeOfSyntax(f.syntax), Qualifiers: qualifiers(flags)}
	}
	p.Class = cim.NewClass(name, c.model.class(propertyClass), nil, props, nil)
	return p
}

// privateKey selects a class of private properties.
type privateKey struct {
	class        schema.Class
	resourceType string
	extra        string // the names and syntaxes of the properties that the type does not define
}

var privateClassNames = map[schema.Class]string{ //nolint:exhaustive // others have no private properties
	0: "Cluster", schema.ClassNode: "Node", schema.ClassGroup: "Group", schema.ClassResourceType: "ResourceType",
	schema.ClassNetwork: "Network", schema.ClassNetInterface: "NetInterface",
}

// declaredClass returns the class with the properties that are defined for an object.
func (c *call) declaredClass(class schema.Class, resourceType string) *privateClass {
	p, _ := cached(c, privateKey{class: class, resourceType: resourceType}, func() (*privateClass, error) {
		if class != schema.ClassResource {
			return c.newPrivateClass(propertyClass+"_"+privateClassNames[class]+"_"+privateProperties, nil), nil
		}
		var fields []field
		if defined := c.PrivateSchema(resourceType); defined != nil {
			for i := range defined.Rows {
				d := &defined.Rows[i]
				fields = append(fields, field{d.Name, d.Syntax, d.ReadOnly})
			}
		}
		return c.newPrivateClass(identifier(propertyClass+"_Resource_"+resourceType), fields), nil
	})
	return p
}

// privateClasses returns the subclasses of propertyClass.
func (c *call) privateClasses() (list []*cim.Class, err error) {
	if c.model.class(propertyClass) == nil {
		return nil, nil
	}
	for class := range privateClassNames {
		list = append(list, c.declaredClass(class, "").Class)
	}
	types, err := c.List(schema.ClassResourceType)
	for _, t := range types {
		list = append(list, c.declaredClass(schema.ClassResource, t.Name).Class)
	}
	slices.SortStableFunc(list, func(a, b *cim.Class) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	return slices.CompactFunc(list, func(a, b *cim.Class) bool { return strings.EqualFold(a.Name, b.Name) }), err
}

// readPrivate returns the private properties of an object and their class. Secrets are null.
func (c *call) readPrivate(o admin.Named) (*cim.Instance, *privateClass, error) {
	list, err := c.AllProperties(o.Object, property.Private)
	if err != nil {
		return nil, nil, err
	}
	class := c.declaredClass(o.Class, o.Type)
	var extra []field
	var signature strings.Builder
	for _, p := range list {
		if _, declared := class.index[p.Name]; !declared {
			extra = append(extra, field{name: p.Name, syntax: p.Values[0].Syntax})
			signature.WriteString(p.Name + "\x00" + cim.Text(uint32(p.Values[0].Syntax)) + "\x00")
		}
	}
	if declared := class; extra != nil {
		class, _ = cached(c, privateKey{o.Class, o.Type, signature.String()}, func() (*privateClass, error) {
			return c.newPrivateClass(declared.Name, slices.Concat(declared.fields, extra)), nil
		})
	}
	inst := cim.NewInstance(class.Class)
	for _, p := range list {
		if i := class.index[p.Name]; !redact.IsPassword(p.Name) {
			inst.Values[i] = decode(p.Values[0], class.Properties[i].Type)
		}
	}
	return inst, class, nil
}

func privateColumn() column {
	return columns(privateProperties, func(c *call, r row) (values, error) {
		inst, _, err := c.readPrivate(r.Named)
		return values{inst}, err
	})
}
