package choices

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// Only a node with a complete list can be said to lack an entry.
func TestMerge(t *testing.T) {
	got := Merge([]Report{
		{"A", Answer{Entries: []Entry{{"web", 0}, {"disk", 1}}}},
		{"B", Answer{Entries: []Entry{{"disk", 2}}}},
		{"C", Answer{Entries: []Entry{{"disk", 1}}, Fault: "cut short"}},
	})
	const want = "{[{{disk 1} [A C] [B]} {{disk 2} [B] [A]} {{web 0} [A] [B]}] [{C cut short}]}"
	if fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestAnswerIsBounded(t *testing.T) {
	entries := []Entry{{Name: strings.Repeat("a", maxNameBytes+1)}, {Name: "b0000"}}
	for i := range MaxEntries + 1 {
		entries = append(entries, Entry{Name: fmt.Sprintf("b%04d", i)})
	}
	var a Answer
	if err := json.Unmarshal(Encode(entries, nil), &a); err != nil {
		t.Fatal(err)
	}
	if len(a.Entries) != MaxEntries || !strings.HasSuffix(a.Fault, "ends at b0999") {
		t.Errorf("%d entries, with the fault %q", len(a.Entries), a.Fault)
	}
}
