package detect

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"clusd/conformance/soak"
)

// convergence returns the time limit for all nodes to agree after faults stop. It covers an
// unconfirmed suspicion (2 × threshold probes of two delays each), joining each missing node, and
// spreading the updates.
func convergence(nodes int) time.Duration {
	slow := max(1, (nodes-1+nodesPerDelay)/nodesPerDelay)
	return testDelay * time.Duration((4*testThreshold+24)*slow)
}

// TestWorlds injects random packet loss, partitions, network outages and restarts. After each
// fault, all nodes must agree within the convergence limit.
func TestWorlds(t *testing.T) {
	for _, nodes := range []int{3, 5, 9} {
		for seed := range soak.Rounds(t, 7, 500) {
			t.Run(fmt.Sprintf("%d nodes, seed %d", nodes, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { runWorld(t, uint64(seed), nodes) })
			})
		}
	}
}

func runWorld(t *testing.T, seed uint64, nodes int) {
	t.Helper()
	w := newWorld(t, seed, nodes, 2)
	defer w.stopAll()
	random := rand.New(rand.NewPCG(seed, uint64(nodes)))
	w.startAll()
	if _, err := w.settle(convergence(nodes)); err != nil {
		t.Fatalf("at the start: %v", err)
	}
	for step := range 6 {
		what := w.disturb(random)
		time.Sleep(time.Duration(random.Int64N(int64(8 * time.Second))))
		w.f.disturb(0, nil)
		if _, err := w.settle(convergence(nodes)); err != nil {
			t.Fatalf("step %d, after %s: %v", step, what, err)
		}
	}
}

// disturb injects one random fault and returns its description.
func (w *world) disturb(random *rand.Rand) string {
	n := w.nodes[random.IntN(len(w.nodes))]
	switch random.IntN(5) {
	case 0:
		loss := 0.1 + 0.4*random.Float64()
		w.f.disturb(loss, nil)
		return fmt.Sprintf("loss of %.0f %%", 100*loss)
	case 1:
		network := byte(random.IntN(w.networks))
		w.f.disturb(0, func(from, _ netip.Addr) bool { return from.As4()[1] == network })
		return fmt.Sprintf("cut of network %d", network)
	case 2:
		limit := byte(1 + random.IntN(len(w.nodes)-1))
		w.f.disturb(0.05, func(from, to netip.Addr) bool { return (from.As4()[3] <= limit) != (to.As4()[3] <= limit) })
		return fmt.Sprintf("split after node %d", limit)
	case 3: // in one direction
		id := byte(n.id)
		w.f.disturb(0, func(from, _ netip.Addr) bool { return from.As4()[3] == id })
		return fmt.Sprintf("mute node %d", id)
	}
	if n.d != nil {
		n.stop()
		return fmt.Sprintf("stop of node %d", n.id)
	}
	w.start(n)
	return fmt.Sprintf("start of node %d", n.id)
}

// TestHealthyNodes checks that 10% packet loss for a minute makes no node appear dead.
func TestHealthyNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 5, 2)
		defer w.stopAll()
		w.f.disturb(0.1, nil)
		for range 240 {
			time.Sleep(testDelay)
			for _, n := range w.nodes {
				if alive, _ := n.d.Members(); len(alive) != 4 {
					t.Fatalf("node %d knows %v", n.id, alive)
				}
				for _, o := range w.nodes {
					if o != n && !n.d.Hears(o.id) {
						t.Fatalf("node %d does not hear node %d", n.id, o.id)
					}
				}
			}
		}
	})
}

// TestOneNetworkLost checks that gossip continues over the second network, and that only the links
// of the failed network are lost.
func TestOneNetworkLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 3, 2)
		defer w.stopAll()
		w.f.disturb(0, func(from, _ netip.Addr) bool { return from.As4()[1] == 0 })
		for range 120 {
			time.Sleep(testDelay)
			for _, n := range w.nodes {
				if alive, _ := n.d.Members(); len(alive) != 2 {
					t.Fatalf("node %d knows %v", n.id, alive)
				}
			}
		}
		want := []Lost{{"0.1", "0.2"}, {"0.1", "0.3"}}
		if got := w.nodes[0].d.Lost(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("node 1 misses %v, want %v", got, want)
		}
	})
}

// TestKeysChange checks that a key rotation loses no node, and that the old key is rejected
// afterwards.
func TestKeysChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 3, 1)
		defer w.stopAll()
		old, fresh := testKey(1), testKey(2)
		for _, keys := range [][][]byte{{old, fresh}, {fresh, old}, {fresh}} {
			for _, n := range w.nodes {
				if err := n.d.SetKeys(keys); err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * testDelay) // nodes change at different times
				if err := w.agreed(); err != nil {
					t.Fatal(err)
				}
			}
		}
		w.nodes[2].stop()
		w.start(w.nodes[2]) // with the old key
		time.Sleep(convergence(3))
		if alive, _ := w.nodes[0].d.Members(); len(alive) != 1 || w.nodes[0].d.Hears(3) {
			t.Errorf("a node with an old key was accepted: %v", alive)
		}
	})
}

// TestMissedNews checks that a metadata update arrives even if all its gossip packets were lost.
func TestMissedNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 3, 1)
		defer w.stopAll()
		w.f.disturb(1, nil) // drop packets but not streams, so no node is declared dead
		w.nodes[0].d.SetMeta(Meta{Format: Format, Incarnation: 5})
		time.Sleep(12 * testDelay)
		w.f.disturb(0, nil)
		for _, n := range w.nodes[1:] {
			peers := w.peers(n.id)
			peers[0].Incarnation = 5
			n.d.SetPeers(peers)
		}
		time.Sleep(8 * testDelay)
		for _, n := range w.nodes[1:] {
			if alive, _ := n.d.Members(); alive[1].Incarnation != 5 {
				t.Errorf("node %d knows %v", n.id, alive)
			}
		}
	})
}

