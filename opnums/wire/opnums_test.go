package wire

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"clusd/msrpc/ndr"
)

// specified is one method, parsed from a line of ../testdata/opnums.txt.
type specified struct {
	opnum          uint16
	api            string
	versions, sect string
}

func readOpnums(t *testing.T) []specified {
	t.Helper()
	text, err := os.ReadFile("../testdata/opnums.txt")
	if err != nil {
		t.Fatal(err)
	}
	var all []specified
	for line := range strings.Lines(string(text)) {
		var s specified
		if _, err := fmt.Sscan(line, &s.opnum, &s.api, &s.sect, &s.versions); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if s.api != "-" { // reserved
			s.api = "Api" + s.api
			all = append(all, s)
		}
	}
	return all
}

// TestMethods compares the list of the tests with that of the specification.
func TestMethods(t *testing.T) {
	got := map[string]bool{}
	for i := range methods {
		m := &methods[i]
		for _, v := range m.Versions() {
			got[fmt.Sprintf("%d %d %s", v, m.Opnum, m.API)] = true
		}
		for _, v := range []any{m.In, m.Out} {
			if err := ndr.Check(reflect.New(reflect.TypeOf(v)).Interface()); err != nil {
				t.Errorf("%s: %v", m.API, err)
			}
		}
	}
	counts := map[string]int{}
	for _, s := range readOpnums(t) {
		for v := range strings.SplitSeq(s.versions, "") {
			counts[v]++
			row := fmt.Sprintf("%s %d %s", v, s.opnum, s.api)
			if !got[row] {
				t.Errorf("version, opnum and name %s are not in the list", row)
			}
			delete(got, row)
		}
	}
	for row := range got {
		t.Errorf("version, opnum and name %s are not in the specification", row)
	}
	if counts["2"] != 108 || counts["3"] != 167 {
		t.Errorf("methods of each version: %v, want 108 of 2 and 167 of 3", counts)
	}
}

// TestComments parses the source files. Each method must have its two structs, their comments must
// give the specification's opnum and section, and no other struct may claim to be one of them.
func TestComments(t *testing.T) {
	docs := typeDocs(t)
	for _, s := range readOpnums(t) {
		name := goName(s.api)
		in := fmt.Sprintf("%sIn is the request of %s, opnum %d ([MS-CMRP] %s).", name, s.api, s.opnum, s.sect)
		if got := docs[name+"In"]; !strings.HasPrefix(got, in) {
			t.Errorf("comment is %q, want %q", got, in)
		}
		out := fmt.Sprintf("%sOut is the response of %s.", name, s.api)
		if got := docs[name+"Out"]; !strings.HasPrefix(got, out) {
			t.Errorf("comment is %q, want %q", got, out)
		}
		delete(docs, name+"In")
		delete(docs, name+"Out")
	}
	delete(docs, "SetGroupNodeListV2In")
	for name := range docs {
		if strings.HasSuffix(name, "In") || strings.HasSuffix(name, "Out") {
			t.Errorf("%s belongs to no method", name)
		}
	}
}

// goName returns the Go name of a method: without the Api prefix, and with initialisms in capitals.
func goName(api string) string {
	name := strings.TrimPrefix(api, "Api")
	if base, ok := strings.CutSuffix(name, "Id"); ok {
		return base + "ID"
	}
	return name
}

// typeDocs returns the comment of every type of the package, on one line.
func typeDocs(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	docs := map[string]string{}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			g, ok := d.(*ast.GenDecl)
			if !ok || g.Tok != token.TYPE {
				continue
			}
			for _, spec := range g.Specs {
				docs[spec.(*ast.TypeSpec).Name.Name] = strings.Join(strings.Fields(g.Doc.Text()), " ")
			}
		}
	}
	return docs
}
