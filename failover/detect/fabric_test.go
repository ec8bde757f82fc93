package detect

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// fabric is an in-memory network. Each packet has a random delay and may be lost.
type fabric struct {
	mu      sync.Mutex // protects the fields below
	random  *rand.Rand
	loss    float64
	cut     func(from, to netip.Addr) bool           // nil if nothing is cut
	drops   func(from, to netip.Addr, size int) bool // of UDP packets; may be nil
	packets map[netip.AddrPort]*memPackets
	streams map[netip.AddrPort]*memListener
}

func newFabric(seed uint64) *fabric {
	return &fabric{
		random: rand.New(rand.NewPCG(seed, 1)), packets: make(map[netip.AddrPort]*memPackets), streams: make(map[netip.AddrPort]*memListener),
	}
}

func (f *fabric) disturb(loss float64, cut func(from, to netip.Addr) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.loss, f.cut = loss, cut
}

func (f *fabric) filter(drops func(from, to netip.Addr, size int) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drops = drops
}

func (f *fabric) blocked(from, to netip.Addr) bool { return f.cut != nil && f.cut(from, to) }

func (f *fabric) network() Network {
	return Network{Packets: f.listenPackets, Listen: f.listen, Dial: f.dial}
}

type memPacket struct {
	b    []byte
	from netip.AddrPort
}

type memPackets struct {
	f      *fabric
	local  netip.AddrPort
	in     chan memPacket
	closed chan struct{}
	once   sync.Once
}

func (f *fabric) listenPackets(local netip.AddrPort) (net.PacketConn, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.packets[local] != nil {
		return nil, fmt.Errorf("%s is in use", local)
	}
	p := &memPackets{f: f, local: local, in: make(chan memPacket, 1024), closed: make(chan struct{})}
	f.packets[local] = p
	return p, nil
}

func (p *memPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case m := <-p.in:
		return copy(b, m.b), net.UDPAddrFromAddrPort(m.from), nil
	case <-p.closed:
		return 0, nil, net.ErrClosed
	}
}

func (p *memPackets) WriteTo(b []byte, to net.Addr) (int, error) {
	f := p.f
	dest := to.(*net.UDPAddr).AddrPort()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.blocked(p.local.Addr(), dest.Addr()) || f.random.Float64() < f.loss || f.drops != nil && f.drops(p.local.Addr(), dest.Addr(), len(b)) {
		return len(b), nil
	}
	m := memPacket{append([]byte(nil), b...), p.local}
	time.AfterFunc(time.Duration(f.random.Int64N(int64(2*time.Millisecond))), func() {
		f.mu.Lock()
		d := f.packets[dest]
		f.mu.Unlock()
		if d == nil {
			return
		}
		select {
		case d.in <- m:
		default:
		}
	})
	return len(b), nil
}

func (p *memPackets) Close() error {
	p.once.Do(func() {
		close(p.closed)
		p.f.mu.Lock()
		delete(p.f.packets, p.local)
		p.f.mu.Unlock()
	})
	return nil
}

func (p *memPackets) LocalAddr() net.Addr            { return net.UDPAddrFromAddrPort(p.local) }
func (*memPackets) SetDeadline(time.Time) error      { return nil }
func (*memPackets) SetReadDeadline(time.Time) error  { return nil }
func (*memPackets) SetWriteDeadline(time.Time) error { return nil }

type memListener struct {
	f      *fabric
	local  netip.AddrPort
	in     chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (f *fabric) listen(local netip.AddrPort) (net.Listener, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := &memListener{f: f, local: local, in: make(chan net.Conn), closed: make(chan struct{})}
	f.streams[local] = l
	return l, nil
}

func (l *memListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memListener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.f.mu.Lock()
		delete(l.f.streams, l.local)
		l.f.mu.Unlock()
	})
	return nil
}

func (l *memListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.local) }

// memStream is a connection with a remote address.
type memStream struct {
	net.Conn
	from netip.Addr
}

func (s memStream) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(s.from, 1))
}

