package property

import (
	_ "embed"
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"math"
	"strconv"
	"strings"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/proplist"
)

// ClassName is what the table of properties calls a class.
func ClassName(class clusdb.Class) string {
	switch class {
	case clusdb.ClassNode:
		return "node"
	case clusdb.ClassResourceType:
		return "resourcetype"
	case clusdb.ClassResource:
		return "resource"
	case clusdb.ClassGroup:
		return "group"
	case clusdb.ClassNetwork:
		return "network"
	case clusdb.ClassNetInterface:
		return "netinterface"
	case clusdb.ClassGroupSet:
		return "groupset"
	case clusdb.ClassAffinityRule:
		return "affinityrule"
	}
	return "cluster"
}

// GroupGuards checks the private properties of a group that clusd reads. They are listed only when
// they are set, because a group of Windows has no private properties by default.
var GroupGuards = &Schema{
	Rows: []Definition{{
		Name: failover.ValueCleanStopTime, folded: clusdb.FoldName(failover.ValueCleanStopTime), value: failover.ValueCleanStopTime,
		Syntax: proplist.SyntaxDWord, Max: failover.MaxStopTime,
	}},
	byName: map[string]int{clusdb.FoldName(failover.ValueCleanStopTime): 0},
}

// propertyTable has a row per property: the class of the object; the resource type, if the property is private; name, format,
// whether clients may not write it, or "late": they may, but what is online takes it at its next start, or "same": they may write only
// what it is already; the least value, or the property whose value is the least; the greatest; and the value when none is stored, "-"
// for none. It follows the properties that Windows documents; those of the cluster, the common ones of resources and the read-only ones of
// nodes are in the order of Windows' own lists, whatever the persona.
//
//go:embed properties.csv
var propertyTable string

// Definition is one row of a schema ([MS-CMRP] 3.1.1.9).
type Definition struct {
	Name     string
	folded   string
	value    string // name of its value in the registry
	Syntax   proplist.Syntax
	ReadOnly bool
	late     bool
	same     bool
	Min, Max uint64
	least    string // name of the property that has the least value; "": min
	Default  []byte // as in a property list; nil: none
}

// Schema is the properties of a class of objects, or the private ones of a resource type.
type Schema struct {
	Rows   []Definition
	byName map[string]int // folded
}

func (s *Schema) Find(name string) (*Definition, bool) {
	if s == nil {
		return nil, false
	}
	at, ok := s.byName[clusdb.FoldName(name)]
	if !ok {
		return nil, false
	}
	return &s.Rows[at], true
}

// Schemas holds the common ones under the class of the object, the private ones under class and folded resource type.
type Schemas map[string]*Schema

func (s Schemas) Common(class string) *Schema { return s[class+"/"] }

func (s Schemas) Private(class, kind string) *Schema {
	if kind == "" {
		return nil
	}
	return s[class+"/"+clusdb.FoldName(kind)]
}

// FormatNames are the formats as the table writes them.
var FormatNames = map[string]proplist.Syntax{
	"BINARY": proplist.SyntaxBinary, "DWORD": proplist.SyntaxDWord, "SZ": proplist.SyntaxSZ,
	"EXPAND_SZ": proplist.SyntaxExpandSZ, "MULTI_SZ": proplist.SyntaxMultiSZ,
	"ULARGE_INTEGER": proplist.SyntaxULarge, "FILETIME": proplist.SyntaxFileTime,
}

func Load() (Schemas, error) {
	rows, err := csv.NewReader(strings.NewReader(propertyTable)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("properties: %w", err)
	}
	all := make(Schemas)
	for _, r := range rows[1:] {
		p, err := parseProperty(r[2:])
		if err != nil {
			return nil, fmt.Errorf("properties: %s %s %s: %w", r[0], r[1], r[2], err)
		}
		key := r[0] + "/" + clusdb.FoldName(r[1])
		s := all[key]
		if s == nil {
			s = &Schema{byName: make(map[string]int)}
			all[key] = s
		}
		if _, ok := s.Find(p.Name); ok {
			return nil, fmt.Errorf("properties: %s %s has two rows for %s", r[0], r[1], p.Name)
		}
		s.byName[p.folded] = len(s.Rows)
		s.byName[clusdb.FoldName(p.value)] = len(s.Rows)
		s.Rows = append(s.Rows, p)
	}
	return all, nil
}

// parseProperty reads name, format, read_only, Min, Max and default.
func parseProperty(r []string) (p Definition, err error) {
	p = Definition{
		Name: r[0], folded: clusdb.FoldName(r[0]), value: r[0], Syntax: FormatNames[r[1]],
		ReadOnly: r[2] == "y", late: r[2] == "late", same: r[2] == "same", Max: math.MaxUint64,
	}
	if p.Name == "DynamicQuorumEnabled" { // documents and cmdlets have the shorter name, and clients may use it
		p.value = clusdb.ValDynamicQuorum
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
		if p.Syntax != proplist.SyntaxBinary { // the only list of strings is the empty one, which looks like an empty string
			p.Default = clusdb.EncodeSZ(r[5])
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

// RegistryType is how values of a syntax are stored. SyntaxEnd says that they are not.
func RegistryType(s proplist.Syntax) (clusdb.ValueType, bool) {
	switch s { //nolint:exhaustive // the others are no values of properties
	case proplist.SyntaxBinary, proplist.SyntaxSecurity, proplist.SyntaxWord:
		return clusdb.TypeBinary, true
	case proplist.SyntaxDWord, proplist.SyntaxLong:
		return clusdb.TypeDWord, true
	case proplist.SyntaxSZ:
		return clusdb.TypeSZ, true
	case proplist.SyntaxExpandSZ:
		return clusdb.TypeExpandSZ, true
	case proplist.SyntaxMultiSZ:
		return clusdb.TypeMultiSZ, true
	case proplist.SyntaxULarge, proplist.SyntaxLarge, proplist.SyntaxFileTime:
		return clusdb.TypeQWord, true
	}
	return 0, false
}

// SyntaxOf is the syntax of a stored value that no schema knows; false for what properties cannot be.
func SyntaxOf(v clusdb.Value) (proplist.Syntax, bool) {
	switch v.Type {
	case clusdb.TypeSZ:
		return proplist.SyntaxSZ, true
	case clusdb.TypeExpandSZ:
		return proplist.SyntaxExpandSZ, true
	case clusdb.TypeBinary:
		return proplist.SyntaxBinary, true
	case clusdb.TypeMultiSZ:
		return proplist.SyntaxMultiSZ, true
	case clusdb.TypeDWord:
		return proplist.SyntaxDWord, len(v.Data) == 4
	case clusdb.TypeQWord:
		return proplist.SyntaxULarge, len(v.Data) == 8
	case clusdb.TypeNone:
	}
	return 0, false
}

// SchemaOf makes a schema of what the code of a type says of its properties.
func SchemaOf(info engine.TypeInfo) *Schema {
	s := &Schema{byName: make(map[string]int, len(info.Properties))}
	for _, p := range info.Properties {
		_, def := clusdb.EncodeValue(p.Default)
		row := Definition{
			Name: p.Name, folded: clusdb.FoldName(p.Name), value: p.Name, ReadOnly: p.ReadOnly, Max: math.MaxUint64,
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
