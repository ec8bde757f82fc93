package detect

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// standardThreshold is the threshold of the timing "standard".
const standardThreshold = 19

// standardWorld returns a quiet world with one network and the timing "standard".
func standardWorld(t *testing.T, nodes int) *world {
	t.Helper()
	w := settled(t, nodes, 1)
	for _, n := range w.nodes {
		if err := n.d.SetTiming(testDelay, standardThreshold); err != nil {
			t.Error(err)
		}
	}
	time.Sleep(20 * time.Second)
	return w
}

// TestIdleTraffic checks that a node's packet rate has a limit that is the same for every size.
func TestIdleTraffic(t *testing.T) {
	for _, nodes := range []int{16, 64} {
		synctest.Test(t, func(t *testing.T) {
			w := standardWorld(t, nodes)
			defer w.stopAll()
			const seconds = 6
			before := w.stats()
			time.Sleep(seconds * time.Second)
			after := w.stats()
			rate := func(n uint64) float64 { return float64(n) / seconds / float64(nodes) }
			beats, packets := rate(after.Heartbeats-before.Heartbeats), rate(after.Packets-before.Packets)
			t.Logf("%d nodes: each sends %.1f heartbeats and %.1f gossip packets a second", nodes, beats, packets)
			if beats < 50 || beats > 75 || packets > 3 {
				t.Error("want 50 to 75 heartbeats and at most 3 gossip packets")
			}
		})
	}
}

// TestRareProbes checks that gossip tolerates a silence of one lease, and forgets a dead node.
func TestRareProbes(t *testing.T) {
	for _, nodes := range []int{3, 9} {
		synctest.Test(t, func(t *testing.T) {
			w := standardWorld(t, nodes)
			defer w.stopAll()
			w.f.disturb(0, func(from, to netip.Addr) bool { return from == address(0, 3) || to == address(0, 3) })
			const lease = standardThreshold * testDelay
			var took time.Duration
			for ; took < 8*lease; took += testDelay {
				if alive, _ := w.nodes[0].d.Members(); len(alive) < nodes-1 {
					break
				}
				time.Sleep(testDelay)
			}
			t.Logf("%d nodes: forgotten after %v", nodes, took)
			if took <= lease || took >= 8*lease {
				t.Error("want one to eight leases")
			}
		})
	}
}
