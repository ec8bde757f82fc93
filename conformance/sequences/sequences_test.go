//go:build system || long

package sequences

import (
	"os"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// seedsPerCluster is the number of consecutive seeds that share a shape, and therefore a cluster.
const seedsPerCluster = 8

func draw(seed uint64) sequence.Sequence {
	return sequence.Draw(seed, sequence.DrawShape(seed/seedsPerCluster), sequence.RealNodes)
}
