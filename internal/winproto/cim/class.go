package cim

import (
	"slices"
	"strings"
)

// Flavor says how a qualifier is inherited. Its bits are those of [MS-WMIO] 2.2.62.
type Flavor uint8

// The flavors of a qualifier.
const (
	ToInstance     Flavor = 0x01
	ToSubclass     Flavor = 0x02
	NotOverridable Flavor = 0x10
	Propagated     Flavor = 0x20 // inherited from the superclass
	System         Flavor = 0x40
	Amended        Flavor = 0x80
)

// Qualifier is an annotation of a class, property, method or parameter.
type Qualifier struct {
	Name   string
	Type   Type
	Value  Value
	Flavor Flavor
}

// Flag returns a boolean qualifier that is true.
func Flag(name string, flavor Flavor) Qualifier {
	return Qualifier{Name: name, Type: Boolean, Value: true, Flavor: flavor}
}

// Qualifiers is a list of qualifiers. Those that only repeat a field of [Property] or [Parameter]
// (CIMTYPE, ID, In and Out) are not in it: an encoding that needs them adds them.
type Qualifiers []Qualifier

// Get returns the value of a qualifier, or nil.
func (q Qualifiers) Get(name string) Value {
	for i := range q {
		if strings.EqualFold(q[i].Name, name) {
			return q[i].Value
		}
	}
	return nil
}

// Has reports whether a boolean qualifier is present and true.
func (q Qualifiers) Has(name string) bool {
	set, _ := q.Get(name).(bool)
	return set
}

// inherit returns own, preceded by the qualifiers of q that pass to a subclass.
func (q Qualifiers) inherit(own Qualifiers) Qualifiers {
	var out Qualifiers
	for _, each := range q {
		if each.Flavor&ToSubclass != 0 && own.Get(each.Name) == nil {
			each.Flavor |= Propagated
			out = append(out, each)
		}
	}
	return append(out, own...)
}

// Property is a property of a class.
type Property struct {
	Name       string
	Type       Type
	ClassName  string // the class of a Reference or Object, or empty for any class
	Origin     string // the class that first declared the property; set by NewClass
	Default    Value
	Qualifiers Qualifiers
}

// IsKey reports whether the property is part of its instances' paths.
func (p *Property) IsKey() bool { return p.Qualifiers.Has("key") }

// Parameter is a parameter of a method. Its ID is its index in [Method.Parameters].
type Parameter struct {
	Name       string
	Type       Type
	ClassName  string // as in Property
	In, Out    bool
	Qualifiers Qualifiers
}

// Method is a method of a class.
type Method struct {
	Name       string
	Returns    Type
	Origin     string // the class that first declared the method; set by NewClass
	Parameters []Parameter
	Qualifiers Qualifiers
}

// Names that WMI gives to the arguments and results of a method.
const (
	ParametersClass = "__PARAMETERS"
	ReturnValue     = "ReturnValue"
)

// IsStatic reports whether the method is called on the class and not on an instance.
func (m *Method) IsStatic() bool { return m.Qualifiers.Has("static") }

// Input returns the class __PARAMETERS of the method's arguments, or nil if it has none. Its
// properties have the qualifiers In and ID.
func (m *Method) Input() *Class { return m.signature(false) }

// Output returns the class __PARAMETERS of the method's results, or nil if it has none. Its
// properties have the qualifiers Out and ID. The last one is ReturnValue, which has no ID, unless
// the method returns Void.
func (m *Method) Output() *Class { return m.signature(true) }

func (m *Method) signature(output bool) *Class {
	direction := Flag("In", 0)
	if output {
		direction = Flag("Out", 0)
	}
	var props []Property
	for i, p := range m.Parameters {
		if output && p.Out || !output && p.In {
			id := Qualifier{Name: "ID", Type: Sint32, Value: int32(i), Flavor: ToInstance | NotOverridable}
			qualifiers := append(Qualifiers{direction, id}, p.Qualifiers...)
			props = append(props, Property{Name: p.Name, Type: p.Type, ClassName: p.ClassName, Qualifiers: qualifiers})
		}
	}
	if output && m.Returns != Void {
		props = append(props, Property{Name: ReturnValue, Type: m.Returns, Qualifiers: Qualifiers{direction}})
	}
	if props == nil {
		return nil
	}
	return NewClass(ParametersClass, nil, Qualifiers{Flag("abstract", 0)}, props, nil)
}

