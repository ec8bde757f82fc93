package property

import (
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"math"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/timing"
	"clusd/opnums/property/table"
	"clusd/opnums/proplist"
)

// ClassName returns the name of a class in properties.csv.
func ClassName(class schema.Class) string {
	switch class {
	case schema.ClassNode:
		return "node"
	case schema.ClassResourceType:
		return "resourcetype"
	case schema.ClassResource:
		return "resource"
	case schema.ClassGroup:
		return "group"
	case schema.ClassNetwork:
		return "network"
	case schema.ClassNetInterface:
		return "netinterface"
	case schema.ClassGroupSet:
		return "groupset"
	case schema.ClassAffinityRule:
		return "affinityrule"
	}
	return "cluster"
}

// GroupGuards validates the private group properties that clusd reads. They are listed only when
// set, because a Windows group has no private properties by default.
var GroupGuards = &Schema{
	Rows: []Definition{{
		Name: failover.ValueCleanStopTime, folded: registry.FoldName(failover.ValueCleanStopTime), value: failover.ValueCleanStopTime,
		Syntax: proplist.SyntaxDWord, Max: failover.MaxStopTime,
	}},
	byName: map[string]int{registry.FoldName(failover.ValueCleanStopTime): 0},
}

// Definition defines one property ([MS-CMRP] 3.1.1.9).
type Definition struct {
	Name     string
	folded   string
	value    string // the name of its registry value
	Syntax   proplist.Syntax
	ReadOnly bool
	late     bool
	same     bool
	Min, Max uint64
	least    string // the property that holds the minimum; if empty, Min applies
	Default  []byte // encoded as in a property list; nil if there is none
	unstored []byte // the value while none is stored, if that is not Default
}

// Unstored returns the value that the property has while none is stored, or nil.
func (r *Definition) Unstored() []byte {
	if r.unstored != nil {
		return r.unstored
	}
	return r.Default
}

// Schema defines the common properties of a class, or the private properties of a resource type.
type Schema struct {
	Rows   []Definition
	byName map[string]int // indexes into Rows, by folded name
}

// Find returns the definition of a property, ignoring case. A nil schema has no properties.
func (s *Schema) Find(name string) (*Definition, bool) {
	if s == nil {
		return nil, false
	}
	at, ok := s.byName[registry.FoldName(name)]
	if !ok {
		return nil, false
	}
	return &s.Rows[at], true
}

// Schemas holds the common schemas by class, and the private schemas by class and folded resource
// type.
type Schemas map[string]*Schema

// Common returns the schema of the common properties of a class.
func (s Schemas) Common(class string) *Schema { return s[class+"/"] }

// Private returns the private schema of a resource type, or nil if the table has none.
func (s Schemas) Private(class, kind string) *Schema {
	if kind == "" {
		return nil
	}
	return s[class+"/"+registry.FoldName(kind)]
}

// FormatNames maps the format names in properties.csv to syntaxes.
var FormatNames = table.Formats

// Load parses the embedded table of properties.
func Load() (Schemas, error) {
	rows, err := csv.NewReader(strings.NewReader(table.CSV)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("properties: %w", err)
	}
	all := make(Schemas)
	for _, r := range rows[1:] {
		p, err := parseProperty(r[2:])
		if err != nil {
			return nil, fmt.Errorf("properties: %s %s %s: %w", r[0], r[1], r[2], err)
		}
		key := r[0] + "/" + registry.FoldName(r[1])
		s := all[key]
		if s == nil {
			s = &Schema{byName: make(map[string]int)}
			all[key] = s
		}
		if _, ok := s.Find(p.Name); ok {
			return nil, fmt.Errorf("properties: %s %s has two rows for %s", r[0], r[1], p.Name)
		}
		s.byName[p.folded] = len(s.Rows)
		s.byName[registry.FoldName(p.value)] = len(s.Rows)
		s.Rows = append(s.Rows, p)
	}
	// A cluster with the profile fast stores no heartbeat properties.
	fast := timing.Values(schema.DefaultHeartbeat())
	for _, p := range fast.Properties() {
		row, ok := all.Common(ClassName(0)).Find(p.Name)
		if !ok {
			return nil, fmt.Errorf("properties: the cluster has no row for %s", p.Name)
		}
		row.unstored = registry.EncodeDWord(*p.Value)
	}
	return all, nil
}

