// Package property defines the properties of cluster objects ([MS-CMRP] 3.1.1.9), and reads,
// validates and writes their values. The definitions are the rows of package proptable. Rules that
// involve more than one object are in package admin.
package property

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"clusd/internal/api/proptable"
	"clusd/internal/api/reason"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// ChangesAtNextStart reports whether list changes a property that an online resource picks up only
// at its next start.
func (p *Object) ChangesAtNextStart(s Scope, list []Assignment) (bool, error) {
	from, stored := p.Common, []values{p.valuesOf(p.Key)}
	if s == Private {
		params, err := p.Parameters()
		if err != nil {
			return false, err
		}
		from, stored = p.Private, []values{p.valuesOf(params), p.valuesOf(p.TypeParameters)}
	}
	for _, a := range list {
		row, ok := from.Find(a.Name)
		switch {
		case !ok:
			syntax, _ := SyntaxOf(registry.Value{Type: a.Type})
			row = &Definition{Name: a.Name, folded: registry.FoldName(a.Name), Syntax: syntax}
		case row.same || s == Common && !row.late:
			continue
		}
		now, err := p.value(row, stored...)
		if err == nil && a.Data == nil {
			a.Data, err = p.value(row, stored[1:]...)
		}
		if err != nil || !bytes.Equal(now, a.Data) {
			return true, err
		}
	}
	return false, nil
}

// Scope selects the common or the private properties. Unknown properties, which are in no schema,
// count as private.
type Scope uint8

// The scopes.
const (
	Common Scope = iota
	Private
)

// Object gives access to the properties of one cluster object in a transaction. Common properties
// are values of its key. Private and unknown properties are values of its Parameters subkey.
type Object struct {
	Tx             *registry.Tx
	Class          schema.Class // 0 for the cluster
	Key            registry.KeyID
	Common         *Schema
	Private        *Schema                                 // nil if all private properties are unknown
	Guards         *Schema                                 // optional; validates unknown properties that have a meaning elsewhere
	TypeParameters registry.KeyID                          // the type's Parameters key, which supplies defaults; 0 if none
	Computed       func(name string) ([]byte, bool, error) // optional; returns derived values
	Cache          *Cache                                  // optional
	own            values                                  // the values of Key, read on first use
	Foreign        bool                                    // only other nodes know the private schema, which may reuse common names
}

// Read returns the read-only or the writable properties of a scope.
func (p *Object) Read(s Scope, readOnly bool) ([]proplist.Property, error) {
	return p.read(s, !readOnly, func(r *Definition) bool { return r.ReadOnly == readOnly })
}

// All returns all properties of a scope.
func (p *Object) All(s Scope) ([]proplist.Property, error) {
	return p.read(s, true, func(*Definition) bool { return true })
}

func (p *Object) read(s Scope, withUnknown bool, want func(*Definition) bool) ([]proplist.Property, error) {
	if s == Common {
		return p.rows(p.Common, p.Key, 0, want)
	}
	params, err := p.Parameters()
	if err != nil {
		return nil, err
	}
	list, err := p.rows(p.Private, params, p.TypeParameters, want)
	if err != nil || !withUnknown {
		return list, err
	}
	unknown, err := p.unknown(params)
	return append(list, unknown...), err
}

// Parameters returns the key of the private and unknown properties, or 0 if it does not exist.
func (p *Object) Parameters() (registry.KeyID, error) {
	key, err := p.Tx.OpenKey(p.Key, schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return 0, nil
	}
	return key, err
}

// rows returns the selected properties of a schema that have a value.
func (p *Object) rows(s *Schema, key, beneath registry.KeyID, want func(*Definition) bool) ([]proplist.Property, error) {
	if s == nil {
		return nil, nil
	}
	stored := []values{p.valuesOf(key), p.valuesOf(beneath)}
	list := make([]proplist.Property, 0, len(s.Rows))
	for i := range s.Rows {
		r := &s.Rows[i]
		if !want(r) {
			continue
		}
		data, err := p.value(r, stored...)
		if err != nil {
			return nil, err
		}
		if data != nil {
			list = append(list, proplist.Property{Name: r.Name, Values: ListValues(r.Syntax, data)})
		}
	}
	return list, nil
}

// values looks up the stored value of a property.
type values func(r *Definition) (registry.Value, error)

