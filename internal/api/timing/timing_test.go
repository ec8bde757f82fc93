package timing_test

import (
	"testing"
	"time"

	"clusd/internal/api/timing"
)

func TestProfilesKeepTheirPromises(t *testing.T) {
	for name, want := range map[string]struct{ silence, takeover time.Duration }{
		timing.Fast:     {200 * time.Millisecond, 1600 * time.Millisecond},
		timing.Standard: {3 * time.Second, 6 * time.Second},
		timing.Tolerant: {15 * time.Second, 25 * time.Second},
	} {
		v, err := timing.Profile(name)
		if err != nil || v.Name() != name {
			t.Fatalf("%s: named %s, error %v", name, v.Name(), err)
		}
		for _, cross := range []bool{false, name != timing.Fast} {
			c, err := v.Constants(cross)
			if err != nil || timing.Silence(c) < want.silence || timing.Takeover(c) > want.takeover || c.Stop != c.Length/4 {
				t.Errorf("%s: silence %v, takeover %v, constants %+v, error %v", name, timing.Silence(c), timing.Takeover(c), c, err)
			}
		}
	}
}

func TestUnknownProfile(t *testing.T) {
	_, err := timing.Profile("quick")
	if want := `"quick" is not allowed; allowed: fast, standard, tolerant`; err == nil || err.Error() != want {
		t.Errorf("error %v, want %s", err, want)
	}
}

func TestCross(t *testing.T) {
	n := timing.Networks[int]{}
	n.Add(1, "a")
	n.Add(2, "b")
	if !n.Cross() {
		t.Error("nodes without a common network are in one subnet")
	}
	if n.Add(2, "a"); n.Cross() {
		t.Error("nodes with a common network are in different subnets")
	}
}
