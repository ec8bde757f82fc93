// Package property defines the properties of cluster objects ([MS-CMRP] 3.1.1.9), and reads,
// validates and writes their values. The definitions are the rows of properties.csv. Rules that
// involve more than one object are in package admin.
package property

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// ChangesAtNextStart says whether a property gets another value, which what is online takes at its next start.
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
			syntax, _ := SyntaxOf(clusdb.Value{Type: a.Type})
			row = &Definition{Name: a.Name, folded: clusdb.FoldName(a.Name), Syntax: syntax}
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

// Scope is a level of the hierarchy of properties. Unknown ones, which no schema has, go together with the private ones.
type Scope uint8

const (
	Common Scope = iota
	Private
)

// Object is an object as the property engine sees it. Common properties are values of its key, private and unknown
// ones of the key Parameters below it.
type Object struct {
	Tx             *clusdb.Tx
	Class          clusdb.Class // 0: the cluster
	Key            clusdb.KeyID
	Common         *Schema
	Private        *Schema                                 // nil: unknown properties only
	Guards         *Schema                                 // of unknown properties that mean something elsewhere; nil: none
	TypeParameters clusdb.KeyID                            // Parameters of the resource's type, whose values hold when it has none; 0: none
	Computed       func(name string) ([]byte, bool, error) // common values that are not stored as they are shown; nil: none
	own            values                                  // of key, once they were asked for
	Foreign        bool                                    // other nodes have the schema of the private ones, which may be called like common ones
}

// Read gives the values of a scope: those that clients may write, or the others.
func (p *Object) Read(s Scope, readOnly bool) ([]proplist.Property, error) {
	if s == Common {
		return p.rows(p.Common, p.Key, 0, func(r *Definition) bool { return r.ReadOnly == readOnly })
	}
	params, err := p.Parameters()
	if err != nil {
		return nil, err
	}
	list, err := p.rows(p.Private, params, p.TypeParameters, func(r *Definition) bool { return r.ReadOnly == readOnly })
	if err != nil || readOnly {
		return list, err
	}
	unknown, err := p.unknown(params)
	return append(list, unknown...), err
}

// Parameters is the key of private and unknown properties; 0: there is none.
func (p *Object) Parameters() (clusdb.KeyID, error) {
	key, err := p.Tx.OpenKey(p.Key, clusdb.KeyParameters)
	if errors.Is(err, clusdb.ErrNotFound) {
		return 0, nil
	}
	return key, err
}

