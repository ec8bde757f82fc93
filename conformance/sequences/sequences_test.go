//go:build system || long

package sequences

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// parse reads a sequence for real nodes.
func parse(t *testing.T, line string) sequence.Sequence {
	t.Helper()
	s, err := sequence.Parse(line)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if !sequence.RealNodes.CanRun(s) {
		t.Fatalf("%s: only the simulation can run it", line)
	}
	return s
}

// seedsPerCluster is the number of consecutive seeds that share a shape, and therefore a cluster.
const seedsPerCluster = 8

func draw(seed uint64) trial {
	shape := sequence.DrawShape(seed / seedsPerCluster)
	return trial{fmt.Sprint("SEED=", seed), sequence.Draw(seed, shape, sequence.RealNodes)}
}

// playByShape runs the trials of each shape on one cluster.
func playByShape(t *testing.T, trials []trial) {
	t.Helper()
	for len(trials) > 0 {
		shape := trials[0].Shape
		playAll(t, shape, func() (trial, bool) {
			at := slices.IndexFunc(trials, func(tr trial) bool { return tr.Shape == shape })
			if at < 0 {
				return trial{}, false
			}
			tr := trials[at]
			trials = slices.Delete(trials, at, at+1)
			return tr, true
		})
	}
}
