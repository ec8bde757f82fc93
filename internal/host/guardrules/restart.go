package guardrules

import (
	"slices"
	"time"
)

// RestartWait is how long a guardian keeps guests frozen for the next clusd after one has died. The
// safety of a thaw does not depend on it.
const RestartWait = 10 * time.Second

// WaitForRestart returns the groups that the guardian freezes when clusd has died. They consist of
// guests and their disks. Any other resource is quicker to fail over than to wait for clusd.
func WaitForRestart(s Situation) (groups [][]string) {
	if !s.CanSuspend || s.Lease.Ending(s.Now) { // a freeze writes, so it needs the lease
		return nil
	}
	other := func(r Resource) bool { return r.Part == "" || r.StopTime > 0 }
	for _, group := range s.runningGroups() {
		if !slices.ContainsFunc(group, other) && Obstacle(group) < 0 {
			groups = append(groups, idsOf(group))
		}
	}
	return groups
}
