package health

import (
	"slices"
	"testing"
)

// A restriction names its resource and the step, but is no problem, and so raises no alert.
func TestRestrictionIsOnlyANote(t *testing.T) {
	s := Snapshot{Reports: []ResourceReport{{
		Name: "Files", Node: "N1", Troubles: []Trouble{{Kind: Restricted, Text: "guests cannot list its shares", Advice: "set an option"}},
	}}}
	want := []string{`resource "Files" restricts its clients on N1: guests cannot list its shares; set an option`}
	if r := Assess(s); !r.Well || !slices.Equal(Lines(r.Notes), want) || len(ProblemsOf(s)) != 0 {
		t.Errorf("problems %q, notes %q", Lines(r.Problems), Lines(r.Notes))
	}
}
