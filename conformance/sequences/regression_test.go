//go:build system || long

package sequences

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/internal/rig"
	"clusd/internal/testkit/sequence"
)

// inCI holds a part of each sequence of regressions.txt that the system tier has time for.
func inCI() []string {
	return []string{
		"cut owner; wait 2s; hang-guardian same", "kill same; wait 1s; start same", "stall-disk leader; wait 8s; cut-witness all",
		"unplug n1 all; wait 8s", "dead-port n1 owner",
	}
}

// regressions returns the sequences that have failed before: those of the system tier, and the rest.
func regressions(t *testing.T) (system, long []rig.Trial) {
	t.Helper()
	list, err := sequence.Regressions(sequence.RealNodes)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range list {
		long = append(long, rig.Trial{Name: fmt.Sprint("regression", i+1), Sequence: s})
	}
	for _, part := range inCI() {
		at := slices.IndexFunc(long, func(tr rig.Trial) bool { return strings.Contains(tr.String(), part) })
		if at < 0 {
			t.Fatalf("regressions.txt has no sequence with %q", part)
		}
		system = append(system, long[at])
		long = slices.Delete(long, at, at+1)
	}
	return system, long
}

// TestSequences runs some regressions, a tour of the verbs and two random sequences.
func TestSequences(t *testing.T) {
	trials, _ := regressions(t)
	for _, tour := range [][2]string{
		{"processes", "nodes=3: kill 1; start 1; stop 2; start 2; reload 3; fail g2; kill-guardian owner; wait 1s; kill-host primary; hang-host owner; pause same; wait 2s"},
		{"disks", "nodes=3: slow-disk all; fill-disk leader; wait 1s; stall-disk follower; wait 1s; power-off same; start same"},
		{"administrator", "nodes=3: move g1 2; switchover 3; drain 1; undrain 1; offline g2; maintain g3; keep-apart; keep-together; evict 2"},
	} {
		trials = append(trials, rig.Trial{Name: tour[0], Sequence: rig.Parse(t, tour[1])})
	}
	for _, seed := range []uint64{86, 144} {
		s := sequence.Draw(seed, rig.Parse(t, "nodes=3:").Shape, sequence.RealNodes)
		trials = append(trials, rig.Trial{Name: fmt.Sprint("drawn", seed), Sequence: s})
	}
	suite.Play(t, trials)
}
