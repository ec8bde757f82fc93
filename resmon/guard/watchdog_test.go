package guard

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A device gets the shortest time-out that it takes, and what it has is known.
func TestWatchdogTimeout(t *testing.T) {
	for _, c := range []struct {
		name                     string
		least, first, want, asks int
		refusal                  error
	}{
		{"the kernel's own", 1, 60, 1, 1, unix.EINVAL},
		{"of Intel's chip sets", 3, 30, 3, 3, unix.EINVAL},
		{"one that is slow", 15, 15, 15, askMost, unix.EINVAL},
		{"a fixed one", 100, 60, 60, 1, unix.EOPNOTSUPP},
		{"none", 100, 0, 0, 1, unix.ENOTTY},
	} {
		now, asks := c.first, 0
		got := shortest(func(seconds int) error {
			if asks++; seconds < c.least {
				return c.refusal
			}
			now = seconds
			return nil
		}, func() (uint32, error) {
			if now == 0 {
				return 0, unix.ENOTTY
			}
			return uint32(now), nil
		})
		if got != c.want || asks != c.asks {
			t.Errorf("%s: %d s after %d tries, want %d after %d", c.name, got, asks, c.want, c.asks)
		}
	}
}

// fakeWatchdog returns a watchdog whose driver accepts timeouts from least to most, and the timeout.
func fakeWatchdog(t *testing.T, least, most int) (*watchdog, *int) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "watchdog"))
	if err != nil {
		t.Fatal(err)
	}
	timeout := least
	w := &watchdog{f: f, timeouts: timeouts{
		set: func(seconds int) error {
			if seconds < least || seconds > most {
				return unix.EINVAL
			}
			timeout = seconds
			return nil
		},
		get: func() (uint32, error) { return uint32(timeout), nil },
	}}
	w.measure()
	return w, &timeout
}

func TestWatchdogFollowsLease(t *testing.T) {
	w, timeout := fakeWatchdog(t, 3, 613)
	g := &guardian{watchdog: w, entries: map[string]*Entry{}}
	if g.shortenWatchdog(); *timeout != 60 {
		t.Errorf("an idle node has a timeout of %d s, want 60", *timeout)
	}
	g.entries["r"] = &Entry{ID: "r"}
	for _, c := range []struct {
		left time.Duration
		want int
	}{{20900 * time.Millisecond, 20}, {4900 * time.Millisecond, 4}, {time.Second, 3}, {time.Hour, 60}} {
		g.lease.Until = Now() + int64(c.left)
		if g.shortenWatchdog(); *timeout != c.want {
			t.Errorf("with %v of the lease left the timeout is %d s, want %d", c.left, *timeout, c.want)
		}
	}
	if w.fire(); *timeout != 3 {
		t.Errorf("a watchdog that is to fire has a timeout of %d s, want 3", *timeout)
	}
}

// A device with nowayout goes on counting after the close.
func TestWatchdogLongestWhenClosed(t *testing.T) {
	w, timeout := fakeWatchdog(t, 1, 2046)
	if err := w.pet(func() time.Duration { return time.Second }); err != nil || *timeout != 1 {
		t.Fatalf("timeout %d s, error %v", *timeout, err)
	}
	if err := w.disarm(); err != nil || *timeout != 2046 {
		t.Errorf("timeout %d s, error %v; want 2046 s", *timeout, err)
	}
}

func TestPlainFileIsNoFence(t *testing.T) {
	g := &guardian{logs: make(chan Log, 1)}
	if err := g.arm(Settings{Watchdog: os.DevNull}); err != nil {
		t.Fatal(err)
	}
	defer g.watchdog.disarm()
	if entry := (<-g.logs).Text; g.watchdog.seconds != 0 || !strings.Contains(entry, "does not count as a fence") {
		t.Errorf("timeout %d s, log %q", g.watchdog.seconds, entry)
	}
}
