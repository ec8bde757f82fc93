package failover

import (
	"maps"
	"testing"
)

// Placement looks at the groups that were edited since its last choice, not at all that a step has changed.
func TestPlacementIsLinear(t *testing.T) {
	t.Parallel()
	visits := func(groups int) int {
		s := threeNodes(groups, 1)
		before := s.agenda.filings
		drainInBatches(s)
		return s.agenda.filings - before
	}
	if few, many := visits(60), visits(600); few == 0 || many > 12*few {
		t.Errorf("the load is updated %d times in a drain of 60 groups, and %d times for 600", few, many)
	}
}

// Each choice within a step sees the earlier ones.
func TestLoadFollowsEdits(t *testing.T) {
	t.Parallel()
	s := threeNodes(9, 1)
	s.begin(Event{})
	for i, g := range s.index.groups {
		if to := uint32(1 + i%2); i%3 == 0 {
			s.transfer(g, to, &Move{Kind: MoveNodeLoss})
		} else {
			s.startMove(g, &Move{Kind: MoveClient, To: to})
		}
		want := map[uint32]int{}
		for _, other := range s.index.groups[1:] {
			want[s.whereabouts(other)]++
		}
		got := s.loadWithout(s.index.groups[0])
		maps.DeleteFunc(got, func(_ uint32, groups int) bool { return groups == 0 })
		if !maps.Equal(got, want) {
			t.Fatalf("after the move of %s, the load is %v, want %v", g, got, want)
		}
	}
}
