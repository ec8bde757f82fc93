package quorum

import "testing"

// Some survivor that can lead must reach a majority.
func TestSurvivesWithCuts(t *testing.T) {
	for _, test := range []struct {
		nodes    []uint32
		cuts     []Cut
		survives bool // the loss of node 1
	}{
		{[]uint32{1, 2, WitnessNode}, []Cut{{2, WitnessNode}}, false},
		{[]uint32{1, 2, WitnessNode}, []Cut{{1, WitnessNode}}, true},
		{[]uint32{1, 2, 3}, []Cut{{3, 2}}, false},
		{[]uint32{1, 2, 3, 4, 5}, []Cut{{2, 3}, {2, 4}}, true},
		{[]uint32{1, 2, 3, 4, WitnessNode}, []Cut{{2, 3}, {2, 4}, {3, 4}}, false},
	} {
		q := Quorum{Cuts: test.cuts}
		for _, n := range test.nodes {
			q.Votes = append(q.Votes, Vote{Node: n, Witness: n == WitnessNode, Votes: true, Live: true})
		}
		if q.SurvivesDown(1) != test.survives {
			t.Errorf("%+v", test)
		}
	}
}
