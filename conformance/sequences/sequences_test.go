//go:build system || long

package sequences

import (
	"os"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/timing"
	"clusd/internal/testkit/sequence"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// seedsPerCluster is the number of consecutive seeds that share a shape, and therefore a cluster.
const seedsPerCluster = 4

// draw alternates between one network and two. Most clusters have the default timing, under which
// faults last long enough for a silent outage.
func draw(seed uint64) sequence.Sequence {
	number := seed / seedsPerCluster
	shape := sequence.DrawShape(number)
	shape.Networks = 1 + int(number%sequence.MaxNetworks)
	if number%3 == 0 || shape.Nodes > 3 {
		shape.Timing = timing.Standard
	}
	return sequence.Draw(seed, shape, sequence.RealNodes)
}
