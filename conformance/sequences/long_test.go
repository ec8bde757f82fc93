//go:build long

package sequences

import (
	"testing"
)

// TestRandom runs the sequences that SEED, SOAK and SEQUENCE select.
func TestRandom(t *testing.T) { suite.PlayRandom(t) }

// TestOtherRegressions runs the regressions for which TestSequences has no time.
func TestOtherRegressions(t *testing.T) {
	_, trials := regressions(t)
	suite.Play(t, trials)
}
