//go:build system || long

package shapes

import (
	"flag"
	"os"
	"testing"

	"clusd/internal/testkit/testnode"
)

var update = flag.Bool("update", false, "rewrite clusd.csv")

// The table has the shapes of a real node, which has an engine and all built-in types.
func TestBuiltInShapes(t *testing.T) {
	node := testnode.StartCluster(t, testnode.Program(t, "clusd"), "--nodes", "1", "--user", "admin", "--password", password).Nodes[0]
	server := Server{Host: node.Host(), User: "admin", Password: password}
	populate(t, connect(t, server), "A") // the survey takes the first names
	s, err := read(t.Context(), server)
	must(t, err)
	table := formatTable(t, s.shapes)
	if *update {
		must(t, os.WriteFile("clusd.csv", []byte(table), 0o644))
		return
	}
	report, err := Compare(t.Context(), server)
	must(t, err)
	if table != builtInTable {
		t.Fatalf("clusd.csv is stale: run go test -tags system ./internal/frontend/shapes -run TestBuiltInShapes -update\n%s", text(t, report))
	}
	if report.compared != len(s.shapes) || report.Differing() > 0 || report.withheld > 0 {
		t.Errorf("clusd differs from itself, in %d answers:\n%s", len(s.shapes), text(t, report))
	}
}
