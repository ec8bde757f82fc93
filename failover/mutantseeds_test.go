package failover

import (
	"iter"
	"testing"
)

// knownSeeds has a seed that notices a mutant, by subtest, for mutants that few seeds notice. If a
// change of the planner outdates an entry, the test only takes longer. -v prints the new seed.
var knownSeeds = map[string]uint64{
	"TestCloneLineageMutants/a_new_replica_counts_at_once":                    24,
	"TestCloneLineageMutants/deaths_are_noticed_in_order":                     53,
	"TestCloneLineageMutants/each_death_is_noticed_at_once":                   24,
	"TestCloneMutants/a_deleted_role_counts_as_demoted":                       13,
	"TestCloneNoticeMutants/a_promotion_ignores_a_repair":                     38,
	"TestMigrationMutants/a_lost_source_has_handed_the_memory_over":           23,
	"TestMutants/UnfencedDiskTakeover_overrides_WaitForPowerOff":              17,
	"TestMutants/a_copy_that_was_stopping_is_forgotten_with_its_node":         23,
	"TestMutants/a_move_forgets_what_a_client_took_offline":                   126,
	"TestMutants/a_shorter_stop_time_counts_before_the_node_has_confirmed_it": 38,
}

// mutantSeeds yields count seeds from first on, and begins with the subtest's known seed. The
// caller stops at the seed that notices its mutant.
func mutantSeeds(t *testing.T, first, count uint64) iter.Seq[uint64] {
	t.Helper()
	skipped := max(knownSeeds[t.Name()], first) - first
	return func(yield func(uint64) bool) {
		for i := range count {
			seed := first + (skipped+i)%count
			if !yield(seed) {
				t.Logf("seed %d notices it, after %d others", seed, i)
				return
			}
		}
	}
}
