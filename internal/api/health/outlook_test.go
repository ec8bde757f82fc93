package health

import "testing"

func TestOutlookOfLosses(t *testing.T) {
	one := Casualty{Group: "a", Cause: LossOwners, Why: "it has no other possible owner", Chosen: true}
	const keeps = "keeps quorum if any one node is lost"
	for _, test := range []struct {
		change func(s *Snapshot)
		want   string
	}{
		{func(*Snapshot) {}, "survives the loss of any one node"},
		{func(s *Snapshot) { s.Losses = s.Losses[1:] }, keeps + "; whether all groups would run again is not known"},
		{
			func(s *Snapshot) { s.Losses[0].Groups = []Casualty{one} },
			keeps + `, but without N1, "a" would stay down, because it has no other possible owner`,
		},
		{
			func(s *Snapshot) { s.Losses[1].Groups = []Casualty{one, {Group: "b", Primary: "pg", Why: "another"}} },
			keeps + `, but without N2, "a" and the primary of "pg" would stay down (see clusctl whatif down N2)`,
		},
		{func(s *Snapshot) { s.Losses[1].Unknown = "group a is moving" }, "may not survive the loss of N2, because group a is moving"},
		{func(s *Snapshot) { s.Nodes[0].Disk = DiskStalled }, "may not survive the loss of N2, because the disk of N1 is stalled"},
		{func(s *Snapshot) { s.Nodes[1].Unreachable = true }, "may not survive the loss of N1, because N1 cannot reach N2"},
	} {
		s := Snapshot{Node: "N1"}
		for _, name := range []string{"N1", "N2", "N3"} {
			s.Nodes, s.Losses = append(s.Nodes, Node{Name: name, State: "Up", KeepsQuorum: true}), append(s.Losses, Loss{Node: name})
		}
		test.change(&s)
		r := Assess(s)
		if r.NextFailure != test.want || r.SurvivesAny != (test.want == "survives the loss of any one node") {
			t.Errorf("got %q and %t, want %q", r.NextFailure, r.SurvivesAny, test.want)
		}
		if s.Nodes[0].Disk == "" && !r.Well {
			t.Errorf("a risk is no problem, but there are %q", Lines(r.Problems))
		}
	}
}
