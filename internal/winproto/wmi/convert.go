package wmi

import (
	"cmp"
	"slices"
	"strings"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

// converter turns the classes and instances of a namespace into objects for package wmio. The two
// packages use the same numbers for types and flavors, and the same Go types for plain values.
type converter struct {
	server, namespace string
	classes           map[*cim.Class]*wmio.Class
}

func newConverter(ns cim.Namespace) *converter {
	return &converter{server: ns.Server(), namespace: ns.Name(), classes: make(map[*cim.Class]*wmio.Class)}
}

func (v *converter) decorate(o *wmio.Object) *wmio.Object {
	o.Server, o.Namespace = v.server, v.namespace
	return o
}

func (v *converter) classObject(c *cim.Class) *wmio.Object {
	if c == nil {
		return nil
	}
	o := &wmio.Object{Class: v.classWithMethods(c)}
	if c.Super != nil {
		o.Parent = v.classWithMethods(c.Super)
	}
	return v.decorate(o)
}

// prototypeObject describes the columns of a query ([MS-WMI] 2.2.4.1).
func (v *converter) prototypeObject(r *cim.Result) *wmio.Object {
	o := v.classObject(r.Class)
	o.Prototype = r.Columns != nil
	o.KeysMissing = o.Prototype && len(r.Class.Keys()) == 0
	positions := make([][]int32, len(r.Class.Properties))
	for position, name := range r.Columns {
		if i := r.Class.Index(name); i >= 0 {
			positions[i] = append(positions[i], int32(position))
		}
	}
	for i := range o.Class.Properties {
		if r.Columns == nil {
			positions[i] = []int32{int32(i)}
		}
		p := &o.Class.Properties[i]
		p.Qualifiers = append(p.Qualifiers, wmio.Qualifier{Name: "Order", Type: wmio.Sint32 | wmio.Array, Value: positions[i]})
	}
	return o
}

func (v *converter) instanceObject(inst *cim.Instance) *wmio.Object {
	return v.decorate(v.embedded(inst))
}

// embedded converts an instance without decoration.
func (v *converter) embedded(inst *cim.Instance) *wmio.Object {
	if inst == nil {
		return nil
	}
	class := v.classes[inst.Class]
	if class == nil {
		class = v.class(inst.Class)
		v.classes[inst.Class] = class
	}
	values := make([]any, len(inst.Values))
	for i, value := range inst.Values {
		values[i] = v.value(value)
	}
	return &wmio.Object{Class: class, Instance: &wmio.Instance{Values: values}}
}

func (v *converter) value(value cim.Value) any {
	switch value := value.(type) {
	case *cim.Instance:
		if value == nil {
			return nil
		}
		return v.embedded(value)
	case []*cim.Instance:
		objects := make([]*wmio.Object, len(value))
		for i, inst := range value {
			objects[i] = v.embedded(inst)
		}
		return objects
	}
	return value
}

// class converts a class without its methods.
func (v *converter) class(c *cim.Class) *wmio.Class {
	out := &wmio.Class{Name: c.Name, Derivation: c.Derivation(), Qualifiers: qualifiers(c.Qualifiers)}
	out.Properties = make([]wmio.Property, len(c.Properties))
	for i := range c.Properties {
		p := &c.Properties[i]
		origin, inherited := originOf(out, p.Origin)
		cimType := wmio.Qualifier{Name: "CIMTYPE", Flavor: wmio.ToInstance | wmio.ToSubclass, Type: wmio.String, Value: typeName(p)}
		if inherited {
			cimType.Flavor |= wmio.Propagated
		}
		all := append([]wmio.Qualifier{cimType}, qualifiers(p.Qualifiers)...)
		if len(c.Keys()) == 0 {
			// The columns of a query may include some of the keys. Clients would build a wrong path.
			all = slices.DeleteFunc(all, func(q wmio.Qualifier) bool { return q.Name == "key" })
		}
		out.Properties[i] = wmio.Property{
			Name: p.Name, Type: wmio.Type(p.Type), Qualifiers: all, Origin: origin, Inherited: inherited,
			Default: v.value(p.Default), DefaultInherited: inherited && p.Default == nil,
		}
	}
	return out
}

func (v *converter) classWithMethods(c *cim.Class) *wmio.Class {
	out := v.class(c)
	for i := range c.Methods {
		m := &c.Methods[i]
		origin, inherited := originOf(out, m.Origin)
		out.Methods = append(out.Methods, wmio.Method{
			Name: m.Name, Qualifiers: qualifiers(m.Qualifiers), Origin: origin, Inherited: inherited,
			In: v.classObject(m.Input()), Out: v.classObject(m.Output()),
		})
	}
	return out
}

// originOf returns the depth of the class that declared a member of c, and whether that is a
// superclass of c.
func originOf(c *wmio.Class, declaredBy string) (uint32, bool) {
	i := slices.Index(c.Derivation, declaredBy)
	return uint32(len(c.Derivation) - 1 - i), i >= 0
}

// typeName returns the value of the qualifier CIMTYPE ([MS-WMI] 2.2.32).
func typeName(p *cim.Property) string {
	switch t := p.Type.Elem(); {
	case t == cim.Reference:
		return "ref:" + cmp.Or(p.ClassName, "object")
	case t == cim.Object && p.ClassName != "":
		return "object:" + p.ClassName
	default:
		return t.String()
	}
}

// qualifiers converts qualifiers. It spells the best-known ones as Windows does, because some
// clients compare them exactly.
func qualifiers(list cim.Qualifiers) []wmio.Qualifier {
	out := make([]wmio.Qualifier, len(list))
	for i, q := range list {
		out[i] = wmio.Qualifier{Name: q.Name, Flavor: wmio.Flavor(q.Flavor), Type: wmio.Type(q.Type), Value: q.Value}
		switch lower := strings.ToLower(q.Name); lower {
		case "key", "read", "write", "provider", "dynamic":
			out[i].Name = lower
		}
	}
	return out
}

// decodeInstance unmarshals an instance that a client has sent.
func decodeInstance(p *dcom.InterfacePointer) (*cim.Instance, error) {
	custom, err := p.Custom()
	if err != nil || custom.CLSID != clsidClassObject {
		return nil, invalidObject
	}
	o, err := wmio.Decode(custom.Data)
	if err != nil {
		return nil, invalidObject
	}
	return clientInstance(o)
}

// clientInstance converts a client's instance. Its class keeps only names and types: a namespace
// trusts nothing else of it.
func clientInstance(o *wmio.Object) (*cim.Instance, error) {
	if o == nil || o.Instance == nil {
		return nil, invalidObject
	}
	properties := make([]cim.Property, len(o.Class.Properties))
	values := make([]cim.Value, len(properties))
	for i, p := range o.Class.Properties {
		properties[i] = cim.Property{Name: p.Name, Type: cim.Type(p.Type)}
		var err error
		if values[i], err = clientValue(o.Instance.Values[i]); err != nil {
			return nil, err
		}
	}
	class := cim.NewClass(o.Class.Name, nil, nil, properties, nil)
	if len(class.Properties) != len(properties) { // two properties have the same name
		return nil, invalidObject
	}
	return &cim.Instance{Class: class, Values: values}, nil
}

func clientValue(value any) (cim.Value, error) {
	switch value := value.(type) {
	case *wmio.Object:
		return clientInstance(value)
	case []*wmio.Object:
		instances := make([]*cim.Instance, len(value))
		for i, o := range value {
			var err error
			if instances[i], err = clientInstance(o); err != nil {
				return nil, err
			}
		}
		return instances, nil
	}
	return value, nil
}
