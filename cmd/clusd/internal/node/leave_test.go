package node

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitStall(t *testing.T) {
	t.Setenv(NotifySocket, "")
	for name, c := range map[string]struct{ busy, leased, want time.Duration }{
		"no work":        {0, time.Hour, leaveTimeout},
		"a slow stop":    {15 * time.Minute, time.Hour, 15*time.Minute + leaveTimeout},
		"the lease ends": {time.Hour, time.Minute, time.Minute + noLeaseTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			awaitStall(t.Context(), func() bool { return time.Since(began) <= c.busy }, func() bool { return time.Since(began) <= c.leased })
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: gave up after %v, want %v", name, got, c.want)
			}
		})
	}
}
