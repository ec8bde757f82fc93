package detect

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func testLink(network int, own, peer uint32) Link {
	return Link{
		Own: linkID(network, own), Peer: linkID(network, peer),
		Local: netip.AddrPortFrom(address(network, own), Port), Remote: netip.AddrPortFrom(address(network, peer), Port),
	}
}

func newBeats(node uint32) *beats {
	first := uint64(node) << 62 // some begin where the numbers wrap
	return &beats{node: node, delay: testDelay, threshold: testThreshold, random: func() uint64 { return first - 2 }}
}

// TestPair cuts each direction of two networks between two nodes at random. A link must be lost a
// few heartbeats after the timeout, and must recover within two heartbeats.
func TestPair(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Unix(1000, 0)
		pair := [2]*beats{newBeats(1), newBeats(2)}
		var goodSince [2]int // rounds for which both directions have worked
		var badSince [2]int  // rounds for which one direction has been cut
		var cutSince [2][2]int
		for i, b := range pair {
			own, peer := uint32(i+1), uint32(2-i)
			b.setPeers(now, []Peer{{Node: peer, Incarnation: 1, Links: []Link{testLink(0, own, peer), testLink(1, own, peer)}}})
		}
		var cut [2][2]bool // network, sender
		for round := range 80 {
			if rapid.IntRange(0, 5).Draw(t, "change") == 0 {
				n, s := rapid.IntRange(0, 1).Draw(t, "network"), rapid.IntRange(0, 1).Draw(t, "sender")
				cut[n][s] = !cut[n][s]
			}
			now = now.Add(testDelay)
			for i, b := range pair {
				out, _, _ := b.tick(now)
				for _, h := range out {
					network := int(h.link.Own[0] - '0')
					if !cut[network][i] {
						pair[1-i].heard(now, h.link.Remote, h.link.Local, h.heartbeat)
					}
				}
			}
			for n := range 2 {
				goodSince[n]++
				for s := range 2 {
					cutSince[n][s]++
					if cut[n][s] {
						goodSince[n] = 0
					} else {
						cutSince[n][s] = 0
					}
				}
				badSince[n] = max(cutSince[n][0], cutSince[n][1])
				for i, b := range pair {
					isLost := slices.ContainsFunc(b.lost(), func(l Lost) bool { return l.Own == linkID(n, uint32(i+1)) })
					if isLost && goodSince[n] >= 2 {
						t.Fatalf("round %d: node %d does not hear network %d, which has been good for %d rounds", round, i+1, n, goodSince[n])
					}
					if !isLost && badSince[n] > max(2*testThreshold, testThreshold+maxEcho)+1 {
						t.Fatalf("round %d: node %d hears network %d, which has been cut for %d rounds", round, i+1, n, badSince[n])
					}
				}
			}
		}
	})
}

// TestRepeated checks that replayed heartbeats do not keep a dead node alive.
func TestRepeated(t *testing.T) {
	now := time.Unix(1000, 0)
	a, b := newBeats(1), newBeats(2)
	a.setPeers(now, []Peer{{Node: 2, Incarnation: 1, Links: []Link{testLink(0, 1, 2)}}})
	b.setPeers(now, []Peer{{Node: 1, Incarnation: 1, Links: []Link{testLink(0, 2, 1)}}})
	var recorded []sent
	exchange := func(x, y *beats, record bool) {
		out, _, _ := x.tick(now)
		for _, h := range out {
			y.heard(now, h.link.Remote, h.link.Local, h.heartbeat)
			if record {
				recorded = append(recorded, h)
			}
		}
	}
	for range 20 {
		now = now.Add(testDelay)
		exchange(a, b, false)
		exchange(b, a, true)
	}
	if !a.hears(2) {
		t.Fatal("not heard")
	}
	for i := range 4 * testThreshold {
		now = now.Add(testDelay)
		a.tick(now)
		h := recorded[len(recorded)-1-i%8]
		a.heard(now, h.link.Remote, h.link.Local, h.heartbeat)
	}
	if a.hears(2) {
		t.Error("replayed heartbeats keep a node alive")
	}
}

// TestOwnSleep checks that a node reports no lost links after its own pause, or to inactive nodes.
func TestOwnSleep(t *testing.T) {
	now := time.Unix(1000, 0)
	a := newBeats(1)
	links := []Link{testLink(0, 1, 2)}
	a.setPeers(now, []Peer{{Node: 2, Incarnation: 7, Links: links}})
	a.tick(now)
	now = now.Add(time.Hour)
	if _, changed, silent := a.tick(now); changed || silent != nil {
		t.Errorf("after a sleep: changed %t, silent %v", changed, silent)
	}
	var reported []uint32
	for range 2*testThreshold + 2 {
		now = now.Add(testDelay)
		_, _, silent := a.tick(now)
		reported = append(reported, silent...)
	}
	if fmt.Sprint(reported) != "[2]" || len(a.lost()) != 1 {
		t.Errorf("silent %v, lost %v: want node 2, once", reported, a.lost())
	}
	a.setPeers(now, []Peer{{Node: 2, Links: links}})
	if l := a.lost(); l != nil {
		t.Errorf("an inactive node is reported lost: %v", l)
	}
	a.setPeers(now, []Peer{{Node: 2, Incarnation: 8, Links: links}})
	if l := a.lost(); l != nil {
		t.Errorf("a node that has just joined is reported lost: %v", l)
	}
}

// TestIntervals checks that the interval grows with the cluster size.
func TestIntervals(t *testing.T) {
	for peers, want := range map[int]int{0: 1, 2: 1, 15: 1, 16: 2, 31: 2, 63: 4} {
		b := beats{delay: testDelay, peers: make([]peerState, peers)}
		if got := b.interval(); got != testDelay*time.Duration(want) {
			t.Errorf("with %d peers: %s", peers, got)
		}
	}
}
