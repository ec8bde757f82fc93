package clones

import "testing"

func TestSwitchoverGoal(t *testing.T) {
	for promoted, fails := range map[string]bool{"OLD": true, "TARGET": false, "THIRD": true} {
		if p, f := SwitchedFrom("OLD", "target")(&Clone{Promoted: []string{promoted}}); (p.State == Failed) != fails {
			t.Errorf("with the primary on %s: %v", promoted, f)
		}
	}
}
