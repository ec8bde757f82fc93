package restypes

import (
	"flag"
	"fmt"
	"os"
	"reflect"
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
		if !reflect.DeepEqual(Find(strings.ToUpper(a.Type)), a) || (a.Note == "") != (a.Status == "") || a.PacemakerOnly && a.Status != Refused {
			t.Errorf("the row %+v is repeated or incomplete", a)
		}
	}
}

func TestDocument(t *testing.T) {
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
	checkPage(t, "agents.md", want.String())
}

func TestDocumentOfDisks(t *testing.T) {
	var builtIn, agents []string
	for _, row := range table {
		if row.WritesDisk && row.BuiltIn {
			builtIn = append(builtIn, row.Type)
		} else if row.WritesDisk {
			agents = append(agents, "`"+strings.TrimPrefix(row.Type, "ocf:heartbeat:")+"`")
		}
	}
	checkPage(t, "fencing.md", fmt.Sprintf("\n- Built-in types: %s.\n- OCF agents of any provider: %s.\n\n", strings.Join(builtIn, ", "), strings.Join(agents, ", ")))
}

// A copy of an agent under another provider inherits only that it writes a disk.
func TestOtherProviders(t *testing.T) {
	for name, disk := range map[string]bool{"OCF:site:virtualdomain": true, "ocf:site:pgsqlms": false, "ocf:site:": false, "ocf:heartbeat:": false, "Filesystem": false} {
		if got := Find(name); !reflect.DeepEqual(got, Facts{WritesDisk: disk}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func checkPage(t *testing.T, name, want string) {
	t.Helper()
	page := "../../../docs/reference/" + name
	const begin, end = "<!-- generated: go test ./internal/api/restypes -update -->\n", "<!-- end -->\n"
	text, err := os.ReadFile(page)
	before, rest, begins := strings.Cut(string(text), begin)
	got, after, ends := strings.Cut(rest, end)
	switch {
	case !begins || !ends:
		t.Fatalf("%s has no generated part: %v", page, err)
	case *update:
		if err = os.WriteFile(page, []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s is out of date: run this test with -update", page)
	}
}
