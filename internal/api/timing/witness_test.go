package timing

import (
	"errors"
	"testing"
	"time"

	"clusd/clusdb/lease"
)

func TestFit(t *testing.T) {
	fast, err := Profile(Fast)
	if err != nil {
		t.Fatal(err)
	}
	for budget, want := range map[time.Duration]uint32{0: 4, 25 * time.Millisecond: 4, 100 * time.Millisecond: 7, 500 * time.Millisecond: 80} { //nolint:exhaustive // only the cases under test
		if fit, fitErr := fast.Fit(budget); fitErr != nil || fit.SameSubnetThreshold != want {
			t.Errorf("%v: %+v, %v; want threshold %d", budget, fit, fitErr, want)
		}
	}
	if c, _ := fast.WitnessConstants(false, 25*time.Millisecond); c.Election != 150*time.Millisecond || c.Handover != 200*time.Millisecond {
		t.Errorf("a share: %+v", c)
	}
	for _, budget := range []time.Duration{-1, 501 * time.Millisecond, 1 << 62} {
		if _, err = fast.Fit(budget); !errors.Is(err, lease.ErrConstants) {
			t.Errorf("%v: %v", budget, err)
		}
	}
}
