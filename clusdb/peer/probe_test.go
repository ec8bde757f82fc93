package peer

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func rareProbes(_ ID, c *Config) { c.RareProbes = func() bool { return true } }

// receivedBytes returns how much has arrived from the lanes of other nodes.
func (n *node) receivedBytes() (sum uint64) {
	n.Transport.mu.Lock()
	defer n.Transport.mu.Unlock()
	for _, in := range n.inbound {
		sum += in.c.raw.got.Load()
	}
	return sum
}

// staysConnected fails the test if any connection is lost during d.
func (m *memCluster) staysConnected(t *testing.T, d time.Duration) {
	t.Helper()
	for _, n := range m.nodes {
		_ = n.lastLoss()
	}
	time.Sleep(d)
	for id, n := range m.nodes {
		if err := n.lastLoss(); err != nil {
			t.Errorf("node %d lost a connection: %v", id, err)
		}
	}
}

func TestIdleProbes(t *testing.T) {
	testIdleProbes(t, 3)
	testIdleProbes(t, 16)
}

// testIdleProbes checks that a node receives two probes a second, whatever the cluster's size.
func testIdleProbes(t *testing.T, nodes int) {
	t.Helper()
	const probeBytes = frameHeader + 22 // in a TLS record
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, nodes, 1, rareProbes)
		lanes := 2 * (nodes - 1)
		time.Sleep(10*time.Second + time.Duration(lanes)*m.nodes[1].turnInterval()) // until each has had its turn to dial
		before, seconds := m.nodes[1].receivedBytes(), 4*(nodes-1)
		m.staysConnected(t, time.Duration(seconds)*time.Second)
		probes := int(m.nodes[1].receivedBytes()-before) / probeBytes
		if probes < seconds || probes > 2*seconds {
			t.Errorf("%d nodes: one receives %d probes in %d s, want 1 to 2 a second", nodes, probes, seconds)
		}
	})
}

// Connections last while some nodes need frequent probes, and while only some know that none does.
func TestProbesDuringUpgrade(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := newMemCluster(t, 8, 1, func(id ID, c *Config) {
				if upgraded || id > 4 {
					c.RareProbes = func() bool { return upgraded && id > 4 }
				}
			})
			time.Sleep(time.Second)
			m.staysConnected(t, 30*time.Second)
		})
	}
}

// When one busy connection fails, all idle ones leave the failed network within PingIdle.
func TestLossProbesIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 8, 2, rareProbes)
		time.Sleep(4 * time.Second)
		m.cut(0, 2, true)
		m.nodes[2].SendUrgent(1, []byte("renewal"))
		time.Sleep(m.nodes[2].cfg.PingIdle)
		for id, n := range m.nodes {
			if id == 2 {
				continue
			}
			in, out := n.to(2), m.nodes[2].to(id)
			for _, l := range []*lane{in.urgent, in.normal, out.urgent, out.normal} {
				if !strings.HasPrefix(l.addr(), "10.1.") {
					t.Errorf("between nodes 2 and %d, the %v to node %d uses %q", id, l.kind, l.to, l.addr())
				}
			}
		}
	})
}

func TestProbeFindsDeadPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 8, 1, rareProbes)
		time.Sleep(4 * time.Second)
		m.cut(0, 2, true)
		n := m.nodes[1]
		n.Probe(2)
		n.Probe(99) // unknown
		if time.Sleep(2 * n.cfg.DeadAfter); n.Reaches(2) || !n.Reaches(3) {
			t.Errorf("reaches the dead node: %t; a live one: %t", n.Reaches(2), n.Reaches(3))
		}
	})
}
