package resmon

import (
	"time"

	"clusd/resmon/guard"
)

// reportLate passes on stops that have outlasted the run lease.
func (m *Monitor) reportLate(stops ...guard.LateStop) {
	for _, s := range stops {
		m.events.add(Event{Kind: StoppedLate, Resource: s.ID, Duration: s.Took, Ago: max(time.Since(s.Ended), 0)})
	}
}