// valuesOf returns a lookup for the values of a key. An object has few values, so they are read at
// once. Those of the root are read one by one, because clients can store any amount there. Key 0
// has no values.
func (p *Object) valuesOf(key registry.KeyID) values {
	switch key {
	case 0:
		return func(*Definition) (registry.Value, error) { return registry.Value{}, registry.ErrNotFound }
	case registry.Root:
		return func(r *Definition) (registry.Value, error) { return p.Tx.Value(key, r.value) }
	case p.Key:
		if p.own == nil {
			p.own = p.readAll(key)
		}
		return p.own
	}
	return p.readAll(key)
}

func (p *Object) readAll(key registry.KeyID) values {
	var stored map[string]registry.Value
	return func(r *Definition) (registry.Value, error) {
		if stored == nil {
			stored = make(map[string]registry.Value)
			for v, err := range p.list(key) {
				if err != nil {
					return registry.Value{}, err
				}
				stored[registry.FoldName(v.Name)] = v
			}
		}
		v, ok := stored[r.folded]
		if !ok {
			return v, registry.ErrNotFound
		}
		return v, nil
	}
}

// value returns the computed, stored or default value of a property, or nil if it has none.
func (p *Object) value(r *Definition, stored ...values) ([]byte, error) {
	if p.Computed != nil {
		if data, ok, err := p.Computed(r.Name); ok || err != nil {
			return data, err
		}
	}
	for _, read := range stored {
		v, err := read(r)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if data, ok := Normalize(v, r.Syntax); ok {
			return data, nil
		}
	}
	return r.Unstored(), nil
}

// Normalize returns a stored value as clients see it. It returns false if the value does not match
// the syntax, which happens when a client writes directly to the registry.
func Normalize(v registry.Value, s proplist.Syntax) ([]byte, bool) {
	if t, ok := RegistryType(s); !ok || t != v.Type {
		return nil, false
	}
	data := v.Data
	if !s.WellFormed(data) {
		switch s { //nolint:exhaustive // only strings can be repaired
		case proplist.SyntaxSZ, proplist.SyntaxExpandSZ:
			data = registry.EncodeSZ(registry.DecodeSZ(data))
		case proplist.SyntaxMultiSZ:
			data = registry.EncodeMultiSZ(registry.DecodeMultiSZ(data))
		default:
			return nil, false
		}
	}
	if data == nil {
		data = []byte{}
	}
	return data, true
}

// ListValues returns the values of a property for a property list. An expandable string is followed
// by its expansion, which is identical because clusd defines no variables.
func ListValues(s proplist.Syntax, data []byte) []proplist.Value {
	values := []proplist.Value{{Syntax: s, Data: data}}
	if s == proplist.SyntaxExpandSZ {
		values = append(values, proplist.Value{Syntax: proplist.SyntaxExpandedSZ, Data: data})
	}
	return values
}

// unknown returns the properties that are in no schema.
func (p *Object) unknown(params registry.KeyID) ([]proplist.Property, error) {
	if params == 0 {
		return nil, nil
	}
	var list []proplist.Property
	for v, err := range p.list(params) {
		if err != nil {
			return nil, err
		}
		if v.Name == "" || p.known(v.Name) {
			continue
		}
		s, ok := SyntaxOf(v)
		if !ok {
			continue
		}
		if data, ok := Normalize(v, s); ok {
			list = append(list, proplist.Property{Name: v.Name, Values: ListValues(s, data)})
		}
	}
	return list, nil
}

func (p *Object) known(name string) bool {
	_, private := p.Private.Find(name)
	return private || p.reserved(name)
}

// reserved reports whether name belongs to a common property. A private property may reuse such a
// name only if a schema defines it.
func (p *Object) reserved(name string) bool {
	_, common := p.Common.Find(name)
	_, guarded := p.Guards.Find(name)
	return common && !guarded && !p.Foreign
}

// Writable returns the name and syntax of each writable property, whether or not it has a value.
func (p *Object) Writable(s Scope) ([]proplist.Property, error) {
	from := p.Common
	var unknown []proplist.Property
	if s == Private {
		from = p.Private
		params, err := p.Parameters()
		if err != nil {
			return nil, err
		}
		if unknown, err = p.unknown(params); err != nil {
			return nil, err
		}
	}
	return append(from.Writable(), unknown...), nil
}

// Writable returns the name and syntax of each writable property in the schema.
func (s *Schema) Writable() []proplist.Property {
	if s == nil {
		return nil
	}
	var list []proplist.Property
	for i := range s.Rows {
		if r := &s.Rows[i]; !r.ReadOnly {
			list = append(list, proplist.One(r.Name, r.Syntax, nil))
		}
	}
	return list
}