func (f *fabric) dial(ctx context.Context, local netip.Addr, remote netip.AddrPort) (net.Conn, error) {
	f.mu.Lock()
	l, blocked := f.streams[remote], f.blocked(local, remote.Addr()) || f.blocked(remote.Addr(), local)
	f.mu.Unlock()
	switch {
	case blocked:
		<-ctx.Done()
		return nil, ctx.Err()
	case l == nil:
		return nil, errors.New("connection refused")
	}
	here, there := net.Pipe()
	select {
	case l.in <- memStream{there, local}:
		return here, nil
	case <-l.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// The tests use the default timing of a cluster.
const (
	testDelay     = 250 * time.Millisecond
	testThreshold = 4
)

// world holds the detectors of nodes 1 to n. Node i has the address 10.k.0.i on network k.
type world struct {
	tb       testing.TB
	f        *fabric
	networks int
	nodes    []*worldNode
}

type worldNode struct {
	id   uint32
	d    *Detector
	stop func()
	runs uint64
	key  []byte
}

func address(network int, node uint32) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(network), byte(node >> 8), byte(node)})
}

func newWorld(tb testing.TB, seed uint64, nodes, networks int) *world {
	tb.Helper()
	w := &world{tb: tb, f: newFabric(seed), networks: networks}
	for i := range nodes {
		w.nodes = append(w.nodes, &worldNode{id: uint32(i + 1), key: testKey(1)})
	}
	return w
}

// settled returns a fault-free world whose nodes have found each other.
func settled(tb testing.TB, nodes, networks int) *world {
	tb.Helper()
	w := newWorld(tb, 1, nodes, networks)
	w.startAll()
	if _, err := w.settle(convergence(nodes)); err != nil {
		w.stopAll()
		tb.Fatal(err)
	}
	return w
}

func testKey(n byte) []byte {
	k := make([]byte, KeySize)
	k[0] = n
	return k
}

func linkID(network int, node uint32) string { return fmt.Sprintf("%d.%d", network, node) }

func (w *world) peers(self uint32) []Peer {
	var peers []Peer
	for _, n := range w.nodes {
		if n.id == self {
			continue
		}
		p := Peer{Node: n.id, Incarnation: 1}
		for k := range w.networks {
			p.Links = append(p.Links, Link{
				Own: linkID(k, self), Peer: linkID(k, n.id),
				Local: netip.AddrPortFrom(address(k, self), Port), Remote: netip.AddrPortFrom(address(k, n.id), Port),
			})
		}
		peers = append(peers, p)
	}
	return peers
}

func (w *world) start(n *worldNode) {
	w.tb.Helper()
	n.runs++
	d, err := New(Config{
		Node: n.id, Cluster: "11111111-2222-3333-4444-555555555555", Keys: [][]byte{n.key},
		Meta: Meta{Format: Format, Incarnation: n.runs}, Delay: testDelay, Threshold: testThreshold,
		Network: w.f.network(), Logger: zerolog.Nop(),
	})
	if err != nil {
		w.tb.Fatal(err)
	}
	d.SetPeers(w.peers(n.id))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := d.Run(ctx); err != nil {
			w.tb.Error(err)
		}
	}()
	n.d = d
	n.stop = func() {
		cancel()
		<-done
		n.d = nil
	}
}

func (w *world) startAll() {
	w.tb.Helper()
	for _, n := range w.nodes {
		w.start(n)
	}
}

func (w *world) stopAll() {
	for _, n := range w.nodes {
		if n.d != nil {
			n.stop()
		}
	}
	time.Sleep(10 * time.Second) // wait for memberlist timers that cannot be cancelled
}

// agreed returns an error unless every running node knows exactly the running nodes and reaches
// them on all networks.
func (w *world) agreed() error {
	for _, n := range w.nodes {
		if n.d == nil {
			continue
		}
		alive, bad := n.d.Members()
		if len(bad) > 0 {
			return fmt.Errorf("node %d reports %v as incompatible", n.id, bad)
		}
		gone := 0
		for _, o := range w.nodes {
			m, ok := alive[o.id]
			switch {
			case o.id == n.id:
			case o.d == nil:
				gone++
				if ok {
					return fmt.Errorf("node %d still knows node %d", n.id, o.id)
				}
			case !ok || m.Incarnation != o.runs:
				return fmt.Errorf("node %d does not know node %d, run %d: %v", n.id, o.id, o.runs, alive)
			}
		}
		if lost := n.d.Lost(); len(lost) != gone*w.networks {
			return fmt.Errorf("node %d misses %v, with %d nodes gone", n.id, lost, gone)
		}
	}
	return nil
}

// settle waits until all nodes agree and returns how long that took.
func (w *world) settle(bound time.Duration) (time.Duration, error) {
	began := time.Now()
	for {
		err := w.agreed()
		took := time.Since(began)
		if err == nil || took > bound {
			if err != nil {
				err = fmt.Errorf("not after %s: %w", took, err)
			}
			return took, err
		}
		time.Sleep(testDelay / 5)
	}
}
