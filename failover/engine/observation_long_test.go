//go:build long

package engine

import (
	"testing"

	"clusd/failover"
)

// More observations than the history has slots displace no decision, and leave no gap.
func TestObservationsDisplaceNoDecisions(t *testing.T) {
	observing(t, 1, func(w *world, news func(*machine) []*Entry) {
		m := w.list[0]
		before := len(m.answer(`{"kind":"history"}`).History)
		const rounds = historySlots/2 + 50
		for range rounds {
			m.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: "g"})
			m.until(failover.GroupOffline, 1)
			m.do(online("g"))
			m.until(failover.GroupOnline, 1)
		}
		observations, after := len(news(m)), len(m.answer(`{"kind":"history"}`).History)
		if observations != 2*rounds || after != before || before == 0 {
			w.t.Errorf("%d observations; %d decisions before them, and %d after them", observations, before, after)
		}
	})
}
