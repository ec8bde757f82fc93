package main

import (
	"slices"
	"strings"
	"testing"
)

// The protocol carries no reason, so clusctl applies the rule itself, also in a dry run.
func TestInvalidNamesAreExplained(t *testing.T) {
	s := &server{}
	host := s.start(t)
	for _, command := range [][]string{
		{"group", "create"}, {"groupset", "create"}, {"group", "rename", "A"}, {"resource", "rename", "a"}, {"network", "rename", "N"},
	} {
		for name, cause := range map[string]string{"a\nb": "contains a line break", " ": "is blank", strings.Repeat("x", 100_000): "has 100000 characters"} {
			for _, dry := range []string{"--dry-run=false", "--dry-run"} {
				_, err := clusctl(t, host, slices.Concat(command, []string{name, dry})...)
				if err == nil || !strings.Contains(err.Error(), cause) || len(err.Error()) > 200 {
					t.Errorf("%s %s: got %.300v, want %q", command, dry, err, cause)
				}
			}
		}
	}
	if calls := s.calls(); strings.Contains(calls, "Create") || strings.Contains(calls, "ApiSet") {
		t.Errorf("the server was asked for a change:\n%.2000s", calls)
	}
}
