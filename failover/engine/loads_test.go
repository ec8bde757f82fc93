package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"clusd/clusdb/quorum"
	"clusd/failover"
)

// A tally that follows the changes agrees with a count of all resources.
func TestTallyFollowsChanges(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 2)), &failover.State{}
	s.Config.Resources, s.Live.Resources = map[string]*failover.ResourceConfig{}, map[string]*failover.ResourceLive{}
	w := weighing{tally: newTally(s, "g0")}
	for round := range 2000 {
		id := fmt.Sprint("r", r.IntN(12))
		s.Config.Resources[id] = &failover.ResourceConfig{Group: fmt.Sprint("g", r.IntN(4)), Role: r.IntN(4) == 0, Clone: []string{"", "db"}[r.IntN(2)]}
		s.Live.Resources[id] = &failover.ResourceLive{At: []*failover.Place{nil, {Node: 1}, {Node: 2}}[r.IntN(3)]}
		if r.IntN(8) == 0 {
			delete(s.Config.Resources, id)
		}
		s.Changed.Resources = map[string]bool{id: true}
		w.note(s, failover.Event{Kind: failover.EventResult})
		for node := uint32(1); node <= 2; node++ {
			want, groups := quorum.Load{}, map[string]bool{"g0": true}
			for other, c := range s.Config.Resources {
				if at := s.Live.Resources[other].At; at == nil || at.Node != node || c.Clone != "" && !c.Role {
					continue
				}
				if groups[c.Group] = true; c.Role {
					want.Primaries++
				}
			}
			if want.Groups = len(groups) - 1; w.tally.loads[node] != want {
				t.Fatalf("round %d: node %d has %+v, want %+v", round, node, w.tally.loads[node], want)
			}
		}
	}
}
