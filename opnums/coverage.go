package opnums

import (
	_ "embed"
	"fmt"
	"io"
	"strings"
)

// methods lists the methods in the specification: opnum, name, section for version 3, and versions.
// It is derived from the specification, independently of the method table.
//
//go:embed testdata/opnums.txt
var methods string

// CoverageRow says whether one method of the protocol is implemented.
type CoverageRow struct {
	Opnum   uint16
	Name    string // without "Api"
	Section string // of [MS-CMRP], version 3
	V2      bool   // version 2 has it too
	Done    bool
}

// Coverage lists the methods of version 3 by opnum.
func Coverage() ([]CoverageRow, error) {
	t, err := rows()
	if err != nil {
		return nil, err
	}
	var list []CoverageRow
	for line := range strings.Lines(methods) {
		var r CoverageRow
		var versions string
		if _, err := fmt.Sscan(line, &r.Opnum, &r.Name, &r.Section, &versions); err != nil {
			return nil, fmt.Errorf("list of methods: %q: %w", line, err)
		}
		if r.Name == "-" {
			continue
		}
		r.V2 = strings.Contains(versions, "2")
		o := t.find(r.Opnum, 3)
		r.Done = o != nil && o.name == r.Name
		list = append(list, r)
	}
	return list, nil
}

// WriteCoverage writes the coverage as a Markdown table.
func WriteCoverage(w io.Writer) error {
	list, err := Coverage()
	if err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString("| opnum | method | section | versions | state |\n| ---: | --- | --- | --- | --- |\n")
	var done, doneV2, v2 int
	for _, r := range list {
		versions, state := "3", "todo"
		if r.V2 {
			versions = "2, 3"
			v2++
		}
		if r.Done {
			state = "done"
			done++
			if r.V2 {
				doneV2++
			}
		}
		fmt.Fprintf(&b, "| %d | Api%s | %s | %s | %s |\n", r.Opnum, r.Name, r.Section, versions, state)
	}
	fmt.Fprintf(&b, "\nVersion 3: %d of %d methods done; version 2: %d of %d.\n", done, len(list), doneV2, v2)
	_, err = io.WriteString(w, b.String())
	return err
}
