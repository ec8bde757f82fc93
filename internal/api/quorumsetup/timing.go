package quorumsetup

import (
	"fmt"
	"time"

	"clusd/internal/api/timing"
)

// budgetStep is the unit to which a measured latency is rounded up.
const budgetStep = 25 * time.Millisecond

// Timing is what a store needs of the cluster's timing.
type Timing struct {
	Budget time.Duration // the time allowed for one operation
	Change string        // explains how the timing must change; empty if the timing fits
}

// Fit returns the timing for a store whose kind usually needs least for an operation, and which the
// nodes have measured. It fails if no timing fits.
func Fit(now timing.Values, least time.Duration, probes []Probe) (Timing, error) {
	t := Timing{Budget: least}
	why := fmt.Sprintf("this kind of store needs %v for an operation", least)
	for _, p := range probes {
		if p.Latency > t.Budget {
			t.Budget = (p.Latency + budgetStep - 1).Truncate(budgetStep)
			why = fmt.Sprintf("the store takes %v to answer %s", p.Latency.Round(time.Millisecond), p.Node)
		}
	}
	fit, err := now.Fit(t.Budget)
	if err != nil {
		return t, fmt.Errorf("%s, which is too slow for any timing: choose a closer store", why)
	}
	if fit == now {
		return t, nil
	}
	before, err := now.Constants(false)
	if err != nil {
		return t, err
	}
	after, err := fit.WitnessConstants(false, t.Budget)
	if err != nil {
		return t, err
	}
	before, after = before.ForNodes(len(probes)), after.ForNodes(len(probes))
	t.Change = fmt.Sprintf("%s, which is too slow for the lease of %v; with SameSubnetThreshold=%d, "+
		"a dead node is replaced within %v instead of %v",
		why, before.Length, fit.SameSubnetThreshold, timing.Takeover(after), timing.Takeover(before))
	return t, nil
}
