package schema

import (
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/timing"
)

// ValWitnessLatencyBudget is the value of the root key that holds the time allowed for one
// operation on the witness store, in milliseconds. It is absent without such a witness.
const ValWitnessLatencyBudget = "WitnessLatencyBudget"

// WitnessBudget returns ValWitnessLatencyBudget, or 0.
func WitnessBudget(tx *registry.Tx) (time.Duration, error) {
	ms, err := tx.DWord(registry.Root, ValWitnessLatencyBudget, 0)
	return time.Duration(ms) * time.Millisecond, err
}

// SetWitnessBudget sets ValWitnessLatencyBudget, and raises the heartbeat thresholds as far as that
// requires. A budget of 0 deletes the value, and leaves the thresholds as they are.
func SetWitnessBudget(tx *registry.Tx, budget time.Duration) error {
	if budget == 0 {
		if old, err := WitnessBudget(tx); err != nil || old == 0 {
			return err
		}
		return tx.DeleteValue(registry.Root, ValWitnessLatencyBudget)
	}
	budget = (budget + time.Millisecond - 1).Truncate(time.Millisecond)
	h, err := ReadHeartbeat(tx)
	if err != nil {
		return err
	}
	fit, err := timing.Values(h).Fit(budget)
	if err != nil {
		return err
	}
	if fit.SameSubnetThreshold != h.SameSubnetThreshold {
		err = tx.SetDWord(registry.Root, ValSameSubnetThreshold, fit.SameSubnetThreshold)
	}
	return errors.Join(err, tx.SetDWord(registry.Root, ValWitnessLatencyBudget, uint32(budget/time.Millisecond)))
}