// Formats encodes the formats of properties as a property list ([MS-CMRP] 3.1.4.3.1.14).
func Formats(list []proplist.Property) []byte {
	words := make([]proplist.Property, len(list))
	for i, p := range list {
		words[i] = proplist.One(p.Name, proplist.SyntaxWord, p.Values[0].Syntax.FormatWord())
	}
	return proplist.Append(nil, words)
}

// Names encodes the names of properties as a list of strings.
func Names(list []proplist.Property) []byte {
	all := make([]string, len(list))
	for i, p := range list {
		all[i] = p.Name
	}
	return registry.EncodeMultiSZ(all)
}

// Assignment is a validated property with the value to store. nil Data deletes the value, which
// restores the default.
type Assignment struct {
	Name string
	Type registry.ValueType
	Data []byte

	Secret   bool   // the caller stores Data elsewhere, so Write deletes the value
	Revision uint64 // of a secret that is restored; otherwise 0
	Version  uint32 // the command version that all nodes must know before Data is stored, or 0
}

// Check validates a property list and returns the values to store. Data in the wrong format is
// ERROR_INVALID_DATA. A property that is in another scope, read-only or out of range is
// ERROR_INVALID_PARAMETER.
func (p *Object) Check(s Scope, list []proplist.Property) ([]Assignment, error) {
	out := make([]Assignment, 0, len(list))
	for i := range list {
		a, err := p.checkOne(s, list, &list[i])
		if err != nil {
			return nil, fmt.Errorf("property %s: %w", list[i].Name, err)
		}
		out = append(out, a)
	}
	return out, nil
}

// unpadded strips the padding from string data. Some clients include it in the size.
func unpadded(kind registry.ValueType, data []byte) []byte {
	if kind != registry.TypeSZ && kind != registry.TypeExpandSZ && kind != registry.TypeMultiSZ {
		return data
	}
	for end := 0; ; {
		s, n := proplist.Text(data[end:])
		if n == 0 {
			return data
		}
		if end += n; s == "" || kind != registry.TypeMultiSZ {
			return data[:end]
		}
	}
}

func (p *Object) checkOne(s Scope, list []proplist.Property, x *proplist.Property) (Assignment, error) {
	schema := p.Common
	if s == Private {
		if schema = p.Private; schema == nil {
			schema = p.Guards
		}
	}
	row, ok := schema.Find(x.Name)
	switch {
	case !ok && s == Private && p.reserved(x.Name):
		return Assignment{}, reason.Errorf(win32.ErrInvalidParameter, "is a common property, not a private one")
	case !ok && s == Common:
		return Assignment{}, reason.Errorf(win32.ErrInvalidParameter, "is not a common property")
	case ok && row.ReadOnly:
		return Assignment{}, reason.Errorf(win32.ErrInvalidParameter, "%w", proptable.ErrReadOnly)
	}
	v := x.Values[0]
	if len(x.Values) > 1 && (len(x.Values) > 2 || v.Syntax != proplist.SyntaxExpandSZ || x.Values[1].Syntax != proplist.SyntaxExpandedSZ) {
		return Assignment{}, reason.Errorf(win32.ErrInvalidData, "has %d values", len(x.Values))
	}
	kind, storable := RegistryType(v.Syntax)
	if !storable || ok && v.Syntax != row.Syntax && (row.Syntax != proplist.SyntaxExpandSZ || v.Syntax != proplist.SyntaxSZ) {
		return Assignment{}, reason.Errorf(win32.ErrInvalidData, "has a value in the wrong format")
	}
	v.Data = unpadded(kind, v.Data)
	a := Assignment{Name: x.Name, Type: kind, Data: v.Data}
	if ok {
		a.Name = row.value
		a.Type, _ = RegistryType(row.Syntax)
	}
	switch {
	case ok && row.same: // clients may send back the list that they read
		now, err := p.value(row, p.valuesOf(p.Key))
		if err == nil && !row.alike(v.Data, now) {
			err = reason.Errorf(win32.ErrInvalidParameter, "cannot be changed")
		}
		if a.Data = now; s == Private {
			a.Data = nil // it is computed, not stored
		}
		return a, err
	case len(v.Data) == 0: // empty data requests the default
		a.Data = nil
		return a, nil
	case !v.Syntax.WellFormed(v.Data):
		return Assignment{}, reason.Errorf(win32.ErrInvalidData, "has a value with an invalid length or terminator")
	case !ok:
		return a, nil
	}
	// An older node ignores the property, which is right only for the default. No default counts as 0.
	if !bytes.Equal(v.Data, row.Default) && (row.Default != nil || Number(v.Data) != 0) {
		a.Version = row.version
	}
	return a, cmp.Or(p.bounds(row, list, v.Data), p.supported(s, row, v.Data))
}

