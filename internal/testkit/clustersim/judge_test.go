package clustersim

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"clusd/internal/testkit/sequence"
)

// Each sequence leaves a state in which it is easy to claim too much.
func TestJudgeAimed(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		sequence         string
		losses, commands int // at least
	}{
		{"nodes=3: judge", 3, 0},
		{"nodes=3: drain 2; drain 3; maintain g1; judge", 2, 3},
		{"nodes=3: power-off 3; judge", 0, 0},
		{"nodes=3: drain 3; wait 2s; stall-disk follower; judge", 0, 0},
		{"nodes=3: drain 3; wait 2s; fill-disk 1; fill-disk 2; judge", 0, 0},
		{"nodes=3: cut-link 2,3; judge", 0, 0},
	} {
		t.Run(test.sequence, func(t *testing.T) {
			t.Parallel()
			if c := mustHold(t, parse(t, test.sequence)); c.Losses < test.losses || c.Commands < test.commands {
				t.Errorf("only %d losses and %d commands were tried", c.Losses, c.Commands)
			}
		})
		if testing.Short() {
			break
		}
	}
}

// TestJudgeSeeds judges the cluster in the middle of $SEEDS random sequences from $SEED on.
func TestJudgeSeeds(t *testing.T) {
	t.Parallel()
	count := uint64(judgeSeeds)
	if os.Getenv("SEED") != "" || testing.Short() {
		count = 1
	}
	first, count := fromEnvironment(t, "SEED", 1), fromEnvironment(t, "SEEDS", count)
	var losses, commands atomic.Int64
	t.Cleanup(func() {
		t.Logf("%d seeds: %d losses and %d commands were tried", count, losses.Load(), commands.Load())
		if count >= judgeSeeds && losses.Load() < int64(count)/2 {
			t.Error("the reports have hardly claimed anything")
		}
	})
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) {
			t.Parallel()
			shape := sequence.DrawShape(seed)
			shape.Nodes = min(shape.Nodes, judgeNodes)
			s := sequence.Draw(seed, shape, sequence.Simulation)
			s.Steps = append(s.Steps[:1+int(seed)%len(s.Steps)], sequence.Step{Verb: sequence.Judge})
			c := mustHold(t, s)
			losses.Add(int64(c.Losses))
			commands.Add(int64(c.Commands))
		})
	}
}
