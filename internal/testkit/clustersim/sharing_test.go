package clustersim

import (
	"fmt"
	"testing"

	"clusd/internal/testkit/sequence"
)

// The nodes notice within 5 s that they do not share the store. No later fault may then run a
// resource twice, and the store has its vote again after the repair.
func TestUnsharedWitness(t *testing.T) {
	t.Parallel()
	list := []string{
		"nodes=2 witness=store: split-witness all; wait 5s; split 1; wait 4s",
		"nodes=2 witness=store: split-witness follower; wait 5s; split 1; wait 4s",
		"nodes=2 witness=store: fork-witness leader; wait 5s; split 1; wait 4s",
		"nodes=4 witness=store: fork-witness 3,4; wait 5s; split 3,4; wait 4s",
		// The fault and its repair interrupt nothing.
		"nodes=2 witness=store: split-witness leader; wait 6s; merge-witness all; wait 12s; fork-witness follower; wait 6s",
		// A restart forgets the missed writes. The store must still get no vote.
		"nodes=2 witness=store: split-witness all; wait 5s; power-off all; start all; wait 4s; split 1; wait 4s",
		// A node returns with another view.
		"nodes=2 witness=store: stop 2; wait 3s; fork-witness 2; start 2; wait 3s; split 1; wait 4s",
		// The change of votes cannot commit, so the nodes themselves must stop asking the store.
		"nodes=2 witness=store: stall-disk all; split-witness all; wait 5s; split 1; repair-disk all; wait 4s",
	}
	if testing.Short() {
		list = list[:1]
	}
	for i, text := range list {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			mustHold(t, parse(t, text))
		})
	}
}

// TestSeedsAfterSplit runs random sequences on two nodes that have noticed a split of their store.
func TestSeedsAfterSplit(t *testing.T) {
	t.Parallel()
	first, count := fromEnvironment(t, "SEED", 1), fromEnvironment(t, "SEEDS", max(defaultSeeds/10, 1))
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) {
			t.Parallel()
			fault := []string{"split-witness all", "split-witness 2", "fork-witness 1"}[seed%3]
			s := parse(t, "nodes=2 witness=store: "+fault+"; wait 5s")
			s.Steps = append(s.Steps, sequence.Draw(seed, s.Shape, sequence.Simulation).Steps...)
			mustHold(t, s)
		})
	}
}