// Class is a class with everything that it inherits. Create it with [NewClass], and do not change
// it afterwards.
type Class struct {
	Name       string
	Super      *Class // nil for a root class
	Qualifiers Qualifiers
	// Properties and Methods are in the order of declaration: those of Super come first, at the
	// indexes that they have in Super.
	Properties []Property
	Methods    []Method

	index map[string]int // property names, as declared and in lower case
	keys  []int
}

// NewClass returns a subclass of super, which may be nil. A property or method with the name of an
// inherited one overrides it, and keeps its position and origin.
func NewClass(name string, super *Class, qualifiers Qualifiers, props []Property, methods []Method) *Class {
	c := &Class{Name: name, Super: super, Qualifiers: qualifiers, index: map[string]int{}}
	if super != nil {
		c.Qualifiers = super.Qualifiers.inherit(qualifiers)
		for _, p := range super.Properties {
			p.Qualifiers = p.Qualifiers.inherit(nil)
			c.add(p)
		}
		for _, m := range super.Methods {
			m.Qualifiers = m.Qualifiers.inherit(nil)
			c.Methods = append(c.Methods, m)
		}
	}
	for _, p := range props {
		if old := c.Property(p.Name); old != nil {
			p.Name, p.Origin, p.Qualifiers = old.Name, old.Origin, old.Qualifiers.inherit(p.Qualifiers)
			*old = p
			continue
		}
		p.Origin = name
		c.add(p)
	}
	for _, m := range methods {
		if old := c.Method(m.Name); old != nil {
			m.Origin = old.Origin
			*old = m
			continue
		}
		m.Origin = name
		c.Methods = append(c.Methods, m)
	}
	for i := range c.Properties {
		if c.Properties[i].IsKey() {
			c.keys = append(c.keys, i)
		}
	}
	slices.SortFunc(c.keys, func(a, b int) int {
		return strings.Compare(strings.ToLower(c.Properties[a].Name), strings.ToLower(c.Properties[b].Name))
	})
	return c
}

func (c *Class) add(p Property) {
	c.index[p.Name] = len(c.Properties)
	c.index[strings.ToLower(p.Name)] = len(c.Properties)
	c.Properties = append(c.Properties, p)
}

// Index returns the index of a property in Properties, or -1.
func (c *Class) Index(name string) int {
	if i, ok := c.index[name]; ok {
		return i
	}
	if i, ok := c.index[strings.ToLower(name)]; ok {
		return i
	}
	return -1
}

// Property returns the property with the given name, or nil.
func (c *Class) Property(name string) *Property {
	if i := c.Index(name); i >= 0 {
		return &c.Properties[i]
	}
	return nil
}

// Method returns the method with the given name, or nil.
func (c *Class) Method(name string) *Method {
	for i := range c.Methods {
		if strings.EqualFold(c.Methods[i].Name, name) {
			return &c.Methods[i]
		}
	}
	return nil
}

// Keys returns the indexes of the key properties, sorted by name as in a path. Do not change them.
func (c *Class) Keys() []int { return c.keys }

// IsA reports whether c is the named class or derives from it.
func (c *Class) IsA(name string) bool {
	for ; c != nil; c = c.Super {
		if strings.EqualFold(c.Name, name) {
			return true
		}
	}
	return false
}

// Derivation returns the names of the superclasses, nearest first.
func (c *Class) Derivation() []string {
	names := []string{}
	for super := c.Super; super != nil; super = super.Super {
		names = append(names, super.Name)
	}
	return names
}

// Project returns a class with the name and derivation of c that has only the named properties, in
// the order of c, and no methods. It has keys only if all keys of c are among them.
func (c *Class) Project(names []string) *Class {
	out := &Class{Name: c.Name, Qualifiers: c.Qualifiers, index: map[string]int{}}
	if c.Super != nil {
		out.Super = c.Super.Project(names)
	}
	wanted := make([]bool, len(c.Properties))
	for _, name := range names {
		if i := c.Index(name); i >= 0 {
			wanted[i] = true
		}
	}
	for i, p := range c.Properties {
		if wanted[i] {
			out.add(p)
		}
	}
	for _, key := range c.keys {
		if !wanted[key] {
			out.keys = nil
			break
		}
		out.keys = append(out.keys, out.Index(c.Properties[key].Name))
	}
	return out
}
