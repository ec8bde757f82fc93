//go:build system || long

package lease_test

import "testing"

// The simulation must detect each disabled rule within the given number of worlds. That shows that
// the checker can fail, and that every rule is needed.
func TestEveryRuleIsNeeded(t *testing.T) {
	cases := []struct {
		name    string
		without mutation
		within  uint64
	}{
		{"quorum round", mutation{round: true}, 500},
		{"round begun after the request", mutation{roundAfter: true}, 500},
		{"election wait", mutation{election: true}, 500},
		{"drift of clocks", mutation{drift: true}, 500},
		{"count from sending", mutation{sent: true}, 500},
		{"entry of the own term applied", mutation{ready: true}, 500},
		{"bar before proposing", mutation{bar: true}, 500},
		{"serve since", mutation{since: true}, 500},
		{"leave after the serve lease", mutation{leaveWait: true}, 500},
		{"down after the run lease", mutation{downWait: true}, 500},
		{"stable as far as known", mutation{known: true}, 500},
		{"version of the serving set", mutation{version: true}, 500},
		{"verdicts of this term", mutation{term: true, first: 800}, 900}, // one world in a thousand
		{"longest D of the recent past", mutation{oldLength: true}, 500},
		{"honest guardian", mutation{honestGuardian: true}, 500},
		{"dormant for the leader that was told", mutation{dormantTerm: true, first: 650}, 750},
		{"awake with all that was complete", mutation{dormantUntil: true}, 500},
		{"read by a later renewal", mutation{readAfter: true}, 500},
		{"read at the index of the grant", mutation{readIndex: true}, 500},
		{"resume under the same incarnation", mutation{sameIncarnation: true}, 500},
		{"resume under a lease", mutation{resumeLease: true}, 500},
		{"takeover after the stop time", mutation{stopWait: true}, 500},
		{"stop time is stretched", mutation{stopDrift: true, first: 1840}, 1900}, // one world in two thousand
		{"report after the stop", mutation{reportLast: true}, 500},
		// Clients also observe violations, although less often than the invariants break.
		{"clients: serve since", mutation{since: true, onlyClients: true}, 500},
		{"clients: leave after the serve lease", mutation{leaveWait: true, onlyClients: true}, 500},
		{"clients: stable as far as known", mutation{known: true, onlyClients: true}, 500},
		{"clients: honest guardian", mutation{honestGuardian: true, onlyClients: true}, 500},
		{"clients: count from sending", mutation{sent: true, onlyClients: true, first: 650}, 750},
		{"clients: election wait", mutation{election: true, onlyClients: true}, 500},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			seed, total, err := simulate(c.within, c.without)
			if err == nil {
				t.Fatalf("not noticed in %d worlds: %+v", c.within, total)
			}
			t.Logf("seed %d: %v", seed, err)
		})
	}
}
