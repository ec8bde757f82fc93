package health

import (
	"fmt"
	"slices"
	"testing"

	"clusd/internal/api/application"
)

func withApplications() *Snapshot {
	s := healthy()
	s.Losses = []Loss{{Node: "N1"}, {Node: "N2"}, {Node: "N3"}}
	s.Applications = []Application{
		{Name: "Shop", Fronts: []Front{{Group: "Shop", Node: "N1", Serves: true}}, Groups: []application.Group{{ID: "Shop"}}, Resources: []Part{{ID: "web"}}},
		{
			Name: "pg", Fronts: []Front{{Group: "DB", Node: "N1", Serves: true}}, Clones: []string{"pg"},
			Groups: []application.Group{{ID: "DB"}, {ID: "pg-N1"}, {ID: "pg-N2"}, {ID: "pg-N3"}},
		},
	}
	return s
}

// Each case has the health, the verdict on a failover and the number of problems, for Shop and for pg.
func TestApplications(t *testing.T) {
	trouble := func(kind Kind) func(*Snapshot) {
		return func(s *Snapshot) {
			s.Reports = []ResourceReport{{ID: "web", Name: "web", Node: "N1", Troubles: []Trouble{{Kind: kind}}}}
		}
	}
	for _, test := range []struct {
		name   string
		change func(*Snapshot)
		want   [2]string
	}{
		{"nothing", func(*Snapshot) {}, [2]string{"healthy yes 0", "healthy yes 0"}},
		{"offline", func(s *Snapshot) { s.Applications[0].Fronts = nil }, [2]string{"offline not-running 0", "healthy yes 0"}},
		{"a start", func(s *Snapshot) {
			s.stop("Shop", "Pending")
			s.Applications[0].Fronts[0].Serves = false
		}, [2]string{"starting not-running 0", "healthy yes 0"}},
		{"a failure", func(s *Snapshot) {
			s.stop("Shop", "Failed", crashed)
			s.Applications[0].Fronts[0].Serves = false
		}, [2]string{"down not-running 1", "healthy yes 0"}},
		{"it cannot serve", trouble(CannotServe), [2]string{"down yes 1", "healthy yes 0"}},
		{"an instance that it needs fails its check", func(s *Snapshot) {
			s.Applications[0].Fronts[0] = Front{Group: "Shop", Node: "N1", Refuses: true}
		}, [2]string{"down not-running 0", "healthy yes 0"}},
		{"it is in danger", trouble(InDanger), [2]string{"warning yes 1", "healthy yes 0"}},
		{"a standby is lost", func(s *Snapshot) {
			s.loseN3()
			s.Nodes[0].KeepsQuorum = false
		}, [2]string{"healthy no 0", "warning no 1"}},
		{"it has one possible owner", func(s *Snapshot) {
			s.Losses[0].Groups = []Casualty{{Group: "Shop", Why: "it has no other possible owner"}}
		}, [2]string{"healthy no 0", "healthy yes 0"}},
		{"the doubt about a database spares its neighbour", func(s *Snapshot) {
			s.Databases = []Database{{Name: "pg"}}
		}, [2]string{"healthy yes 0", "healthy unknown 0"}},
		{"no prediction", func(s *Snapshot) { s.Losses = nil }, [2]string{"healthy unknown 0", "healthy unknown 0"}},
	} {
		s := withApplications()
		test.change(s)
		var got []string
		for _, a := range Applications(*s) {
			got = append(got, fmt.Sprint(a.Health, " ", a.Failover.Verdict, " ", len(a.Problems)))
			if doubted := a.Failover.Verdict == application.No || a.Failover.Verdict == application.Unknown; doubted != (a.Failover.Why != "") {
				t.Errorf("%s: %+v", test.name, a.Failover)
			}
		}
		if !slices.Equal(got, test.want[:]) {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
