//go:build long

package clustersim

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"clusd/internal/testkit/sequence"
)

const guestSeeds = 100

// TestGuestSeeds is TestSeeds with guests, which an administrator moves between the faults.
func TestGuestSeeds(t *testing.T) {
	t.Parallel()
	var resumes, boots atomic.Int64
	first, count := fromEnvironment(t, "SEED", 1), fromEnvironment(t, "SEEDS", guestSeeds)
	t.Cleanup(func() {
		t.Logf("%d seeds: %d resumptions, %d boots", count, resumes.Load(), boots.Load())
		if count >= ciSeeds && uint64(resumes.Load()) < count/2 {
			t.Error("the guests have hardly migrated")
		}
	})
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) {
			t.Parallel()
			r := mustHoldWithGuests(t, withMoves(ofSeed(seed)), true)
			resumes.Add(int64(r.Resumes))
			boots.Add(int64(r.Boots))
		})
	}
}

// withMoves returns a sequence that moves a guest before each wait.
func withMoves(s sequence.Sequence) sequence.Sequence {
	var steps []sequence.Step
	for i, step := range s.Steps {
		next := s.Steps[i+1:]
		namesSame := slices.ContainsFunc(next, func(later sequence.Step) bool { return slices.Contains(later.Targets, sequence.Same) })
		if step.Verb == sequence.Wait && !namesSame { // a move would change the meaning of "same"
			steps = append(steps, sequence.Step{Verb: sequence.Move, Group: 1 + len(steps)%2, Targets: []sequence.Target{sequence.Node(1 + i%s.Nodes)}})
		}
		steps = append(steps, step)
	}
	first := sequence.Step{Verb: sequence.Move, Group: 1, Targets: []sequence.Target{sequence.Follower}}
	s.Steps = append([]sequence.Step{first}, steps...)
	return s
}
