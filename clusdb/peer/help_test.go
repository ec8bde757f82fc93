package peer

import (
	"context"
	"crypto/ecdsa"
	"fmt"
	"io"
	"maps"
	"net"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/peer/memnet"
)

const testCluster = "6ba7b810-9dad-11d1-80b4-00c04fd430c8"

// patience is the timeout of nodes that run in real time.
const patience = 20 * time.Second

// node is a Transport under test, with a record of its events.
type node struct {
	*Transport
	id     ID
	frames chan string // "from:frame"
	up     chan ID
	lost   chan error

	mu      sync.Mutex
	refused []Refusal
	serving sync.WaitGroup
}

func testIdentity(id ID) Identity {
	return Identity{Cluster: testCluster, Node: uint32(id), Copy: id, Name: fmt.Sprintf("NODE%d", id)}
}

// must panics on an error that a test does not expect.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func testKey() *ecdsa.PrivateKey { return must(NewKey()) }

func testAuthority() *Authority { return must(NewAuthority(testCluster, time.Now())) }

func testCredentials(a *Authority, id Identity) *Credentials {
	return must(a.Credentials(testKey(), id, time.Now()))
}

// newNode creates a node. change can modify its configuration.
func newNode(tb testing.TB, a *Authority, id ID, change func(*Config)) *node {
	tb.Helper()
	n := &node{id: id, frames: make(chan string, 10000), up: make(chan ID, 1000), lost: make(chan error, 1000)}
	cfg := Config{
		Credentials: testCredentials(a, testIdentity(id)),
		Epoch:       1,
		Incarnation: []byte{byte(id)},
		Handler:     func(from ID, frame []byte) { n.frames <- fmt.Sprintf("%d:%s", from, frame) },
		OnReachable: func(id ID, _ Hello) { n.up <- id },
		OnUnreachable: func(_ ID, err error) {
			select {
			case n.lost <- err:
			default:
			}
		},
		OnRefused: func(r Refusal) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.refused = append(n.refused, r)
		},
	}
	if change != nil {
		change(&cfg)
	}
	if cfg.Dial == nil { // over TCP, a slow machine must not count as a dead peer
		cfg.DeadAfter, cfg.DialTimeout, cfg.HandshakeTimeout = patience, patience, patience
	}
	tr, err := NewTransport(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	n.Transport = tr
	return n
}

func (n *node) serve(ln net.Listener) {
	n.serving.Go(func() { _ = n.Serve(context.Background(), ln) })
}

func (n *node) stop() {
	_ = n.Close()
	n.serving.Wait()
}

func (n *node) refusals() []Refusal {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]Refusal(nil), n.refused...)
}

func (n *node) to(id ID) *target { return (*n.peers.Load())[id] }

// lastLoss returns the reason for the last lost or failed connection.
func (n *node) lastLoss() (err error) {
	for len(n.lost) > 0 {
		err = <-n.lost
	}
	return err
}

// memCluster is a set of nodes on an in-memory network. Node i has the address 10.k.0.i on
// interconnect k.
type memCluster struct {
	net   *memnet.Network
	ca    *Authority
	nodes map[ID]*node
	peers map[ID]Addrs
}

const memDelay = time.Millisecond

func memHost(k int, id ID) string { return fmt.Sprintf("10.%d.0.%d", k, id) }

// newMemCluster creates a cluster of n nodes with the given number of interconnects, and closes it
// when the test ends.
func newMemCluster(t *testing.T, n, interconnects int, change func(ID, *Config)) *memCluster {
	t.Helper()
	return newMemClusterBy(t, testAuthority(), n, interconnects, change)
}

func newMemClusterBy(t *testing.T, ca *Authority, n, interconnects int, change func(ID, *Config)) *memCluster {
	t.Helper()
	return newMemClusterOn(t, memnet.New(memDelay, 64<<10), ca, n, interconnects, change)
}

func newMemClusterOn(t *testing.T, on *memnet.Network, ca *Authority, n, interconnects int, change func(ID, *Config)) *memCluster {
	t.Helper()
	m := &memCluster{net: on, ca: ca, nodes: make(map[ID]*node), peers: make(map[ID]Addrs)}
	for id := ID(1); id <= ID(n); id++ {
		for k := range interconnects {
			m.peers[id] = append(m.peers[id], memHost(k, id)+":3344")
		}
	}
	for id := range maps.Keys(m.peers) {
		m.start(t, id, change)
	}
	for _, n := range m.nodes {
		n.SetPeers(m.peers)
	}
	t.Cleanup(m.stop)
	return m
}

func (m *memCluster) start(t *testing.T, id ID, change func(ID, *Config)) *node {
	t.Helper()
	var hosts []string
	for k := range m.peers[id] {
		hosts = append(hosts, memHost(k, id))
	}
	n := newNode(t, m.ca, id, func(c *Config) {
		c.Dial = m.net.Dialer(hosts...)
		if change != nil {
			change(id, c)
		}
	})
	for _, a := range m.peers[id] {
		ln, err := m.net.Listen(a)
		if err != nil {
			t.Fatal(err)
		}
		n.serve(ln)
	}
	m.nodes[id] = n
	return n
}

func (m *memCluster) stop() {
	for _, n := range m.nodes {
		n.stop()
	}
}

// cut cuts or restores one of a node's interconnects, in both directions.
func (m *memCluster) cut(k int, id ID, cut bool) {
	for other := range m.peers {
		if other != id {
			for _, p := range [][2]string{{memHost(k, id), memHost(k, other)}, {memHost(k, other), memHost(k, id)}} {
				if cut {
					m.net.Cut(p[0], p[1])
				} else {
					m.net.Heal(p[0], p[1])
				}
			}
		}
	}
}

func (m *memCluster) breakAll() { m.net.Break(memHost(0, 1), memHost(0, 2)) }

func receive(t *testing.T, ch <-chan string, want string) {
	t.Helper()
	select {
	case got := <-ch:
		if got != want {
			t.Fatalf("received %q, want %q", got, want)
		}
	case <-time.After(time.Minute):
		t.Fatalf("%q did not arrive", want)
	}
}

// eventually waits up to a minute until ok returns true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for range 6000 {
		if ok() {
			return
		}
		time.Sleep(10 * time.Millisecond) // of virtual time
	}
	t.Fatalf("never: %s", what)
}

// tcpNode serves on a port of the loopback interface.
func tcpNode(tb testing.TB, n *node) string {
	tb.Helper()
	ln, err := Listen(tb.Context(), "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	n.serve(ln)
	tb.Cleanup(n.stop)
	return ln.Addr().String()
}

// zeros returns a reader of n zero bytes.
func zeros(n int64) io.Reader { return io.LimitReader(zero{}, n) }

type zero struct{}

func (zero) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