// TestForgottenNews checks that metadata is published again if memberlist has an outdated copy.
func TestForgottenNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 3, 1)
		defer w.stopAll()
		g := &w.nodes[0].d.gossip
		g.mu.Lock()
		g.meta.Incarnation = 5 // without notifying memberlist
		g.mu.Unlock()
		time.Sleep(8 * testDelay)
		for _, n := range w.nodes[1:] {
			if alive, _ := n.d.Members(); alive[1].Incarnation != 5 {
				t.Errorf("node %d knows %v", n.id, alive)
			}
		}
	})
}

// TestStranger checks that a node that is not a member is refused even if it has the key.
func TestStranger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 3, 1)
		defer w.stopAll()
		w.nodes[2].stop()
		time.Sleep(convergence(3))
		for _, n := range w.nodes[:2] {
			n.d.SetPeers(w.peers(n.id)[:1])
		}
		w.start(w.nodes[2])
		time.Sleep(convergence(3))
		for _, n := range w.nodes[:2] {
			if alive, _ := n.d.Members(); len(alive) != 1 {
				t.Errorf("node %d knows %v", n.id, alive)
			}
		}
	})
}

// TestGossipOfStrangers checks that the gossip port refuses unknown addresses, limits connections
// from a node's address, and limits the data read before the key is checked.
func TestGossipOfStrangers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := settled(t, 2, 1)
		defer w.stopAll()
		const node, stranger = 2, 9
		w.nodes[node-1].stop() // its own gossip would take a slot of its address
		synctest.Wait()
		dial := func(from uint32) net.Conn {
			c, err := w.f.dial(t.Context(), address(0, from), netip.AddrPortFrom(address(0, 1), Port))
			if err != nil {
				t.Fatal(err)
			}
			_ = c.SetDeadline(time.Now().Add(streamTimeout / 2)) // fails where it is closed already
			return c
		}
		refused := func(c net.Conn) bool {
			_, err := c.Read(make([]byte, 1))
			return errors.Is(err, io.EOF)
		}
		if !refused(dial(stranger)) {
			t.Error("a stranger was accepted")
		}
		var conns []net.Conn
		for range maxStreams + 1 {
			conns = append(conns, dial(node))
		}
		for i, c := range slices.Backward(conns) {
			if refused(c) != (i == maxStreams) {
				t.Errorf("connection %d from the address of a node: refused %t", i+1, i != maxStreams)
			}
			_ = c.Close()
		}
		synctest.Wait()
		c := dial(node)
		if err := memberlist.AddLabelHeaderToStream(c, w.nodes[0].d.cfg.Cluster); err != nil {
			t.Fatal(err)
		}
		encrypted := append([]byte{10, 1, 0x40, 0, 0}, make([]byte, 20<<20)...) // 20 MiB, as announced
		if n, err := c.Write(encrypted); err == nil || n > maxStream {
			t.Errorf("%d bytes are read: %v", n, err)
		}
		_ = c.Close()
	})
}

// TestIncompatible checks that a node with a different format is reported as incompatible.
func TestIncompatible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 3, 1)
		defer w.stopAll()
		w.startAll()
		w.nodes[2].d.SetMeta(Meta{Format: Format + 1, Incarnation: 1})
		time.Sleep(convergence(3))
		for _, n := range w.nodes[:2] {
			if _, bad := n.d.Members(); len(bad) != 1 || bad[0] != 3 {
				t.Errorf("node %d reports %v as incompatible", n.id, bad)
			}
		}
	})
}

// TestCrowd runs 64 nodes on two networks. It logs the figures and checks generous limits.
func TestCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 64
		w := newWorld(t, 1, nodes, 2)
		defer w.stopAll()
		w.startAll()
		start, err := w.settle(convergence(nodes))
		if err != nil {
			t.Fatal(err)
		}
		before := w.stats()
		const idle = 10 * time.Second
		time.Sleep(idle)
		after := w.stats()
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		w.nodes[5].stop()
		stop, err := w.settle(convergence(nodes))
		if err != nil {
			t.Fatal(err)
		}
		w.start(w.nodes[5])
		again, err := w.settle(convergence(nodes))
		if err != nil {
			t.Fatal(err)
		}
		per := func(a, b uint64) float64 { return float64(a-b) / nodes / idle.Seconds() }
		beats, packets := per(after.Heartbeats, before.Heartbeats), per(after.Packets, before.Packets)
		t.Logf("64 nodes: all agree %s after the start, %s after one has left, %s after it is back", start, stop, again)
		t.Logf("each node sends %.0f heartbeats and %.0f packets of gossip a second, %.1f KiB/s; heap %.0f KiB per node",
			beats, packets, per(after.Octets, before.Octets)/1024, float64(m.HeapAlloc)/1024/nodes)
		if beats > 150 || packets > 60 {
			t.Errorf("%.0f heartbeats and %.0f packets a second are too many", beats, packets)
		}
	})
}

func (w *world) stats() (all Stats) {
	for _, n := range w.nodes {
		s := n.d.Stats()
		all.Heartbeats += s.Heartbeats
		all.Packets += s.Packets
		all.Octets += s.Octets
	}
	return all
}
