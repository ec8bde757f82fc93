//go:build system || long

package clustersim

import "testing"

// The random sequences of CI are enough to find the first three mutants.
func TestSeedsFindMutants(t *testing.T) {
	t.Parallel()
	list := mutants[:3]
	if testing.Short() {
		list = list[:1]
	}
	for _, m := range list {
		mutant, check := m.Mutant, m.Check
		t.Run(string(mutant), func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= ciSeeds; seed++ {
				if notices(t, ofSeed(seed), mutant, check) {
					t.Logf("SEED=%d finds it", seed)
					return
				}
			}
			t.Errorf("after %d seeds it still seems that %s", ciSeeds, check)
		})
	}
}