// rows gives the values of those properties of a schema that have one.
func (p *Object) rows(s *Schema, key, beneath clusdb.KeyID, want func(*Definition) bool) ([]proplist.Property, error) {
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

// values finds a stored value of a key.
type values func(r *Definition) (clusdb.Value, error)

// valuesOf reads the values of a key at once, since objects have few; but one by one those of the root, where clients may keep what
// they like. Key 0 has none.
func (p *Object) valuesOf(key clusdb.KeyID) values {
	switch key {
	case 0:
		return func(*Definition) (clusdb.Value, error) { return clusdb.Value{}, clusdb.ErrNotFound }
	case clusdb.Root:
		return func(r *Definition) (clusdb.Value, error) { return p.Tx.Value(key, r.value) }
	case p.Key:
		if p.own == nil {
			p.own = p.readAll(key)
		}
		return p.own
	}
	return p.readAll(key)
}

func (p *Object) readAll(key clusdb.KeyID) values {
	var stored map[string]clusdb.Value
	return func(r *Definition) (clusdb.Value, error) {
		if stored == nil {
			stored = make(map[string]clusdb.Value)
			for v, err := range p.Tx.Values(key) {
				if err != nil {
					return clusdb.Value{}, err
				}
				stored[clusdb.FoldName(v.Name)] = v
			}
		}
		v, ok := stored[r.folded]
		if !ok {
			return v, clusdb.ErrNotFound
		}
		return v, nil
	}
}

// value gives what a property has: what is computed or stored, or its default; nil: nothing.
func (p *Object) value(r *Definition, stored ...values) ([]byte, error) {
	if p.Computed != nil {
		if data, ok, err := p.Computed(r.Name); ok || err != nil {
			return data, err
		}
	}
	for _, read := range stored {
		v, err := read(r)
		if errors.Is(err, clusdb.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if data, ok := Normalize(v, r.Syntax); ok {
			return data, nil
		}
	}
	return r.Default, nil
}

// Normalize gives a stored value as clients see it. What does not fit the syntax is not shown: a client wrote it to the registry.
func Normalize(v clusdb.Value, s proplist.Syntax) ([]byte, bool) {
	if t, ok := RegistryType(s); !ok || t != v.Type {
		return nil, false
	}
	data := v.Data
	if !s.WellFormed(data) {
		switch s { //nolint:exhaustive // only strings can be mended
		case proplist.SyntaxSZ, proplist.SyntaxExpandSZ:
			data = clusdb.EncodeSZ(clusdb.DecodeSZ(data))
		case proplist.SyntaxMultiSZ:
			data = clusdb.EncodeMultiSZ(clusdb.DecodeMultiSZ(data))
		default:
			return nil, false
		}
	}
	if data == nil {
		data = []byte{}
	}
	return data, true
}

// ListValues are the values of a property in a list. A string with variables is followed by one with their values; this server
// has no variables.
func ListValues(s proplist.Syntax, data []byte) []proplist.Value {
	values := []proplist.Value{{Syntax: s, Data: data}}
	if s == proplist.SyntaxExpandSZ {
		values = append(values, proplist.Value{Syntax: proplist.SyntaxExpandedSZ, Data: data})
	}
	return values
}

// unknown gives the properties that no schema has.
func (p *Object) unknown(params clusdb.KeyID) ([]proplist.Property, error) {
	if params == 0 {
		return nil, nil
	}
	var list []proplist.Property
	for v, err := range p.Tx.Values(params) {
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

// reserved says whether a name is that of a common property, which a lower scope cannot use again, but by a schema.
func (p *Object) reserved(name string) bool {
	_, common := p.Common.Find(name)
	_, guarded := p.Guards.Find(name)
	return common && !guarded && !p.Foreign
}

// Writable gives name and syntax of the properties that clients may write, whether they have a value or not.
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

// Formats makes of properties the list of their formats ([MS-CMRP] 3.1.4.3.1.14).
func Formats(list []proplist.Property) []byte {
	words := make([]proplist.Property, len(list))
	for i, p := range list {
		words[i] = proplist.One(p.Name, proplist.SyntaxWord, p.Values[0].Syntax.FormatWord())
	}
	return proplist.Append(nil, words)
}

// Names makes of properties the list of their names.
func Names(list []proplist.Property) []byte {
	all := make([]string, len(list))
	for i, p := range list {
		all[i] = p.Name
	}
	return clusdb.EncodeMultiSZ(all)
}

// Assignment is one property with the value to store; nil data stands for the default, so for storing none.
type Assignment struct {
	Name string
	Type clusdb.ValueType
	Data []byte
}

// Check says whether all properties of a list may be set, and to what. Data that is not of the property's format is
// ERROR_INVALID_DATA; a property that is not of the scope, or not writable, or out of bounds, ERROR_INVALID_PARAMETER.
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

// unpadded is the data of strings without the padding, which some clients count.
func unpadded(kind clusdb.ValueType, data []byte) []byte {
	if kind != clusdb.TypeSZ && kind != clusdb.TypeExpandSZ && kind != clusdb.TypeMultiSZ {
		return data
	}
	for end := 0; ; {
		s, n := proplist.Text(data[end:])
		if n == 0 {
			return data
		}
		if end += n; s == "" || kind != clusdb.TypeMultiSZ {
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
		return Assignment{}, fmt.Errorf("is a common property, and none of the private ones: %w", win32.ErrInvalidParameter)
	case !ok && s == Common:
		return Assignment{}, fmt.Errorf("is none of the common properties: %w", win32.ErrInvalidParameter)
	case ok && row.ReadOnly:
		return Assignment{}, fmt.Errorf("is read-only: %w", win32.ErrInvalidParameter)
	}
	v := x.Values[0]
	if len(x.Values) > 1 && (len(x.Values) > 2 || v.Syntax != proplist.SyntaxExpandSZ || x.Values[1].Syntax != proplist.SyntaxExpandedSZ) {
		return Assignment{}, fmt.Errorf("has %d values: %w", len(x.Values), win32.ErrInvalidData)
	}
	kind, storable := RegistryType(v.Syntax)
	if !storable || ok && v.Syntax != row.Syntax && (row.Syntax != proplist.SyntaxExpandSZ || v.Syntax != proplist.SyntaxSZ) {
		return Assignment{}, fmt.Errorf("has a value of another format than it must have: %w", win32.ErrInvalidData)
	}
	v.Data = unpadded(kind, v.Data)
	a := Assignment{x.Name, kind, v.Data}
	if ok {
		a.Name = row.value
		a.Type, _ = RegistryType(row.Syntax)
	}
	switch {
	case ok && row.same: // clients may send back the list that they got
		now, err := p.value(row, p.valuesOf(p.Key))
		if err == nil && !row.alike(v.Data, now) {
			err = fmt.Errorf("cannot be changed: %w", win32.ErrInvalidParameter)
		}
		if a.Data = now; s == Private {
			a.Data = nil // it is computed, not stored
		}
		return a, err
	case len(v.Data) == 0: // clients ask for the default so
		a.Data = nil
		return a, nil
	case !v.Syntax.WellFormed(v.Data):
		return Assignment{}, fmt.Errorf("has a value that does not end as its format wants: %w", win32.ErrInvalidData)
	case !ok:
		return a, nil
	}
	return a, p.bounds(row, list, v.Data)
}

// alike says whether the value that a client sends, which is the default if it has no octets, is the one that there is. Strings are names.
func (r *Definition) alike(sent, now []byte) bool {
	if len(sent) == 0 {
		sent = r.Default
	}
	return bytes.Equal(sent, now) || r.Syntax == proplist.SyntaxSZ && clusdb.SameName(clusdb.DecodeSZ(sent), clusdb.DecodeSZ(now))
}

// bounds checks a number against the schema. The default is always good: some lie outside of what is documented.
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
	if n < least || n > row.Max {
		return fmt.Errorf("%d is not from %d to %d: %w", n, least, row.Max, win32.ErrInvalidParameter)
	}
	return nil
}

// least is the value of the common property that bounds another from below; 0 if the list has that property, too. It may be raised alone, so a
// list that is written back, or restored, may have the two like that.
func (p *Object) least(name string, list []proplist.Property) (uint64, error) {
	row, ok := p.Common.Find(name)
	if !ok || slices.ContainsFunc(list, func(x proplist.Property) bool { return clusdb.SameName(x.Name, name) }) {
		return 0, nil
	}
	data, err := p.value(row, p.valuesOf(p.Key))
	return Number(data), err
}

// Number reads a number of up to 8 octets.
func Number(data []byte) uint64 {
	if len(data) > 8 {
		return math.MaxUint64
	}
	return binary.LittleEndian.Uint64(append(append(make([]byte, 0, 8), data...), make([]byte, 8-len(data))...))
}

// Write stores what check has found good.
func (p *Object) Write(s Scope, list []Assignment) error {
	key := p.Key
	if s == Private {
		var err error
		if key, _, err = p.Tx.CreateKey(p.Key, clusdb.KeyParameters, nil); err != nil {
			return err
		}
	}
	for _, a := range list {
		if a.Data != nil {
			if err := p.Tx.SetValue(key, a.Name, a.Type, a.Data); err != nil {
				return err
			}
			continue
		}
		if err := p.Tx.DeleteValue(key, a.Name); err != nil && !errors.Is(err, clusdb.ErrNotFound) {
			return err
		}
	}
	return nil
}

// EncodeUint64 is the data of a ULARGE_INTEGER.
func EncodeUint64(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

// FileTime returns t as a FILETIME: 100 ns intervals since 1601 ([MS-DTYP] 2.3.3).
func FileTime(t time.Time) uint64 {
	const epoch = 11644473600 // seconds from 1601 to 1970
	return uint64(t.Unix()+epoch)*1e7 + uint64(t.Nanosecond())/100
}
