// Package proptable defines each property in one row of properties.csv. The server validates by that
// row, and clients take names, units and descriptions from it.
//
// The table follows the documentation of Windows. The cluster's properties, the common properties of
// resources and the read-only properties of nodes are in the order that Windows uses.
package proptable

import (
	"cmp"
	_ "embed"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"clusd/opnums/proplist"
)

// ErrReadOnly is the cause of a refusal to set a read-only property.
var ErrReadOnly = errors.New("is read-only")

// CSV has a header and one line for each Row.
//
//go:embed properties.csv
var CSV string

// Row defines one property.
type Row struct {
	Class       string
	Type        string // "" for a common property; otherwise the resource type, or Private
	Name        string
	Syntax      proplist.Syntax
	Mode        Mode
	Min, Max    uint64
	MinProperty string // the property that holds the minimum, if the column min names one
	Default     string // as text, or NoDefault
	Number      uint64 // the default of a number
	Version     uint32 // the command version that all nodes need for a value other than the default
	Unit        string // the symbol of a Unit, or ""
	Words       []Word // written as "NAME=VALUE NAME=VALUE"
	Meaning     string
	NoEffect    string // why setting it has no effect: the rest of a Meaning that starts with a mark
}

// Word is the name of one value of a number.
type Word struct {
	Name  string
	Value uint64
}

// Mode says whether clients may write a property.
type Mode string

// The values of the column read_only.
const (
	Writable Mode = "n"
	ReadOnly Mode = "y"
	Late     Mode = "late" // an online resource picks the value up at its next start
	Same     Mode = "same" // only the current value may be written
)

const (
	// Private is the Type of the private properties of groups. Windows defines none, so the server
	// lists one only when it is set.
	Private = "private"
	// NoDefault is the Default of a property that has no value until it is set.
	NoDefault = "-"
)

// Formats maps the names in the column format to syntaxes.
var Formats = map[string]proplist.Syntax{
	"BINARY": proplist.SyntaxBinary, "DWORD": proplist.SyntaxDWord, "SZ": proplist.SyntaxSZ,
	"EXPAND_SZ": proplist.SyntaxExpandSZ, "MULTI_SZ": proplist.SyntaxMultiSZ,
	"ULARGE_INTEGER": proplist.SyntaxULarge, "FILETIME": proplist.SyntaxFileTime,
}

// ValueName returns the name of the registry value that stores a property. Clients may also use
// that name for the property, as the documentation and the cmdlets do.
func ValueName(property string) string {
	if property == "DynamicQuorumEnabled" {
		return "DynamicQuorum"
	}
	return property
}

var nouns = map[string]string{"resourcetype": "type", "netinterface": "interface", "groupset": "group set"}

// Noun returns the name that users see for the row's class.
func (r *Row) Noun() string { return cmp.Or(nouns[r.Class], r.Class) }

// Rows returns the whole table. The caller must not change it.
func Rows() []Row { return embedded().rows }

// Of returns the rows of one class and type in the order of the table. The caller must not change
// them.
func Of(class, kind string) []Row { return slices.Clip(embedded().byScope[[2]string{class, kind}]) }

// Find returns the first row that has a noun and a name, ignoring the case of the name. It returns
// the zero Row if there is none.
func Find(noun, name string) Row {
	for _, r := range embedded().byName[strings.ToLower(name)] {
		if r.Noun() == noun {
			return r
		}
	}
	return Row{}
}

// Words returns the named values of a common or private property. A property list does not say
// which class it belongs to, so rows with the same name have the same words.
func Words(name string, private bool) []Word {
	for _, r := range embedded().byName[strings.ToLower(name)] {
		if r.Words != nil && (r.Type != "" || !private) {
			return r.Words
		}
	}
	return nil
}

type table struct {
	rows    []Row
	byScope map[[2]string][]Row // by class and type
	byName  map[string][]Row    // by lower-case name
}

var embedded = sync.OnceValue(func() *table {
	t, err := parse(CSV)
	if err != nil {
		panic("properties.csv: " + err.Error())
	}
	return t
})

func parse(text string) (*table, error) {
	reader := csv.NewReader(strings.NewReader(text))
	reader.FieldsPerRecord = 12
	lines, err := reader.ReadAll()
	if len(lines) == 0 {
		return nil, cmp.Or(err, errors.New("no header"))
	}
	t := &table{byScope: map[[2]string][]Row{}, byName: map[string][]Row{}}
	for _, line := range lines[1:] {
		r, invalid := parseRow(line)
		scope, name := [2]string{r.Class, r.Type}, strings.ToLower(r.Name)
		for _, other := range t.byName[name] {
			if other.Class == r.Class && other.Type == r.Type {
				invalid = errors.New("the property has two rows")
			} else if other.Words != nil && r.Words != nil && !slices.Equal(other.Words, r.Words) {
				invalid = errors.New("another row of that name has other words")
			}
		}
		if invalid != nil {
			return nil, fmt.Errorf("%s: %w", strings.Join(line[:3], ","), invalid)
		}
		t.rows, t.byScope[scope], t.byName[name] = append(t.rows, r), append(t.byScope[scope], r), append(t.byName[name], r)
	}
	return t, nil
}

func parseRow(c []string) (r Row, err error) {
	number := func(text string, bits int) uint64 {
		n, invalid := strconv.ParseUint(text, 10, bits)
		err = cmp.Or(err, invalid)
		return n
	}
	r = Row{
		Class: c[0], Type: c[1], Name: c[2], Syntax: Formats[c[3]], Mode: Mode(c[4]), Max: math.MaxUint64, Default: c[7],
		Version: uint32(number(cmp.Or(c[8], "0"), 32)), Unit: c[9], Meaning: c[11],
	}
	if r.Syntax == 0 || !slices.Contains([]Mode{Writable, ReadOnly, Late, Same}, r.Mode) || units[r.Unit].Symbol != r.Unit {
		return r, fmt.Errorf("unknown format %q, mode %q or unit %q", c[3], r.Mode, r.Unit)
	}
	if mark, why, _ := strings.Cut(r.Meaning, ": "); mark == markStored || mark == markIgnored {
		r.NoEffect = why
	}
	if least := cmp.Or(c[5], "0"); least[0] > '9' {
		r.MinProperty = least
	} else {
		r.Min = number(least, 64)
	}
	if c[6] != "" {
		r.Max = number(c[6], 64)
	}
	if size := r.Syntax.Size(); size > 0 && r.Default != NoDefault {
		r.Number = number(r.Default, 8*size)
	}
	for pair := range strings.FieldsSeq(c[10]) {
		name, value, _ := strings.Cut(pair, "=")
		r.Words = append(r.Words, Word{strings.ToLower(name), number(value, 32)})
	}
	return r, err
}
