package compat

import (
	"encoding/binary"
	"fmt"
	"slices"

	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// check looks up the objects, properties and accounts that the steps name, and converts their
// values. It changes nothing, so a mistake in a late option cannot leave an early one done.
func (x *call) check() (err error) {
	for _, s := range x.steps {
		if err = x.checkNames(s); err != nil {
			return err
		}
	}
	if err = x.selectInterface(); err != nil {
		return err
	}
	if !slices.ContainsFunc(x.steps[1:], func(s *step) bool { return len(s.assignments) > 0 }) {
		return nil // the first step converts all its values before it sets any
	}
	k, err := x.catalog()
	if err != nil {
		return err
	}
	for _, s := range x.steps {
		if _, err = k.resolve(x, s); err != nil {
			return err
		}
	}
	return nil
}

// checkNames checks that the objects exist that the step's value and modifiers name.
func (x *call) checkNames(s *step) error {
	check := func(v *valueSpec, value string) error {
		for _, name := range v.names(value) {
			if err := x.exists(v.class, name); err != nil {
				return err
			}
		}
		return nil
	}
	for _, m := range s.option.with {
		if err := check(&m.value, s.given[fullWord(m.word)]); err != nil {
			return err
		}
	}
	return check(&s.option.value, s.value)
}

// exists returns the server's error if it has no such object.
func (x *call) exists(class *client.Class, name string) error {
	return x.c.With(class, name, func(*client.Object) error { return nil })
}

// selectInterface names the interface that /node and /network select for a property option.
func (x *call) selectInterface() (err error) {
	if i := slices.IndexFunc(x.steps, func(s *step) bool { return s.option.is(takesList) && s.has("node") }); i >= 0 {
		x.object, err = x.c.NodeInterface(x.steps[i].given["node"], x.steps[i].given["network"])
	}
	return err
}

// catalog returns the properties of the command's object, which may be yet to be created.
func (x *call) catalog() (k *catalog, err error) {
	first := x.steps[0]
	if !first.option.is(creates) {
		err = x.named(func(o *client.Object) (err error) {
			k, err = catalogOf(o)
			return err
		})
		return k, err
	}
	k = &catalog{class: x.noun.class}
	if k.class == client.Resources {
		k.defined, err = x.resourceFormats(first.given["type"])
		return k, err
	}
	// All groups have the same definitions, and so have all resource types.
	names, err := x.c.Names(k.class)
	if err != nil || len(names) == 0 {
		return k, err
	}
	err = x.c.With(k.class, names[0], func(o *client.Object) error {
		model, modelErr := catalogOf(o)
		if modelErr == nil {
			k.defined = model.defined
		}
		return modelErr
	})
	return k, err
}

// resourceFormats returns the properties that the resources of a type have.
func (x *call) resourceFormats(typeName string) (all []client.Property, err error) {
	// CLUSCTL_RESOURCE_TYPE_GET_COMMON_RESOURCE_PROPERTY_FMTS and its private counterpart
	const common, private = 0x69, 0x91
	const listValue = 0x10000 // CLUSPROP_TYPE_LIST_VALUE
	err = x.c.With(client.Types, typeName, func(o *client.Object) error {
		for _, function := range []uint32{common, private} {
			b, listErr := o.Control(function, nil)
			if listErr != nil {
				return listErr
			}
			if len(b) == 0 {
				continue
			}
			list, listErr := proplist.Parse(b)
			if listErr != nil {
				return fmt.Errorf("property list of the server: %w", listErr)
			}
			for _, p := range list { // each value holds the property's format
				if data := p.Values[0].Data; len(data) >= 2 {
					syntax := listValue | proplist.Syntax(binary.LittleEndian.Uint16(data))
					all = append(all, client.Property{Name: p.Name, Private: function == private, Syntax: syntax})
				}
			}
		}
		return nil
	})
	return all, err
}