// parseProperty parses the columns name, format, read_only, min, max and default.
func parseProperty(r []string) (p Definition, err error) {
	p = Definition{
		Name: r[0], folded: registry.FoldName(r[0]), value: table.ValueName(r[0]), Syntax: FormatNames[r[1]],
		ReadOnly: r[2] == "y", late: r[2] == "late", same: r[2] == "same", Max: math.MaxUint64,
	}
	if p.Syntax == 0 {
		return p, fmt.Errorf("format %q", r[1])
	}
	if p.least = r[3]; p.least == "" || p.least[0] <= '9' {
		p.least = ""
		if p.Min, err = parseBound(r[3], 0); err != nil {
			return p, err
		}
	}
	if p.Max, err = parseBound(r[4], p.Max); err != nil || r[5] == "-" {
		return p, err
	}
	switch p.Syntax.Size() {
	case 4, 8:
		n, err := strconv.ParseUint(r[5], 10, p.Syntax.Size()*8)
		if err != nil {
			return p, err
		}
		p.Default = binary.LittleEndian.AppendUint64(nil, n)[:p.Syntax.Size()]
	default:
		p.Default = []byte{}
		if p.Syntax != proplist.SyntaxBinary { // the only default list of strings is empty, which encodes like an empty string
			p.Default = registry.EncodeSZ(r[5])
		}
	}
	return p, nil
}

func parseBound(s string, def uint64) (uint64, error) {
	if s == "" {
		return def, nil
	}
	return strconv.ParseUint(s, 10, 64)
}

// RegistryType returns the registry type that stores a syntax, or false if the syntax cannot be
// stored.
func RegistryType(s proplist.Syntax) (registry.ValueType, bool) {
	switch s { //nolint:exhaustive // the other syntaxes are not property values
	case proplist.SyntaxBinary, proplist.SyntaxSecurity, proplist.SyntaxWord:
		return registry.TypeBinary, true
	case proplist.SyntaxDWord, proplist.SyntaxLong:
		return registry.TypeDWord, true
	case proplist.SyntaxSZ:
		return registry.TypeSZ, true
	case proplist.SyntaxExpandSZ:
		return registry.TypeExpandSZ, true
	case proplist.SyntaxMultiSZ:
		return registry.TypeMultiSZ, true
	case proplist.SyntaxULarge, proplist.SyntaxLarge, proplist.SyntaxFileTime:
		return registry.TypeQWord, true
	}
	return 0, false
}

// SyntaxOf returns the syntax of a stored value that is in no schema, or false if it cannot be a
// property.
func SyntaxOf(v registry.Value) (proplist.Syntax, bool) {
	switch v.Type {
	case registry.TypeSZ:
		return proplist.SyntaxSZ, true
	case registry.TypeExpandSZ:
		return proplist.SyntaxExpandSZ, true
	case registry.TypeBinary:
		return proplist.SyntaxBinary, true
	case registry.TypeMultiSZ:
		return proplist.SyntaxMultiSZ, true
	case registry.TypeDWord:
		return proplist.SyntaxDWord, len(v.Data) == 4
	case registry.TypeQWord:
		return proplist.SyntaxULarge, len(v.Data) == 8
	case registry.TypeNone:
	}
	return 0, false
}

// SchemaOf builds a schema from a resource type's description of its properties.
func SchemaOf(info engine.TypeInfo) *Schema {
	s := &Schema{byName: make(map[string]int, len(info.Properties))}
	for _, p := range info.Properties {
		_, def := registry.EncodeValue(p.Default)
		row := Definition{
			Name: p.Name, folded: registry.FoldName(p.Name), value: p.Name, ReadOnly: p.ReadOnly, Max: math.MaxUint64,
			Syntax: proplist.SyntaxBinary&^0xffff | proplist.Syntax(p.Format), Default: def,
		}
		if row.Syntax == proplist.SyntaxDWord {
			row.Min, row.Max = uint64(p.Min), uint64(p.Max)
		}
		s.byName[row.folded] = len(s.Rows)
		s.Rows = append(s.Rows, row)
	}
	return s
}
