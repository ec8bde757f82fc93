package manifest

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/names"
	"clusd/internal/api/proptable"
	"clusd/internal/api/units"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/redact"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// isSecret reports whether the value of a key is not printed.
func isSecret(key string) bool {
	name, _, _ := ops.CutType(key)
	return strings.HasSuffix(key, secretType) || redact.IsPassword(name)
}

// properties returns the step that sets the declared properties of an object, if any differ. It
// also queues the object for the server's validation. formats returns the properties that the
// object's class or type defines.
func (p *planner) properties(change *bulk.Object, class *client.Class, want map[string]value, formats func() []client.Property) []Step {
	stored, exists := p.stored(change.Ref)
	var known, effective []client.Property
	if len(want) > 0 {
		known = slices.Concat(stored, formats())
	}
	var list, derived []client.Property
	var shown []string
	var concealed []bulk.Concealed
	if r := p.now.resources[fold(change.Name)]; r != nil && change.Class == bulk.ClassResource {
		concealed = r.Concealed
	}
	seen, kind := map[string]bool{}, ""
	if class == client.Resources {
		kind = p.resources[fold(change.Name)].Type
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		property := p.typed(p.objects[change.Ref], key, want[key], known)
		if property == nil {
			continue
		}
		if seen[fold(property.Name)] {
			p.of(p.objects[change.Ref], "property %s is set twice", property.Name)
		}
		seen[fold(property.Name)] = true
		if p.hasSecret(change.Ref, concealed, property) {
			continue
		}
		have := find(stored, property)
		unset, given := have == nil, want[key]
		if p.isRefused(change.Ref, proptable.Lookup(class.Noun, kind, property.Name, property.Private), property, have) {
			property.Data, given = nil, value{reset: true}
		}
		if unset && exists && property.Data != nil { // it may equal the default
			if effective == nil {
				p.inspect(class, change.Name, func(o *client.Object) (err error) {
					effective, err = o.Properties()
					return err
				})
			}
			have = find(effective, property)
		}
		isDerived := unset && have != nil && p.isDerived(change.Ref, property)
		if isDerived && (property.Text() == "" || property.Text() == "0") { // declared as unset, which it is
			continue
		}
		if have == nil && property.Data == nil || have != nil && property.Data != nil && sameValue(have, property) {
			if isDerived {
				derived = append(derived, *property)
			}
			continue
		}
		list, shown = append(list, *property), append(shown, key+"="+display(key, given, property, concealed))
		p.warnOfBareTime(change.Ref, property, given)
		p.warn(change.Ref, units.Warnings(kind, property.Name, property.Text())...)
	}
	p.warn(change.Ref, proptable.Warnings(class.Noun, kind, ops.Assigned(list))...)
	if len(list) > 0 { // the changes could otherwise move a derived value away from the declared one
		list = append(list, derived...)
	}
	if change.Properties = ops.ToBulk(list); !exists || len(list) > 0 {
		p.check.Objects = append(p.check.Objects, *change)
	}
	if len(list) == 0 {
		return nil
	}
	s := objectStep("update", class, change.Name, func(o *client.Object) error { return o.SetProperties(list) },
		"set properties of %s %q: %s", strings.Join(shown, " "))
	s.initializes = p.created[change.Ref] != nil
	return []Step{s}
}

// warn adds warnings about settings of an object. They do not hold on Windows.
func (p *planner) warn(of bulk.Ref, warnings ...string) {
	for _, text := range warnings {
		if p.isClusd() {
			p.warnings = append(p.warnings, note{of: of, text: text}.String())
		}
	}
}

// warnOfBareTime warns of a time that lacks its unit, if that looks like a slip.
func (p *planner) warnOfBareTime(of bulk.Ref, property *client.Property, given value) {
	if p.restores || property.Syntax != proplist.SyntaxDWord {
		return
	}
	if text := proptable.BareTimeWarning(property.Name, given.text); text != "" {
		p.warnings = append(p.warnings, note{of: of, text: text}.String())
	}
}

// isRefused reports whether the server would refuse a value that older versions stored, and warns of
// it. The caller uses the default instead, which does the same, so that their exports still apply.
func (p *planner) isRefused(of bulk.Ref, row *proptable.Row, want, have *client.Property) bool {
	why := row.Refusal(want.Data)
	if why == "" || have != nil && sameValue(have, want) || !p.isClusd() {
		return false
	}
	p.warn(of, defaultInstead(row.Name, want.Text(), why))
	return true
}

func defaultInstead(name, refused, why string) string {
	return name + " gets its default instead of " + refused + ": " + why
}

// isDerived reports whether the server derives a property of an existing object while it is unset.
func (p *planner) isDerived(ref bulk.Ref, property *client.Property) bool {
	r := p.now.resources[fold(ref.Name)]
	return ref.Class == bulk.ClassResource && r != nil && property.Private &&
		slices.ContainsFunc(proptable.Derived(r.Type), func(name string) bool { return names.Equal(name, property.Name) })
}

