package admin

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/api/bulk"
	"clusd/internal/text/redact"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file decides which values of properties a caller gets:
//   - A secret reads as an empty string.
//   - Without full access, the passwords in private properties read as redact.Hidden.
//   - If the descriptor of the key Parameters denies reading, there are no private properties.
//   - If that of the object's key does, its Description reads as redact.Hidden. The other common
//     properties control failover, and the object's state reveals them anyway.

const valueDescription = "Description"

// masked returns the data of a private value with its passwords hidden, and whether it had any. A
// number is never a password.
func masked(name string, t registry.ValueType, data []byte) ([]byte, bool) {
	switch t { //nolint:exhaustive // see above
	case registry.TypeSZ, registry.TypeExpandSZ:
		text := registry.DecodeSZ(data)
		if shown := redact.Text(name, text); shown != text {
			return registry.EncodeSZ(shown), true
		}
	case registry.TypeMultiSZ:
		items := registry.DecodeMultiSZ(data)
		if shown := redact.List(name, items); !slices.Equal(shown, items) {
			return registry.EncodeMultiSZ(shown), true
		}
	case registry.TypeBinary, registry.TypeNone:
		if len(data) > 0 && redact.IsPassword(name) {
			return registry.EncodeSZ(redact.Hidden), true
		}
	}
	return data, false
}

// keyToken is KeyToken with the descriptor of the cluster that tx has.
func (s *Session) keyToken(tx *registry.Tx) (*sd.Token, error) {
	if !s.updating { // an update has checked its access just before
		if _, err := s.security.at(tx, s.readSecurity); err != nil {
			return nil, err
		}
	}
	return s.KeyToken()
}

// SeesPasswords reports whether the caller gets the values that look like passwords. That depends
// on the account, not on the access that it has requested for a handle.
func (s *Session) SeesPasswords(tx *registry.Tx) bool {
	token, err := s.keyToken(tx)
	return err == nil && token.Cluster&sd.ClusterAll == sd.ClusterAll
}

// keyAllows reports whether the descriptor of a key grants the caller a right. A key that is 0 or
// deleted has no descriptor. A damaged descriptor grants nothing.
func (s *Session) keyAllows(tx *registry.Tx, key registry.KeyID, right sd.Mask) (bool, error) {
	if key == 0 {
		return true, nil
	}
	raw, from, err := tx.Security(key)
	if errors.Is(err, registry.ErrKeyDeleted) || err == nil && from == 0 { // the default follows the cluster's descriptor
		return true, nil
	}
	if err != nil {
		return false, err
	}
	token, err := s.keyToken(tx)
	if err != nil {
		return false, err
	}
	d, denied := EffectiveDescriptor(raw, key, from)
	if denied == nil {
		_, denied = sd.AccessCheck(d, token, right, sd.KeyMapping())
	}
	return denied == nil, nil
}

// EffectiveDescriptor returns the descriptor that applies to a key. raw and from are the results of
// registry.Tx.Security.
func EffectiveDescriptor(raw []byte, key, from registry.KeyID) (*sd.Descriptor, error) {
	d, err := sd.Parse(raw)
	if err != nil {
		return nil, err
	}
	untouched := from <= registry.Root && d.IsDefaultKey()
	if from != key {
		d = sd.Inherit(d, sd.KeyMapping())
	}
	d.Untouched = untouched
	return d, nil
}

// ConcealProperties returns properties that are stored in key as the caller may see them, and names
// those that it has changed. It modifies list. It does not check access to the cluster.
func (s *Session) ConcealProperties(tx *registry.Tx, key registry.KeyID, scope property.Scope, list []proplist.Property) (
	[]proplist.Property, []bulk.Concealed, error,
) {
	if scope == property.Common {
		at := slices.IndexFunc(list, func(p proplist.Property) bool { return p.Name == valueDescription })
		if at < 0 || registry.DecodeSZ(list[at].Values[0].Data) == "" {
			return list, nil, nil
		}
		if open, err := s.keyAllows(tx, key, sd.KeyQueryValue); open || err != nil {
			return list, nil, err
		}
		list[at].Values = property.ListValues(proplist.SyntaxSZ, registry.EncodeSZ(redact.Hidden))
		return list, []bulk.Concealed{{Name: valueDescription, Reason: bulk.Hidden}}, nil
	}
	if open, err := s.keyAllows(tx, key, sd.KeyQueryValue); !open {
		return nil, []bulk.Concealed{{Private: true, Reason: bulk.Closed}}, err
	}
	if len(list) == 0 || s.SeesPasswords(tx) {
		return list, nil, nil
	}
	var concealed []bulk.Concealed
	for i, p := range list {
		t, _ := property.RegistryType(p.Values[0].Syntax)
		if data, changed := masked(p.Name, t, p.Values[0].Data); changed {
			list[i].Values = property.ListValues(p.Values[0].Syntax, data)
			concealed = append(concealed, bulk.Concealed{Name: p.Name, Private: true, Reason: bulk.Hidden})
		}
	}
	return list, concealed, nil
}

