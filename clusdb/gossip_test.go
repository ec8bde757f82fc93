package clusdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/lease"
	"clusd/failover/detect" //nolint:depguard // the two are tested together; neither needs the other
)

// gossipBound limits the time for gossip to converge once the databases have recovered
// (failover/detect/DESIGN.md, "Bounds").
const gossipBound = 10 * time.Second

// detectors gives each node of a world a real detector with memberlist. Its packets suffer the same
// faults as the world's messages.
type detectors struct {
	w  *world
	wg sync.WaitGroup

	mu    sync.Mutex // protects the following
	all   map[uint64]*detectorRun
	socks map[netip.Addr]*sock
}

// detectorRun is the detector of one process of a replica.
type detectorRun struct {
	d      *detect.Detector
	cancel context.CancelFunc
}

// sock receives the packets and connections for one address.
type sock struct {
	e       *detectors
	run     context.Context //nolint:containedctx // says whose it is
	id      uint64          // raft member ID
	packets chan heard
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

type heard struct {
	b    []byte
	from net.Addr
}

func addressOf(copyID uint64) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(copyID >> 8), byte(copyID)})
}

func copyAt(a netip.Addr) uint64 { b := a.As4(); return uint64(b[2])<<8 | uint64(b[3]) }

// sock returns a socket for a process. It replaces the socket of an earlier process.
func (e *detectors) sock(run context.Context, local netip.Addr) (*sock, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if run.Err() != nil {
		return nil, run.Err()
	}
	s := e.socks[local]
	if s == nil || s.run != run {
		s = &sock{
			e: e, run: run, id: copyAt(local), packets: make(chan heard, 256), conns: make(chan net.Conn), closed: make(chan struct{}),
		}
		e.socks[local] = s
	}
	return s, nil
}

func (e *detectors) find(at netip.Addr) *sock {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.socks[at]
}

func (s *sock) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-s.packets:
		return copy(b, p.b), p.from, nil
	case <-s.closed:
		return 0, nil, net.ErrClosed
	}
}

func (s *sock) WriteTo(b []byte, to net.Addr) (int, error) {
	dest := to.(*net.UDPAddr).AddrPort().Addr()
	delay, lost := s.e.w.drawDelivery(s.id, copyAt(dest))
	if lost || s.e.find(addressOf(s.id)) != s { // a dead process sends nothing
		return len(b), nil
	}
	p := heard{slices.Clone(b), s.LocalAddr()}
	time.AfterFunc(delay, func() {
		if there := s.e.find(dest); there != nil {
			select {
			case there.packets <- p:
			default:
			}
		}
	})
	return len(b), nil
}

func (s *sock) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *sock) Close() error {
	s.once.Do(func() { close(s.closed) })
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	if s.e.socks[addressOf(s.id)] == s {
		delete(s.e.socks, addressOf(s.id))
	}
	return nil
}

func (s *sock) LocalAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.AddrPortFrom(addressOf(s.id), detect.Port))
}

func (s *sock) Addr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(addressOf(s.id), detect.Port))
}

func (*sock) SetDeadline(time.Time) error { return nil }

func (*sock) SetReadDeadline(time.Time) error { return nil }

func (*sock) SetWriteDeadline(time.Time) error { return nil }

func (e *detectors) network(run context.Context) detect.Network {
	return detect.Network{
		Packets: func(local netip.AddrPort) (net.PacketConn, error) { return e.sock(run, local.Addr()) },
		Listen:  func(local netip.AddrPort) (net.Listener, error) { return e.sock(run, local.Addr()) },
		Dial: func(ctx context.Context, local netip.Addr, remote netip.AddrPort) (net.Conn, error) {
			from, to := copyAt(local), copyAt(remote.Addr())
			_, lost := e.w.drawDelivery(from, to)
			_, deaf := e.w.drawDelivery(to, from)
			there := e.find(remote.Addr())
			if there == nil && !lost && !deaf {
				return nil, errors.New("connection refused")
			}
			if lost || deaf {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			a, b := net.Pipe()
			select {
			case there.conns <- pipeEnd{b, local}:
				return a, nil
			case <-there.closed:
				return nil, errors.New("connection refused")
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		},
	}
}

// pipeEnd is one end of a pipe, with a remote address.
type pipeEnd struct {
	net.Conn
	from netip.Addr
}

func (p pipeEnd) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.from, 1)) }

