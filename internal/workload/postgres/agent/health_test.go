package agent

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/workload/postgres/task"
)

func TestRepeatedCheck(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		takes         time.Duration
		result, cause error
		final         bool
	}{
		"healthy":  {0, nil, nil, false},
		"slow":     {hangTime / 2, nil, errSilent, false},
		"hanging":  {time.Hour, nil, errSilent, true},
		"refusing": {0, refused, refused, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var check repeatedCheck
			var cause error
			var longest time.Duration
			for range 3 * hangTime / task.SlowTick {
				check.tick(task.SlowTick, checkInterval, func() error { task.Pause(t.Context(), c.takes); return c.result }, errSilent)
				if longest = max(longest, check.failing); check.failing >= reportTime {
					cause = check.failure
				}
				time.Sleep(task.SlowTick)
			}
			if !errors.Is(cause, c.cause) || (longest >= hangTime) != c.final {
				t.Errorf("%s: reported %v, and failed for %v", name, cause, longest)
			}
		})
	}
}
