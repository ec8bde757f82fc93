package walltime

import (
	"testing"
	"time"
)

func TestAgree(t *testing.T) {
	const year = 365 * 24 * time.Hour
	now := time.Unix(1_800_000_000, 0)
	at := func(d time.Duration) Clock { return Clock{Time: now.Add(d)} }
	steady := func(d time.Duration) Clock { return Clock{Time: now.Add(d), Steady: true} }
	for name, c := range map[string]struct {
		clocks []Clock
		want   time.Duration
		ok     bool
	}{
		"alone":                        {[]Clock{at(year)}, year, true},
		"within the tolerance":         {[]Clock{at(Tolerance), at(0), at(0)}, Tolerance, true},
		"ahead":                        {[]Clock{at(Tolerance + 1), at(0), at(0)}, 0, true},
		"behind":                       {[]Clock{at(-year), at(0), at(0)}, 0, true},
		"another is wrong":             {[]Clock{at(0), at(year), at(time.Second)}, 0, true},
		"centuries apart":              {[]Clock{{}, at(0), at(0)}, 0, true},
		"one of two has jumped":        {[]Clock{at(year), steady(0)}, 0, true},
		"two have started apart":       {[]Clock{at(year), at(0)}, year, false},
		"two have drifted apart":       {[]Clock{steady(0), steady(time.Hour)}, 0, false},
		"two against two":              {[]Clock{at(0), at(0), at(year), at(year)}, 0, false},
		"most clocks were set correct": {[]Clock{steady(year), at(0), at(0)}, 0, true},
	} {
		if got, ok := Agree(c.clocks); got.Sub(now) != c.want || ok != c.ok {
			t.Errorf("%s: got %v, %t; want %v, %t", name, got.Sub(now), ok, c.want, c.ok)
		}
	}
}
