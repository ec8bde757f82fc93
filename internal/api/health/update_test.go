package health

import "testing"

func TestUpgradeDefersRevealedWarnings(t *testing.T) {
	running := []byte(`{"token":"t","left":["N1"]}`)
	trouble := func(kind Kind) []ResourceReport {
		return []ResourceReport{{Name: "web", Node: "N1", Troubles: []Trouble{{Kind: kind, Text: "a fault"}}}}
	}
	machine := Witness{Name: "W", Machine: true, Problem: "it is off"}
	store := Witness{Name: "W", Problem: "it is off"}
	for name, c := range map[string]struct {
		facts Snapshot
		well  bool
	}{
		"a resource in danger": {Snapshot{Update: running, Upgrading: true, Reports: trouble(InDanger)}, true},
		"a witness machine":    {Snapshot{Update: running, Upgrading: true, Witness: machine}, true},
		"a witness on storage": {Snapshot{Update: running, Upgrading: true, Witness: store}, false},
		"an outage":            {Snapshot{Update: running, Upgrading: true, Reports: trouble(CannotServe)}, false},
		"without an update":    {Snapshot{Upgrading: true, Reports: trouble(InDanger)}, false},
		"without an upgrade":   {Snapshot{Update: running, Reports: trouble(InDanger)}, false},
	} {
		r := Assess(c.facts)
		if r.Well != c.well || c.well && len(r.Notes) != 2 {
			t.Errorf("%s: problems %q, notes %q", name, Lines(r.Problems), Lines(r.Notes))
		}
	}
}
