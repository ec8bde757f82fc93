package property

import (
	"slices"

	"clusd/clusdb/registry"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// Selection is the set of common properties that an enumeration returns for each object
// ([MS-CMRP] 3.1.4.2.139).
type Selection struct {
	asked bool
	rows  map[string]bool // folded names
}

// Select selects writable or read-only properties by name. The single name "*" selects all of them.
func Select(s *Schema, wanted []string, readOnly bool) (Selection, error) {
	sel := Selection{rows: make(map[string]bool)}
	if len(wanted) == 0 {
		return sel, nil
	}
	sel.asked = true
	all := len(wanted) == 1 && wanted[0] == "*"
	for i := range s.Rows {
		if r := &s.Rows[i]; r.ReadOnly == readOnly && (all || slices.ContainsFunc(wanted, func(name string) bool { return registry.SameName(name, r.Name) })) {
			sel.rows[r.Name] = true
		}
	}
	for _, name := range wanted {
		if r, ok := s.Find(name); !all && (!ok || r.ReadOnly != readOnly) {
			return sel, win32.ErrInvalidParameter
		}
	}
	return sel, nil
}

// List returns the selected properties of an object as a property list, or nil if none were
// requested.
func (s Selection) List(p *Object) ([]byte, error) {
	if !s.asked {
		return nil, nil
	}
	list, err := s.Read(p)
	return proplist.Append(nil, list), err
}

// Read returns the selected properties of an object.
func (s Selection) Read(p *Object) ([]proplist.Property, error) {
	if !s.asked {
		return nil, nil
	}
	return p.rows(p.Common, p.Key, 0, func(r *Definition) bool { return s.rows[r.Name] })
}
