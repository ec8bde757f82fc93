package quorumsetup

import (
	"strings"
	"testing"
	"time"

	"clusd/internal/api/timing"
)

func TestFit(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		profile                 string
		least, measured, budget time.Duration
		want                    string
	}{
		{timing.Fast, 25 * ms, 2 * ms, 25 * ms, ""},
		{timing.Fast, 100 * ms, 2 * ms, 100 * ms, "this kind of store needs 100ms for an operation, which is too slow for the lease of 1s; with SameSubnetThreshold="},
		{timing.Fast, 25 * ms, 130 * ms, 150 * ms, "the store takes 130ms to answer B, which is too slow for the lease of 1s"},
		{timing.Standard, 100 * ms, 130 * ms, 150 * ms, ""},
		{timing.Standard, 100 * ms, time.Hour, time.Hour, "too slow for any timing"},
	} {
		now, err := timing.Profile(c.profile)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Fit(now, c.least, []Probe{{Node: "A", Latency: ms}, {Node: "B", Latency: c.measured}})
		text := got.Change
		if err != nil {
			text = err.Error()
		}
		if got.Budget != c.budget || !strings.Contains(text, c.want) || c.want == "" && text != "" {
			t.Errorf("%+v: budget %v, %q", c, got.Budget, text)
		}
	}
}

// The quoted takeover time includes the longer election of a large cluster.
func TestFitManyNodes(t *testing.T) {
	now, err := timing.Profile(timing.Standard)
	if err != nil {
		t.Fatal(err)
	}
	used, err := now.Constants(false)
	if err != nil {
		t.Fatal(err)
	}
	want := timing.Takeover(used.ForNodes(32))
	got, err := Fit(now, 500*time.Millisecond, make([]Probe, 32))
	if err != nil || want == timing.Takeover(used) || !strings.HasSuffix(got.Change, "instead of "+want.String()) {
		t.Errorf("got %q, %v; want %v", got.Change, err, want)
	}
}
