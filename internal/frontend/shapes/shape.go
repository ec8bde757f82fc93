package shapes

import (
	_ "embed"
	"encoding/csv"
	"fmt"
	"strings"
)

// shape is an answer without its values. Only the names of its properties are the server's text.
type shape struct {
	subject string // the class of the object, with the name of one of Microsoft's types if that matters
	call    string
	result  string
	form    string // the kind of data

	// A list is empty at one site and not at another. So each of these two is compared only if
	// both shapes have it.
	empty string // how an empty list is encoded
	tail  string // what follows the last entry of any other list

	properties []property
	private    bool // a site can add properties; not stored
}

// property is an entry of a list of properties, or of their names.
type property struct {
	name   string
	format string // empty in a list of names
}

func (p property) String() string {
	if p.format == "" {
		return p.name
	}
	return p.name + " (" + p.format + ")"
}

//go:embed clusd.csv
var builtInTable string

// columns is the header of clusd.csv. A property is written as NAME:FORMAT, with | between two.
const columns = "subject,call,result,form,empty,tail,properties"

func builtInShapes() ([]shape, error) {
	rows, err := csv.NewReader(strings.NewReader(builtInTable)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("read clusd's shapes: %w", err)
	}
	var all []shape
	for _, r := range rows[1:] {
		s := shape{subject: r[0], call: r[1], result: r[2], form: r[3], empty: r[4], tail: r[5]}
		for entry := range strings.FieldsFuncSeq(r[6], func(c rune) bool { return c == '|' }) {
			name, format, _ := strings.Cut(entry, ":")
			s.properties = append(s.properties, property{name, format})
		}
		all = append(all, s)
	}
	return all, nil
}
