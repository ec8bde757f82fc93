package lease_test

import (
	"fmt"
	"testing"
)

func TestSimulationRepeats(t *testing.T) {
	run := func() string {
		s := newSim(7, mutation{})
		err := s.run()
		return fmt.Sprintf("%v %d %d %d %+v", err, s.now, s.seq, len(s.log), s.count)
	}
	if a, b := run(), run(); a != b {
		t.Fatalf("one seed gave two different worlds:\n%s\n%s", a, b)
	}
}
