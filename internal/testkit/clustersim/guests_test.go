package clustersim

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"clusd/internal/testkit/sequence"
)

// guestsOn1 brings both guests to node 1.
const guestsOn1 = "move g1 1; wait 4s; move g2 1; wait 4s; "

func mustHoldWithGuests(t *testing.T, s sequence.Sequence, flaky bool) Result {
	t.Helper()
	t.Logf("with guests: %s", s)
	return wantNoViolation(t, runWith(t, s, NoMutant, newGuests(flaky)))
}

// Moves, a drain, reloads and an orderly stop reboot no guest.
func TestGuestsKeepTheirMemory(t *testing.T) {
	t.Parallel()
	const steps = "move g1 2; wait 500ms; reload 2; reload 1; wait 6s; drain 1; wait 5s; undrain 1; stop 2; wait 10s"
	if r := mustHoldWithGuests(t, parse(t, "nodes=3: "+guestsOn1+steps), false); r.Boots != 0 || r.Resumes < 3 {
		t.Errorf("%d boots and %d resumptions, want none and at least 3", r.Boots, r.Resumes)
	}
}

// A fault at any step of a live and a quick migration breaks no promise, and the cluster heals.
func TestFaultWhileGuestsMigrate(t *testing.T) {
	t.Parallel()
	faults := []string{
		"cut 2", "power-off 1", "kill-guardian 2", "kill leader", "cut 1", "power-off 2", "kill 2", "kill 1", "cut-link 1,2", "pause 2", "pause 1",
		"kill-guardian 1", "kill-host 1", "stop 2", "stop 1", "reload 2", "stall-disk 2", "power-off all", "move g1 3",
	}
	const last = 3 * time.Second // both migrations have ended by then
	for i := range guestFaultRuns {
		wait := (last * time.Duration(i+1) / (guestFaultRuns + 1)).Round(time.Millisecond)
		t.Run(wait.String(), func(t *testing.T) {
			t.Parallel()
			steps := fmt.Sprintf("move g1 2; move g2 2; wait %v; %s; wait 4s", wait, faults[i%len(faults)])
			mustHoldWithGuests(t, parse(t, "nodes=3: "+guestsOn1+steps), true)
		})
	}
}

// The check of the memory can fail.
func TestGuestMutants(t *testing.T) {
	t.Parallel()
	for mutant, steps := range map[Mutant]string{ //nolint:exhaustive // the others concern no guest
		AlwaysResumes: "move g2 1; wait 4s; move g2 2; wait 4s; fail g2; wait 2s",
		SentTooEarly:  "move g1 1; wait 4s; move g1 2; wait 4s",
	} {
		t.Run(string(mutant), func(t *testing.T) {
			t.Parallel()
			r := runWith(t, parse(t, "nodes=2: "+steps), mutant, newGuests(false))
			if err := os.RemoveAll(r.Evidence); err != nil {
				t.Error(err)
			}
			if !slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Check == FreshMemory }) {
				t.Errorf("it still seems that %s: %v", FreshMemory, r.Violations)
			}
		})
	}
}
