package cim

import "slices"

// Instance is an object of a class.
type Instance struct {
	Class  *Class
	Values []Value // one for each of Class.Properties
}

// NewInstance returns an instance whose properties have their default values.
func NewInstance(c *Class) *Instance {
	inst := &Instance{Class: c, Values: make([]Value, len(c.Properties))}
	for i := range c.Properties {
		inst.Values[i] = c.Properties[i].Default
	}
	return inst
}

// Get returns the value of a property. It returns nil if there is no such property or inst is nil.
func (inst *Instance) Get(name string) Value {
	if inst == nil {
		return nil
	}
	if i := inst.Class.Index(name); i >= 0 {
		return inst.Values[i]
	}
	return nil
}

// Set converts v to the type of a property (see [Convert]) and stores it.
func (inst *Instance) Set(name string, v Value) error {
	i := inst.Class.Index(name)
	if i < 0 {
		return Errorf(NoSuchProperty, "%s has no property %.100q", inst.Class.Name, name)
	}
	p := &inst.Class.Properties[i]
	converted, err := Convert(v, p.Type)
	if err != nil {
		return Errorf(TypeMismatch, "%s: %w", p.Name, err)
	}
	inst.Values[i] = converted
	return nil
}

// Clone returns a copy that shares arrays and embedded objects with inst.
func (inst *Instance) Clone() *Instance {
	return &Instance{Class: inst.Class, Values: slices.Clone(inst.Values)}
}

// Project returns the values of inst as an instance of c, which is a result of [Class.Project].
func (inst *Instance) Project(c *Class) *Instance {
	out := &Instance{Class: c, Values: make([]Value, len(c.Properties))}
	for i := range c.Properties {
		out.Values[i] = inst.Get(c.Properties[i].Name)
	}
	return out
}

// Path returns the relative path of the instance. If its class has no keys and is not a
// singleton, the result names only the class.
func (inst *Instance) Path() Path {
	p := Path{Class: inst.Class.Name, Singleton: inst.Class.Qualifiers.Has("singleton")}
	for _, i := range inst.Class.keys {
		p.Keys = append(p.Keys, Key{Name: inst.Class.Properties[i].Name, Value: inst.Values[i]})
	}
	return p
}