// stored returns the stored properties of an object, and whether the object exists.
func (p *planner) stored(ref bulk.Ref) ([]client.Property, bool) {
	name := fold(ref.Name)
	switch g, r, s := p.now.groups[name], p.now.resources[name], p.now.sets[name]; {
	case p.expected[bulk.Ref{Class: ref.Class, Name: name}]:
	case ref.Class == bulk.ClassGroup && g != nil:
		return fromBulk(g.Stored), true
	case ref.Class == bulk.ClassResource && r != nil:
		return fromBulk(r.Stored), true
	case ref.Class == bulk.ClassSet && s != nil:
		return fromBulk(s.Stored), true
	}
	return nil, false
}

// typed parses a value according to the type of its property. It returns nil after a problem.
func (p *planner) typed(of *object, key string, v value, known []client.Property) *client.Property {
	property, err := ops.FindProperty(key, known)
	if err != nil {
		p.of(of, "%v", err)
		return nil
	}
	switch {
	case v.reset:
	case v.sealed != nil:
		property.Syntax, property.Data = proplist.SyntaxSealed, v.sealed
	case v.items != nil:
		err = property.SetList(v.items)
	default:
		err = property.SetText(v.text)
	}
	switch {
	case err == nil:
		return property
	case isSecret(key):
		p.of(of, "%s takes a value of type %s", property.Name, property.Kind())
	default:
		p.of(of, "%v", err)
	}
	return nil
}

// storedAs gives the other type with which a stored value can come back. The registry has fewer types
// than property lists have, and a definition may ask for an expandable string.
var storedAs = map[proplist.Syntax]proplist.Syntax{ //nolint:exhaustive // the others come back unchanged
	proplist.SyntaxSZ:       proplist.SyntaxExpandSZ,
	proplist.SyntaxLong:     proplist.SyntaxDWord,
	proplist.SyntaxLarge:    proplist.SyntaxULarge,
	proplist.SyntaxFileTime: proplist.SyntaxULarge,
	proplist.SyntaxWord:     proplist.SyntaxBinary,
	proplist.SyntaxSecurity: proplist.SyntaxBinary,
}

// sameValue reports whether a property that find has returned holds the wanted value.
func sameValue(have, want *client.Property) bool {
	return bytes.Equal(have.Data, want.Data) || have.Text() == want.Text()
}

// find returns the writable property in list that like would overwrite, if it has the same type.
func find(list []client.Property, like *client.Property) *client.Property {
	for i := range list {
		if have := &list[i]; !have.ReadOnly && have.Private == like.Private && names.Equal(have.Name, like.Name) &&
			(have.Syntax == like.Syntax || have.Syntax == storedAs[like.Syntax]) {
			return have
		}
	}
	return nil
}

// display returns a value for the description of a step.
func display(key string, v value, parsed *client.Property, concealed []bulk.Concealed) string {
	switch {
	case v.reset:
		return "(default)"
	case isSecret(key), isStoredSecret(concealed, parsed):
		return redact.Hidden
	case v.items != nil:
		shown := *parsed
		_ = shown.SetList(redact.List("", v.items)) // it has accepted the items
		return shown.Text()
	}
	return redact.Text("", v.text)
}

// formatsOfGroups returns the properties that every group has.
func (p *planner) formatsOfGroups() []client.Property {
	if p.groupFormats == nil && p.now.anyGroup != "" {
		p.inspect(client.Groups, p.now.anyGroup, func(o *client.Object) (err error) {
			p.groupFormats, err = ops.GroupFormats(o)
			return err
		})
	}
	return p.groupFormats
}

// formatsFor returns the properties that a type defines. If the declared ones name another, the
// server reads the type's description again, once in a plan.
func (p *planner) formatsFor(kind string, declared map[string]value) []client.Property {
	t := p.typeOf(kind)
	if !t.reread && ops.LacksProperty(t.formats, slices.Collect(maps.Keys(declared))...) {
		t.reread = true
		t.formats = append(t.formats, p.c.RereadFormats(kind)...)
	}
	return t.formats
}

// withSplitAddress returns the properties of a resource as the server stores an Address that has a
// prefix length. It leaves a contradiction for the server to refuse.
func withSplitAddress(r *resourceSpec) map[string]value {
	for key, v := range r.Properties {
		name, _, _ := ops.CutType(key)
		address, length, ok := proptable.SplitAddress(r.Type, name, v.text)
		if !ok {
			continue
		}
		text := textOf(bulk.Property{Syntax: length.Values[0].Syntax, Data: length.Values[0].Data})
		split := maps.Clone(r.Properties)
		for other, given := range r.Properties {
			if bare, _, _ := ops.CutType(other); fold(bare) != fold(length.Name) {
				continue
			}
			if given.text != text {
				return r.Properties
			}
			delete(split, other)
		}
		split[key] = value{text: address}
		split[length.Name] = value{text: text}
		return split
	}
	return r.Properties
}
