package admin

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/api/proptable"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/secrets"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// This file shows each private property of a resource as a value of its key Parameters
// ([MS-CMRP] 3.1.3.3), also one that is not stored: a default, or a derived value. The callers check
// access to the key, and conceal passwords.

// parameter is a private property as a value of the registry.
type parameter struct {
	registry.Value
	secret bool // Data is an empty string
}

// parametersOwner returns the resource whose key Parameters is key, or nil. It does not use the
// catalog of resources, which a batch may just have outdated.
func parametersOwner(tx *registry.Tx, key registry.KeyID) (*entry, error) {
	path, err := tx.Path(key)
	if err != nil || !HoldsParameters(path) {
		return nil, err
	}
	parts := strings.Split(path, `\`)
	if len(parts) != 3 || !registry.SameName(parts[0], schema.KeyResources) {
		return nil, nil
	}
	r := &entry{id: parts[1]}
	if r.key, err = tx.OpenKey(registry.Root, parts[0]+`\`+r.id); err == nil {
		r.kind, err = tx.String(r.key, schema.ValType)
	}
	return r, err
}

// parameters returns the private properties that belong to a key, if it is that of a resource.
func (s *Session) parameters(tx *registry.Tx, key registry.KeyID) (list []parameter, err error) {
	r, err := parametersOwner(tx, key)
	if r == nil || err != nil {
		return nil, err
	}
	p, err := s.visible(s.propertiesOf(tx, schema.ClassResource, r))
	if err != nil {
		return nil, err
	}
	all, err := p.All(property.Private)
	if err == nil {
		all, err = s.withDerived(p, r, property.Private, all)
	}
	if err != nil {
		return nil, err
	}
	hidden := slices.Clone(restypes.Find(r.kind).Secrets)
	marked, err := secrets.Markers(tx, r.key)
	for _, secret := range marked {
		hidden = append(hidden, secret.Name)
	}
	for _, name := range hidden {
		list = append(list, parameter{registry.Value{Name: name, Type: registry.TypeSZ, Data: registry.EncodeSZ("")}, true})
	}
	for _, one := range all {
		kind, _ := property.RegistryType(one.Values[0].Syntax)
		if !contains(hidden, one.Name) && (kind != registry.TypeQWord || !s.opts.Version2) { // version 2 has no 64-bit values
			list = append(list, parameter{Value: registry.Value{Name: one.Name, Type: kind, Data: one.Values[0].Data}})
		}
	}
	return list, err
}

// parameterNamed returns one of the parameters, or registry.ErrNotFound.
func (s *Session) parameterNamed(tx *registry.Tx, key registry.KeyID, name string) (registry.Value, error) {
	list, err := s.parameters(tx, key)
	at := slices.IndexFunc(list, func(p parameter) bool { return registry.SameName(p.Name, name) })
	if err != nil || at < 0 {
		return registry.Value{}, cmp.Or(err, registry.ErrNotFound)
	}
	return list[at].Value, nil
}

// ShownValue returns a value of a key, whether it is stored or not.
func (s *Session) ShownValue(tx *registry.Tx, key registry.KeyID, name string) (registry.Value, error) {
	v, err := tx.Value(key, name)
	switch {
	case errors.Is(err, registry.ErrNotFound):
		return s.parameterNamed(tx, key, name)
	case err != nil:
		return v, err
	}
	return s.ValueInUse(tx, key, v)
}

// ValueInUse returns a stored value of a key, or the derived value that takes its place.
func (s *Session) ValueInUse(tx *registry.Tx, key registry.KeyID, stored registry.Value) (registry.Value, error) {
	if !proptable.MayBeDerived(stored.Name) && !registry.SameName(stored.Name, schema.ValDNSSuffix) {
		return stored, nil
	}
	used, err := s.parameterNamed(tx, key, stored.Name)
	if errors.Is(err, registry.ErrNotFound) {
		return stored, nil
	}
	if used.Type == stored.Type {
		stored.Data = used.Data
	}
	return stored, err
}

// UnstoredValues returns the values that a key lists in addition to those that it stores. They
// include no secrets, which a client that copies the key could not write back.
func (s *Session) UnstoredValues(tx *registry.Tx, key registry.KeyID) (values []registry.Value, err error) {
	list, err := s.parameters(tx, key)
	for _, p := range list {
		_, missing := tx.Value(key, p.Name)
		if missing != nil && !errors.Is(missing, registry.ErrNotFound) {
			return nil, missing
		}
		if missing != nil && !p.secret {
			values = append(values, p.Value)
		}
	}
	return values, err
}

// listUnstored implements control.ListUnstored.
func listUnstored(s *Session, path string) (names []string, err error) {
	err = s.View(func(tx *registry.Tx) error {
		key, failed := tx.OpenKey(registry.Root, path)
		if failed != nil {
			return failed
		}
		if open, unread := s.keyAllows(tx, key, sd.KeyQueryValue); !open {
			return cmp.Or(unread, error(win32.ErrAccessDenied))
		}
		values, failed := s.UnstoredValues(tx, key)
		names = make([]string, len(values))
		for i, v := range values {
			names[i] = v.Name
		}
		return failed
	})
	return names, err
}
