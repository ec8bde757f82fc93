package clustersim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/testkit/sequence"
)

// watched is a world that runs a check just before its faults are undone.
type watched struct {
	*world
	check func()
}

func (w watched) Do(a sequence.Action) error {
	if a.Verb == sequence.Heal {
		w.check()
	}
	return w.world.Do(a)
}

// When the last two nodes lose each other, the busier one runs on.
func TestLastVote(t *testing.T) {
	t.Parallel()
	const allOn1, allOn2 = "move g1 1; move g2 1; move g3 1; ", "move g1 2; move g2 2; move g3 2; "
	for _, test := range []struct {
		steps string
		want  int // the node that has the primary and all groups in the end
	}{
		{"nodes=2: " + allOn1 + "switchover 2; wait 5s; split 2; wait 5s", 2},
		{"nodes=2: " + allOn2 + "switchover 1; wait 5s; split 2; wait 5s", 1},
		{"nodes=2: switchover 2; wait 5s; switchover 1; wait 5s; split 1; wait 5s", 1},
		{"nodes=3 timing=standard: switchover 2; wait 2s; power-off 3; wait 12s; cut 1; wait 10s", 2},
		{"nodes=3 timing=standard: switchover 3; wait 2s; power-off 1; wait 12s; cut 2; wait 10s", 3},
		{"nodes=3 timing=standard: switchover 2; wait 2s; power-off 1; wait 12s; cut 3; wait 10s", 2},
		// The vote stays with a node whose disk works.
		{"nodes=2: switchover 1; wait 5s; fill-disk 2; wait 2s; switchover 2; wait 5s; split 2; wait 5s", 1},
		{"nodes=2: switchover 1; wait 5s; switchover 2; wait 1s; stall-disk 2; wait 5s; split 2; wait 5s", 1},
	} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			s := parse(t, test.steps)
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, s)
				defer func() {
					if r := w.end(); len(r.Violations) > 0 {
						t.Errorf("%s: %v; see %s", s, r.Violations, r.Evidence)
					}
				}()
				if err := w.form(); err != nil {
					t.Fatal(err)
				}
				w.locked(func() { w.begun = time.Now() })
				checked := false
				err := sequence.Run(s, watched{w, func() {
					checked = true
					got := []int{w.Find(sequence.Leader), w.Find(sequence.Primary), w.Find(sequence.Owner)}
					if !slices.Equal(got, []int{test.want, test.want, test.want}) {
						w.fail(NoOwnOutage, "the leader, the primary and g1 are on the nodes %v, want %d", got, test.want)
					}
				}}, w.logAction)
				if err != nil || !checked {
					t.Fatalf("error %v, checked: %t", err, checked)
				}
				if err = w.awaitWhole(); err != nil {
					w.fail(Heals, "%v", err)
				}
			})
		})
	}
}

// A fault at any step of a move of the vote breaks no promise, and the cluster heals.
func TestFaultWhileVoteMoves(t *testing.T) {
	t.Parallel()
	faults := []string{"power-off 1", "kill 2", "split 1", "stall-disk 2", "reload 1", "stop 2", "mute 2", "stall-disk 1"}
	const first, last = 1200 * time.Millisecond, 2000 * time.Millisecond // after the switchover
	runs := voteFaultRuns
	if testing.Short() {
		runs = 1
	}
	for i := range runs {
		wait := (first + (last-first)*time.Duration(i)/time.Duration(runs)).Round(time.Millisecond)
		t.Run(wait.String(), func(t *testing.T) {
			t.Parallel()
			mustHold(t, parse(t, fmt.Sprintf("nodes=2: switchover 1; wait 3s; switchover 2; wait %v; %s; wait 3s", wait, faults[i%len(faults)])))
		})
	}
}
