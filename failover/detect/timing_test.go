package detect

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// TestTimingChange changes the timing of running detectors. The change must lose no node, and the
// new timeouts must apply, whether they are longer or shorter.
func TestTimingChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 3, 1)
		defer w.stopAll()
		change := func(delay time.Duration, threshold int) {
			t.Helper()
			for _, n := range w.nodes {
				if err := n.d.SetTiming(delay, threshold); err != nil {
					t.Fatal(err)
				}
				time.Sleep(testDelay) // nodes change at different times
			}
			for range 40 {
				time.Sleep(testDelay)
				if err := w.agreed(); err != nil {
					t.Fatalf("after a change to %s x %d: %v", delay, threshold, err)
				}
			}
		}
		cut := func(d time.Duration) (gossip, beats int) {
			w.f.disturb(0, func(from, to netip.Addr) bool { return from.As4()[3] == 3 || to.As4()[3] == 3 })
			time.Sleep(d)
			alive, _ := w.nodes[0].d.Members()
			gossip, beats = len(alive), len(w.nodes[0].d.Lost())
			w.f.disturb(0, nil)
			return gossip, beats
		}
		const short = 8 * time.Second
		change(time.Second, 10)
		if alive, lost := cut(short); alive != 2 || lost != 0 {
			t.Errorf("after %s: gossip knows %d nodes, %d links are lost", short, alive, lost)
		}
		if _, err := w.settle(4 * convergence(3)); err != nil {
			t.Fatal(err)
		}
		change(testDelay, testThreshold)
		if alive, lost := cut(short); alive != 1 || lost != 1 {
			t.Errorf("with the first times again, after %s: gossip knows %d nodes, %d links are lost", short, alive, lost)
		}
		if _, err := w.settle(convergence(3)); err != nil {
			t.Fatal(err)
		}
	})
}
