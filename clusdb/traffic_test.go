package clusdb

import (
	"fmt"
	"testing"
	"time"

	"clusd/internal/api/timing"
)

func TestIdleTraffic(t *testing.T) {
	t.Parallel()
	testIdleTraffic(t, 8)
}

// testIdleTraffic checks that the frames of an idle cluster, and those that its leader receives,
// stay within a fixed number for each follower.
func testIdleTraffic(t *testing.T, nodes int) {
	t.Helper()
	// In each of five heartbeat periods a second, a follower renews its lease and answers up to
	// four rounds. It receives as many frames.
	const maxFrames = 5 * 5
	bubble(t, 1, func(w *world) {
		first := w.form()
		w.useProfile(first, timing.Standard)
		for i := 2; i <= nodes; i++ {
			w.ready(w.join(first, fmt.Sprint("NODE", i), false))
		}
		w.until("the votes are settled", w.votesConverged)
		w.mu.Lock()
		w.frames = map[uint64]int{}
		w.mu.Unlock()
		<-time.After(clusterTimeEvery) // includes one comparison of digests
		w.mu.Lock()
		defer w.mu.Unlock()
		rate := func(frames int) float64 { return float64(frames) / clusterTimeEvery.Seconds() / float64(nodes-1) }
		leader, all := rate(w.frames[first.node.leader.Load()]), 0.0
		for _, frames := range w.frames {
			all += rate(frames)
		}
		t.Logf("%d nodes, frames a second for each follower: %.1f to the leader, %.1f in all", nodes, leader, all)
		if leader < 5 || leader > maxFrames || all > 2*maxFrames {
			t.Errorf("want 5 to %d frames to the leader, and at most twice that in all", maxFrames)
		}
	})
}
