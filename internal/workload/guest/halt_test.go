//go:build system || long

package guest

import (
	"testing"
	"testing/synctest"
	"time"
)

// A poll resumes only the guest that its storage has paused.
func TestPollResumesAfterDiskError(t *testing.T) {
	s := newStandIn(t)
	for state, want := range map[string]string{pausedByDisk: "running", "paused (user)": "paused", "paused (saving)": "paused"} {
		s.set(state)
		s.must("poll", nil)
		s.wantState(want)
	}
}

// Any use of the CPU, however short, restarts the wait for frozenAfter.
func TestActivity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a activity
		for _, c := range []struct{ used, want time.Duration }{{5, 0}, {5, time.Second}, {5, 2 * time.Second}, {6, 0}, {6, time.Second}} {
			if got := a.note(c.used); got != c.want {
				t.Errorf("%+v: unchanged for %v", c, got)
			}
			time.Sleep(time.Second)
		}
	})
}
