package shapes

import (
	"encoding/csv"
	"flag"
	"os"
	"strings"
	"testing"

	"clusd/internal/testkit/testnode"
	"clusd/opnums/client"
)

var update = flag.Bool("update", false, "rewrite clusd.csv")

const groupTypeUnknown = 9999

// populate creates a group set, and a group with a resource of each of Microsoft's types.
func populate(t *testing.T, c *client.Client, prefix string) {
	t.Helper()
	must(t, c.CreateGroupSet(prefix+" set"))
	must(t, c.CreateGroup(prefix+" group", groupTypeUnknown))
	for _, name := range windowsTypes {
		must(t, c.CreateResource(prefix+" group", prefix+" "+name, name))
	}
}

func formatTable(t *testing.T, all []shape) string {
	t.Helper()
	rows := [][]string{strings.Split(columns, ",")}
	for _, s := range all {
		var properties []string
		for _, p := range s.properties {
			properties = append(properties, strings.TrimSuffix(p.name+":"+p.format, ":"))
		}
		rows = append(rows, []string{s.subject, s.call, s.result, s.form, s.empty, s.tail, strings.Join(properties, "|")})
	}
	var b strings.Builder
	must(t, csv.NewWriter(&b).WriteAll(rows))
	return b.String()
}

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
		t.Fatalf("clusd.csv is stale: run go test ./internal/frontend/shapes -run TestBuiltInShapes -update\n%s", text(t, report))
	}
	if report.compared != len(s.shapes) || report.Differing() > 0 || report.withheld > 0 {
		t.Errorf("clusd differs from itself, in %d answers:\n%s", len(s.shapes), text(t, report))
	}
}
