package types

import (
	"testing"
	"time"
)

// A poll every 5 s must tell a crash loop from a worker that recycles itself, whatever their
// phases.
func TestCrashLoop(t *testing.T) {
	for _, c := range []struct {
		run, pause time.Duration
		loops      bool
	}{
		{10 * time.Millisecond, 100 * time.Millisecond, true},
		{50 * time.Millisecond, 3 * time.Second, true},
		{50 * time.Millisecond, 9 * time.Second, true},
		{50 * time.Millisecond, time.Minute, false},
		{1500 * time.Millisecond, 100 * time.Millisecond, false},
		{3 * time.Second, 3 * time.Second, false},
		{20 * time.Second, 0, false},
	} {
		r := recycling{pause: c.pause}
		loops := false
		for since := time.Duration(0); since < time.Hour; since += DefaultLooksAlive {
			loops = loops || r.loops(uint32(since/(c.run+c.pause)), time.Unix(1, 0).Add(since))
		}
		if loops != c.loops {
			t.Errorf("runs of %v with pauses of %v: a loop is %t", c.run, c.pause, loops)
		}
	}
}