// conceal is ConcealProperties for an object; e is nil for the cluster. The list has the secrets of
// a resource as empty strings, unless it is that of the read-only properties.
func (s *Session) conceal(p *property.Object, e *entry, scope property.Scope, list []proplist.Property, readOnly bool) (
	[]proplist.Property, []bulk.Concealed, error,
) {
	if scope == property.Common {
		return s.ConcealProperties(p.Tx, p.Key, scope, list)
	}
	key, err := p.Parameters()
	if err != nil {
		return nil, nil, err
	}
	list, concealed, err := s.ConcealProperties(p.Tx, key, scope, list)
	if err != nil || p.Class != schema.ClassResource || readOnly || len(concealed) > 0 && concealed[0].Reason == bulk.Closed {
		return list, concealed, err
	}
	set, err := e.asOwner().List(p.Tx)
	for _, secret := range set {
		blank := proplist.One(secret.Name, proplist.SyntaxSZ, registry.EncodeSZ(""))
		if at := slices.IndexFunc(list, func(p proplist.Property) bool { return registry.SameName(p.Name, secret.Name) }); at >= 0 {
			list[at].Values = blank.Values
		} else {
			list = append(list, blank)
		}
		reason := bulk.Secret
		if secret.Lost {
			reason = bulk.Lost
		}
		concealed = slices.DeleteFunc(concealed, func(c bulk.Concealed) bool { return registry.SameName(c.Name, secret.Name) })
		concealed = append(concealed, bulk.Concealed{Name: secret.Name, Private: true, Reason: reason, Revision: secret.Revision})
	}
	return list, concealed, err
}

// visible returns an object for reading properties. It has no defaults from the resource's type if
// the caller may not read their key.
func (s *Session) visible(p *property.Object, err error) (*property.Object, error) {
	if err != nil || p.TypeParameters == 0 {
		return p, err
	}
	open, err := s.keyAllows(p.Tx, p.TypeParameters, sd.KeyQueryValue)
	if !open {
		p.TypeParameters = 0
	}
	return p, err
}

// storedOf returns the stored properties of an object that the caller may read, and names the rest.
func (s *Session) storedOf(p *property.Object, e *entry) (stored []bulk.Property, concealed []bulk.Concealed, err error) {
	for _, scope := range []property.Scope{property.Common, property.Private} {
		all, failed := p.Stored(scope)
		if failed != nil {
			return nil, nil, failed
		}
		all, omitted, failed := s.conceal(p, e, scope, all, false)
		if failed != nil {
			return nil, nil, failed
		}
		for _, one := range all {
			if !slices.ContainsFunc(omitted, func(c bulk.Concealed) bool { return registry.SameName(c.Name, one.Name) }) {
				stored = append(stored, bulk.Property{Name: one.Name, Private: scope == property.Private, Syntax: one.Values[0].Syntax, Data: one.Values[0].Data})
			}
		}
		concealed = append(concealed, omitted...)
	}
	return stored, concealed, nil
}

// Concealed returns the properties of an object that are set, and whose values the caller does not
// get. The object is not the cluster.
func (s *Session) Concealed(o Object) (list []bulk.Concealed, err error) {
	err = s.readEntry(o, func(tx *registry.Tx, e *entry) error {
		l := &lister{Session: s, tx: tx}
		_, list = l.stored(o.Class, e)
		return l.err
	})
	return list, err
}

