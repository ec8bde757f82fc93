package clustersim

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

// A guest reboots only if another node takes over, or if it has requests in flight. The death of
// clusd also reboots the guest of group 1, which has an application beside it.
func TestGuestsAreFrozen(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		steps     string
		slowDisks bool
		boots     int
	}{
		"whole network":  {steps: "cut 1; cut 2; wait 60s; heal; wait 10s"},
		"resource host":  {steps: "kill-host 1; wait 5s"},
		"slow neighbour": {steps: "move g3 1; wait 9s; kill 1; wait 2s; start 1; wait 10s", boots: 1},
		"clusd twice":    {steps: "move g1 2; move g3 2; wait 9s; kill 1; wait 2s; start 1; wait 8s; kill 1; wait 2s; start 1; wait 10s"},
		"clusd is late":  {steps: "kill 1; wait 15s; start 1; wait 10s", boots: 2},
		"joins late":     {steps: "kill 1; wait 2s; cut 1; start 1; wait 20s; heal; wait 10s", boots: 2},
		"owner alone":    {steps: "cut 1; wait 20s; heal; wait 10s", boots: 2},
		"in flight":      {steps: "cut 1; cut 2; wait 10s; heal; wait 10s", slowDisks: true, boots: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGuests(false)
			g.slowDisks = c.slowDisks
			if r := wantNoViolation(t, runWith(t, parse(t, "nodes=3 timing=standard: "+guestsOn1+c.steps), NoMutant, g)); r.Boots != c.boots {
				t.Errorf("%d boots, want %d", r.Boots, c.boots)
			}
		})
	}
}

// On two nodes, a guest outlasts the crash of either clusd, whoever has the vote. Group 3 is
// offline, because its slow stop could keep the only voter from planning.
func TestGuestOutlastsClusdOfTwo(t *testing.T) {
	t.Parallel()
	for _, shape := range []string{"nodes=2", "nodes=2 witness=store"} {
		t.Run(shape, func(t *testing.T) {
			t.Parallel()
			const steps = "offline g3; wait 2s; move g1 2; wait 4s; move g2 1; wait 4s; kill 1; wait 2s; start 1; wait 20s; " +
				"move g1 1; wait 4s; move g2 2; wait 4s; kill 2; wait 2s; start 2; wait 20s"
			if r := wantNoViolation(t, runWith(t, parse(t, shape+" timing=standard: "+steps), NoMutant, newGuests(false))); r.Boots != 0 {
				t.Errorf("%d boots", r.Boots)
			}
		})
	}
}

// The checks of a frozen guest can fail.
func TestFreezeMutants(t *testing.T) {
	t.Parallel()
	for mutant, c := range map[Mutant]struct { //nolint:exhaustive // the others concern no freeze
		check Check
		steps string
	}{
		ThawsExpired: {FreshMemory, "cut 1; wait 95s"},
		NoDrain:      {NeverTwice, "cut 1; wait 95s"},
		ThawsUnasked: {FreshMemory, "kill 1; wait 2s; cut 1; start 1; wait 20s; heal; wait 10s"},
	} {
		t.Run(string(mutant), func(t *testing.T) {
			t.Parallel()
			g := newGuests(false)
			g.slowDisks = mutant == NoDrain
			r := runWith(t, parse(t, "nodes=3 timing=standard: "+guestsOn1+c.steps), mutant, g)
			if err := os.RemoveAll(r.Evidence); err != nil {
				t.Error(err)
			}
			if !slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Check == c.check }) {
				t.Errorf("it still seems that %s: %v", c.check, r.Violations)
			}
		})
	}
}

// A second fault while a guest waits for clusd breaks no promise, and the cluster heals.
func TestFaultWhileGuestsWait(t *testing.T) {
	t.Parallel()
	faults := []string{
		"kill 1; wait 1s; start 1", "kill-guardian 1", "cut 1; wait 15s", "kill leader", "move g2 2", "kill-host 1", "power-off 1", "reload 1",
		"hang-guardian 1", "drain 1", "stop 1", "offline g2", "kill all", "pause 1",
	}
	const last = 1500 * time.Millisecond // the guest has continued by then
	for i := range guestFaultRuns {
		wait := (last * time.Duration(i+1) / (guestFaultRuns + 1)).Round(time.Millisecond)
		t.Run(wait.String(), func(t *testing.T) {
			t.Parallel()
			steps := fmt.Sprintf("kill 1; wait 1s; start 1; wait %v; %s; wait 4s", wait, faults[i%len(faults)])
			mustHoldWithGuests(t, parse(t, "nodes=3: "+guestsOn1+steps), true)
		})
	}
}
