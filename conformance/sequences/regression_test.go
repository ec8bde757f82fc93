//go:build system || long

package sequences

import (
	"testing"
)

// regressions lists sequences by what they show. Add the line of each sequence that has failed.
// Sequences of one shape share a cluster, so prefer a shape that is already here.
func regressions() [][2]string {
	return [][2]string{
		{"the guardian hangs after a cut", "nodes=3 timing=standard: cut owner; wait 2s; hang-guardian same; wait 4s"},
		{"the guardian hangs and clusd dies", "nodes=3 timing=standard: hang-guardian owner; kill same; start same; wait 6s"},
		{"the leader's disk stalls and the witness is lost", "nodes=2 witness=store timing=standard: stall-disk leader; wait 5s; cut-witness all; wait 5s"},
		{"faults of clusd", "nodes=3: kill 1; wait 1s; start 1; stop 2; start 2; reload 3; pause leader; wait 2s; resume all; fail g1; fail g2; fail g3"},
		{"faults of its helpers", "nodes=3: kill-guardian owner; wait 1s; kill-host primary; wait 1s; hang-host owner; cut same; wait 3s"},
		{"faults of disks", "nodes=3: slow-disk all; wait 1s; fill-disk leader; wait 2s; stall-disk follower; wait 2s; power-off same; start same; wait 1s"},
		{"an administrator", "nodes=3: move g1 2; switchover 3; drain 1; undrain 1; offline g2; maintain g3; keep-apart; keep-together; evict 2; wait 2s"},
		{"a witness machine", "nodes=2 witness=machine: split leader; wait 3s; heal; cut-witness 1; mute 2; wait 1s; lose-packets"},
	}
}

func TestRegressions(t *testing.T) {
	var trials []trial
	for _, r := range regressions() {
		trials = append(trials, trial{r[0], parse(t, r[1])})
	}
	playByShape(t, trials)
}