// open starts the detector of a replica other than a witness, and updates its peers as clusd does.
func (e *detectors) open(id uint64, db *DB) {
	if db.Witness() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	key := make([]byte, detect.KeySize)
	c := db.pos.Load().State.Constants
	d, err := detect.New(detect.Config{
		Node: db.NodeID(), Cluster: "11111111-2222-3333-4444-555555555555", Keys: [][]byte{key}, Meta: detect.Meta{Format: detect.Format},
		Delay: c.Renew, Threshold: int(c.Length / c.Renew), Network: e.network(ctx), Logger: zerolog.Nop(),
		OnSilent: db.Silent,
	})
	if err != nil {
		cancel()
		e.w.t.Error(err)
		return
	}
	e.mu.Lock()
	e.all[id] = &detectorRun{d, cancel}
	e.mu.Unlock()
	e.wg.Go(func() {
		if err := d.Run(ctx); err != nil {
			e.w.t.Error(err)
		}
	})
	e.wg.Go(func() {
		for ctx.Err() == nil {
			d.SetMeta(detect.Meta{Format: detect.Format, Incarnation: db.incarnation.Load()})
			d.SetPeers(peersOf(id, db))
			c := db.pos.Load().State.Constants
			if err := d.SetTiming(c.Renew, int(c.Length/c.Renew)); err != nil {
				e.w.t.Error(err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(c.Renew):
			}
		}
	})
}

// peersOf returns the other nodes according to a replica.
func peersOf(id uint64, db *DB) []detect.Peer {
	var peers []detect.Peer
	m := db.members.Load()
	for node, n := range db.pos.Load().State.Nodes {
		other := m.ReplicaOf(node)
		if n.Role == lease.Witness || other == 0 || other == id {
			continue
		}
		p := detect.Peer{Node: uint32(node), Links: []detect.Link{{
			Own: fmt.Sprint(id), Peer: fmt.Sprint(other),
			Local: netip.AddrPortFrom(addressOf(id), detect.Port), Remote: netip.AddrPortFrom(addressOf(other), detect.Port),
		}}}
		if n.Up {
			p.Incarnation = uint64(n.Incarnation)
		}
		peers = append(peers, p)
	}
	return peers
}

// crash stops a replica's detector without a farewell message.
func (e *detectors) crash(id uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if a := e.all[id]; a != nil {
		a.cancel()
	}
	delete(e.all, id)
	delete(e.socks, addressOf(id))
}

// end stops all detectors, and waits for memberlist timers that cannot be cancelled.
func (e *detectors) end() {
	e.mu.Lock()
	ids := slices.Collect(maps.Keys(e.all))
	e.mu.Unlock()
	for _, id := range ids {
		e.crash(id)
	}
	e.wg.Wait()
	<-time.After(time.Minute)
}

// agreed returns an error unless gossip has told each active node exactly the other active nodes,
// with their current incarnations.
func (e *detectors) agreed() error {
	want := map[uint32]uint64{}
	for _, db := range e.w.all() {
		if inc := db.incarnation.Load(); inc != 0 && !db.Witness() && db.Err() == nil {
			want[db.NodeID()] = inc
		}
	}
	e.mu.Lock()
	all := maps.Clone(e.all)
	e.mu.Unlock()
	for id, a := range all {
		db := e.w.node(id)
		if db == nil || db.Err() != nil {
			continue
		}
		alive, bad := a.d.Members()
		got := map[uint32]uint64{db.NodeID(): db.incarnation.Load()}
		for n, m := range alive {
			got[n] = m.Incarnation
		}
		if lost := a.d.Lost(); !maps.Equal(got, want) || len(bad) > 0 || len(lost) > 0 {
			return fmt.Errorf("node %d knows %v, not %v; misses %v, incompatible %v", db.NodeID(), got, want, lost, bad)
		}
	}
	return nil
}

// settled waits for gossip to agree, within its bound.
func (e *detectors) settled(t *testing.T) {
	t.Helper()
	began := time.Now()
	for {
		err := e.agreed()
		if err == nil {
			return
		}
		if took := time.Since(began); took > gossipBound {
			t.Errorf("gossip does not agree after %v: %v", took, err)
			return
		}
		<-time.After(50 * time.Millisecond)
	}
}