// supported refuses a value that stands for a function that clusd lacks. An object that has the value
// from an older version keeps it, because clients send back the lists that they have read.
func (p *Object) supported(s Scope, row *Definition, data []byte) (err error) {
	if row.refusal == nil || row.refusal(data) == "" {
		return nil
	}
	key := p.Key
	if s == Private && key != 0 { // a planned object has no key
		if key, err = p.Parameters(); err != nil {
			return err
		}
	}
	now, err := p.value(row, p.valuesOf(key), p.valuesOf(p.TypeParameters))
	if err != nil || bytes.Equal(now, data) {
		return err
	}
	return reason.Errorf(win32.ErrInvalidParameter, "cannot be %d: %s", Number(data), row.refusal(data))
}

// alike reports whether the value that a client sent equals the current one. Empty data means the
// default, and strings are compared without case.
func (r *Definition) alike(sent, now []byte) bool {
	if len(sent) == 0 {
		sent = r.Default
	}
	return bytes.Equal(sent, now) || r.Syntax == proplist.SyntaxSZ && registry.SameName(registry.DecodeSZ(sent), registry.DecodeSZ(now))
}

// bounds checks that a number is in the property's range. The default is always accepted, because
// some defaults lie outside the documented range.
func (p *Object) bounds(row *Definition, list []proplist.Property, data []byte) error {
	size := row.Syntax.Size()
	if size != 4 && size != 8 || string(data) == string(row.Default) {
		return nil
	}
	n, least := Number(data), row.Min
	if row.least != "" {
		other, err := p.least(row.least, list)
		if err != nil {
			return err
		}
		least = other
	}
	if n >= least && n <= row.Max {
		return nil
	}
	if unit := proptable.UnitOf(row.Name, false); unit.Size != 0 {
		return reason.Errorf(win32.ErrInvalidParameter, "%d is not from %d to %d %s", n, least, min(row.Max, math.MaxUint32), unit.Plural)
	}
	return reason.Errorf(win32.ErrInvalidParameter, "%d is not from %d to %d", n, least, row.Max)
}

// least returns the value of the common property that is the lower bound of another. It returns 0
// if list also sets that property: the bound can be raised on its own, so a list that is written
// back or restored may violate it.
func (p *Object) least(name string, list []proplist.Property) (uint64, error) {
	row, ok := p.Common.Find(name)
	if !ok || slices.ContainsFunc(list, func(x proplist.Property) bool { return registry.SameName(x.Name, name) }) {
		return 0, nil
	}
	data, err := p.value(row, p.valuesOf(p.Key))
	return Number(data), err
}

// Number decodes a little-endian number of up to 8 bytes.
func Number(data []byte) uint64 {
	if len(data) > 8 {
		return math.MaxUint64
	}
	return binary.LittleEndian.Uint64(append(append(make([]byte, 0, 8), data...), make([]byte, 8-len(data))...))
}

// Write stores the assignments that Check returned.
func (p *Object) Write(s Scope, list []Assignment) error {
	key := p.Key
	if s == Private {
		var err error
		if key, _, err = p.Tx.CreateKey(p.Key, schema.KeyParameters, nil); err != nil {
			return err
		}
	}
	for _, a := range list {
		if a.Data != nil && !a.Secret {
			if err := p.Tx.SetValue(key, a.Name, a.Type, a.Data); err != nil {
				return err
			}
			continue
		}
		if err := p.Tx.DeleteValue(key, a.Name); err != nil && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
	}
	return nil
}

// EncodeUint64 encodes a ULARGE_INTEGER.
func EncodeUint64(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

// FileTime returns t as a FILETIME: 100 ns intervals since 1601 ([MS-DTYP] 2.3.3).
func FileTime(t time.Time) uint64 {
	const epoch = 11644473600 // seconds from 1601 to 1970
	return uint64(t.Unix()+epoch)*1e7 + uint64(t.Nanosecond())/100
}
