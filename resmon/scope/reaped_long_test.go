//go:build long

package scope

import (
	"testing"

	"clusd/resmon/types"
)

// A scope is empty as soon as the exit of its only program is reported. The proof of a stop, a probe
// and the verdict on outside work each ask only once. Linux 7.3 still counts about one such program
// in 20,000.
func TestEmptyAfterExit(t *testing.T) {
	s, err := roots(t)["cgroup"].Scope("r1", launcher(t, 0))
	if err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	for round := range 60000 {
		if _, err := s.Start(types.Command{Path: "/bin/true"}, func(how error) { exited <- how }); err != nil {
			t.Fatal(err)
		}
		<-exited
		if empty, err := s.Empty(); err != nil || !empty {
			t.Fatalf("round %d: empty is %t, %v", round, empty, err)
		}
	}
}
