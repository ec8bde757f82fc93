package engine

import (
	"slices"
	"strings"

	"clusd/failover"
)

// restartLimits are the properties of a resource that say how often it is started again.
var restartLimits = []string{"RestartThreshold", "RestartPeriod", "RetryPeriodOnFailure", failover.ValueRepeatRetry}

// keepTrying returns the value of KeepTrying that applies to a resource. The limits that an
// administrator has set keep their meaning. A value is stored only if a client has set it.
func keepTrying(b valueMap, r *failover.ResourceConfig) uint32 {
	defaults := failover.DefaultResource()
	value := b.dword(failover.ValueKeepTrying, defaults.KeepTrying)
	stored := func(name string) bool {
		_, ok := b[strings.ToLower(name)]
		return ok
	}
	if value == failover.KeepTryingAuto && slices.ContainsFunc(restartLimits, stored) {
		return failover.KeepTryingNever
	}
	// A stored value cannot be removed, so one that equals the default must not block an explicit 1.
	if r.RepeatRetry || r.RetryPeriodOnFailure != defaults.RetryPeriodOnFailure {
		return failover.KeepTryingNever
	}
	return value
}
