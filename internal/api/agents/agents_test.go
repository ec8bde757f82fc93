package agents

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the tables of the manual")

func TestStatuses(t *testing.T) {
	for _, test := range []struct {
		name                        string
		promotable, refused, warned bool
	}{
		{"ocf:heartbeat:pgsql", true, false, false},
		{"OCF:heartbeat:RabbitMQ-cluster", false, true, false},
		{"ocf:heartbeat:pingd", false, true, false},
		{"ocf:heartbeat:mysql", false, false, true},
		{"ocf:site:own", true, false, true},
		{"ocf:site:own", false, false, false},
		{"Generic Application", true, false, false},
	} {
		if refusal, warning := Refusal(test.name), Warning(test.name, test.promotable); (refusal != "") != test.refused || (warning != "") != test.warned {
			t.Errorf("%+v: refusal %q, warning %q", test, refusal, warning)
		}
	}
	for _, a := range table {
		if Find(a.Type) != a || a.Note == "" || a.Status == "" || a.PacemakerOnly && a.Status != Refused {
			t.Errorf("the row %+v is repeated or incomplete", a)
		}
	}
}

func TestDocument(t *testing.T) {
	const page = "../../../docs/reference/agents.md"
	const begin, end = "<!-- generated: go test ./internal/api/agents -update -->\n", "<!-- end -->\n"
	var want strings.Builder
	for _, part := range []struct {
		status        Status
		title, column string
	}{{Tested, "Tested", "service"}, {Untested, "Untested", "note"}, {Refused, "Refused", "reason"}} {
		fmt.Fprintf(&want, "\n## %s\n\n| agent | %s |\n|---|---|\n", part.title, part.column)
		for _, a := range table {
			if a.Status == part.status {
				fmt.Fprintf(&want, "| `%s` | %s |\n", a.Type, a.Note)
			}
		}
	}
	want.WriteString("\n")
	text, err := os.ReadFile(page)
	before, rest, begins := strings.Cut(string(text), begin)
	got, after, ends := strings.Cut(rest, end)
	switch {
	case !begins || !ends:
		t.Fatalf("%s has no generated part: %v", page, err)
	case *update:
		if err = os.WriteFile(page, []byte(before+begin+want.String()+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want.String():
		t.Errorf("%s is out of date: run this test with -update", page)
	}
}