// listConcealed implements control.ListConcealed.
func listConcealed(s *Session, ref bulk.Ref) (list []bulk.Concealed, err error) {
	if bulkClasses[ref.Class] == 0 {
		return nil, win32.ErrInvalidParameter
	}
	err = s.View(func(tx *registry.Tx) error {
		e, missing := s.lookup(tx, bulkClasses[ref.Class], ref.Name)
		if missing != nil {
			return missing
		}
		l := &lister{Session: s, tx: tx}
		_, list = l.stored(bulkClasses[ref.Class], e)
		return l.err
	})
	return list, err
}

// ConcealValue returns a value of a key as the caller may see it. It does not check access.
func (s *Session) ConcealValue(tx *registry.Tx, key registry.KeyID, v registry.Value) registry.Value {
	if key == registry.Root || v.Type == registry.TypeDWord || s.SeesPasswords(tx) {
		return v
	}
	if data, changed := masked(v.Name, v.Type, v.Data); changed {
		if path, err := tx.Path(key); err != nil || HoldsParameters(path) {
			v.Data = data
		}
	}
	return v
}

// ConcealData returns the data of a value in a key for which HoldsParameters is true, as a caller
// gets it that does not see passwords.
func ConcealData(name string, t registry.ValueType, data []byte) []byte {
	data, _ = masked(name, t, data)
	return data
}

// HoldsParameters reports whether the values of the key at path are private properties.
func HoldsParameters(path string) bool {
	return registry.SameName(path[strings.LastIndexByte(path, '\\')+1:], schema.KeyParameters)
}

// requireKeyAccess checks that the descriptor of the key Parameters lets the caller set private
// properties, or read them if it only validates.
func (x *controlOp) requireKeyAccess(p *property.Object, s property.Scope) error {
	if s != property.Private || p.Key == 0 {
		return nil
	}
	key, err := p.Parameters()
	if err != nil {
		return err
	}
	right := sd.KeyQueryValue // the type's objections quote the stored values
	if x.updating {
		right = sd.KeySetValue
	}
	if open, err := x.keyAllows(x.tx, key, right); open || err != nil {
		return err
	}
	return refusef(win32.ErrAccessDenied, "the access list of its registry key Parameters excludes this account: change that list first")
}

// hasPlaceholder reports whether a value has redact.Hidden where a password belongs. A string is
// checked like a list with one item.
func hasPlaceholder(name string, data []byte) bool {
	items := registry.DecodeMultiSZ(data)
	for i := range items {
		items[i] = strings.ReplaceAll(items[i], redact.Hidden, "\x01")
	}
	count := func(list []string) int { return strings.Count(strings.Join(list, ""), "\x01") }
	return count(items) > 0 && count(redact.List(name, items)) < count(items)
}

func errPlaceholder(name string) error {
	return refusef(win32.ErrInvalidParameter, "property %s has %s in place of a password: give the password itself", name, redact.Hidden)
}

// keepHidden drops the assignments that send a value back as a reader sees it. It refuses any other
// value with a placeholder, because storing it would lose the password.
func keepHidden(p *property.Object, s property.Scope, list []property.Assignment) (kept []property.Assignment, err error) {
	var now []proplist.Property
	for _, a := range list {
		if s == property.Common && a.Name == valueDescription && bytes.Equal(a.Data, registry.EncodeSZ(redact.Hidden)) {
			continue
		}
		if s == property.Common || !hasPlaceholder(a.Name, a.Data) {
			kept = append(kept, a)
			continue
		}
		if now == nil && p.Key != 0 {
			if now, err = p.All(s); err != nil {
				return nil, err
			}
		}
		if !slices.ContainsFunc(now, func(old proplist.Property) bool {
			return registry.SameName(old.Name, a.Name) && bytes.Equal(ConcealData(old.Name, a.Type, old.Values[0].Data), a.Data)
		}) {
			return nil, errPlaceholder(a.Name)
		}
	}
	return kept, nil
}

// selected is property.Selection.List for what the caller may see.
func (s *Session) selected(selection property.Selection, p *property.Object) ([]byte, error) {
	list, err := selection.Read(p)
	if list == nil || err != nil {
		return nil, err
	}
	list, _, err = s.conceal(p, nil, property.Common, list, false)
	return proplist.Append(nil, list), err
}
