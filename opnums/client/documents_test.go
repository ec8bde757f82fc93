package client

import (
	"encoding/csv"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"clusd/opnums/win32"
)

var update = flag.Bool("update", false, "write the files that tests compare with")

// checkDocument compares the generated part of a page with want. With -update, it rewrites that
// part.
func checkDocument(t *testing.T, name, test, want string) {
	t.Helper()
	path := "../../docs/" + name
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- generated: go test ./opnums/client -run "+test+" -update -->\n", "<!-- end -->\n"
	before, rest, ok1 := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		t.Fatalf("%s has no %q and %q", path, begin, end)
	}
	want = before + begin + want + end + after
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(text) {
		t.Errorf("%s is not current: run go test ./opnums/client -run %s -update", path, test)
	}
}

// Every code of package win32 has an explanation, and docs/errors.md lists them all.
func TestErrorsDocument(t *testing.T) {
	for _, code := range win32.Known() {
		if _, ok := explanations[code]; !ok {
			t.Errorf("%s (%d) has no explanation", code, code)
		}
	}
	var b strings.Builder
	b.WriteString("| code | name | meaning | next step |\n|---:|---|---|---|\n")
	for _, e := range Explanations() {
		if e.Next == "" {
			t.Errorf("%s does not say what to do next", e.Name)
		}
		fmt.Fprintf(&b, "| %d | `%s` | %s | %s |\n", e.Code, e.Name, e.Means, e.Next)
	}
	checkDocument(t, "errors.md", "TestErrorsDocument", b.String())
}

// docs/properties.md lists the properties of the server's schema with their descriptions.
func TestPropertiesDocument(t *testing.T) {
	f, err := os.Open("../property/table/properties.csv")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r := csv.NewReader(f)
	r.Comment = '#'
	rows, err := r.ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	// The server defines this property in code, because the schema has no private properties of
	// groups.
	rows = append(rows, []string{"group", "groups", "CleanStopTime", "DWORD", "", "", "600000", "0"})
	classes := map[string]*Class{"cluster": Clusters, "node": Nodes, "group": Groups, "resource": Resources, "resourcetype": Types, "network": Networks, "netinterface": Interfaces}
	titles := map[string]string{"resourcetype": "type", "netinterface": "interface", "groupset": "group set"}
	kinds := map[string]string{"DWORD": "dword", "SZ": "string", "MULTI_SZ": "list", "EXPAND_SZ": "expand", "ULARGE_INTEGER": "qword", "LARGE_INTEGER": "qlong", "LONG": "long", "BINARY": "binary", "FILETIME": "time", "WORD": "word"}
	known := map[[2]string]bool{}
	var b strings.Builder
	last := ""
	for _, row := range sections(rows[1:]) {
		title := titles[row[0]]
		if title == "" {
			title = row[0]
		}
		if row[1] != "" {
			title = "private properties of " + row[1]
		}
		if title != last {
			fmt.Fprintf(&b, "\n## %s\n\n| property | type | min | max | default | meaning |\n|---|---|---|---|---|---|\n", title)
			last = title
		}
		kind := kinds[row[3]]
		if kind == "" {
			t.Errorf("%s %s: type %s has no word here", row[0], row[2], row[3])
		}
		if row[4] == "y" || row[4] == "same" {
			kind += ", read-only"
		}
		meaning := ""
		if class := classes[row[0]]; class != nil {
			meaning = Meaning(class, row[2])
			known[[2]string{class.Noun, strings.ToLower(row[2])}] = true
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s |\n", row[2], kind, row[5], row[6], strings.TrimPrefix(row[7], "-"), meaning)
	}
	for m := range meanings() {
		if !known[m] {
			t.Errorf("%s %s has a meaning and is no property", m[0], m[1])
		}
	}
	checkDocument(t, "properties.md", "TestPropertiesDocument", strings.TrimPrefix(b.String(), "\n"))
}

// sections groups rows by class and type, in order of first appearance, and sorts each group by
// name.
func sections(rows [][]string) [][]string {
	var order []string
	of := map[string][][]string{}
	for _, r := range rows {
		key := r[0] + "/" + r[1]
		if of[key] == nil {
			order = append(order, key)
		}
		of[key] = append(of[key], r)
	}
	var all [][]string
	for _, key := range order {
		slices.SortFunc(of[key], func(a, b []string) int { return strings.Compare(strings.ToLower(a[2]), strings.ToLower(b[2])) })
		all = append(all, of[key]...)
	}
	return all
}
