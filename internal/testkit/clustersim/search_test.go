//go:build system || long

package clustersim

import "testing"

// The random sequences of CI are enough to find a defect of each promise.
func TestSeedsFindMutants(t *testing.T) {
	t.Parallel()
	checks := map[Mutant]Check{LyingDisk: NothingLost}
	if !testing.Short() {
		checks[LateGuardian], checks[EarlyDown] = NeverTwice, NeverTwice
	}
	for mutant, check := range checks {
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
