package msrpc

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/msrpc/auth"
)

var (
	serverPort = netip.MustParseAddrPort("192.0.2.1:1135")
	clientPort = netip.MustParseAddrPort("192.0.2.7:4000")
	testSyntax = SyntaxID{ID: testID, Major: 1}
)

type datagram struct {
	from, to netip.AddrPort
	data     []byte
}

// memoryNetwork carries datagrams in memory, so that it works inside a synctest bubble.
type memoryNetwork struct {
	mu      sync.Mutex
	sockets map[netip.AddrPort]*memorySocket
	sent    []datagram
	delays  func(d datagram) []time.Duration // one for each copy that arrives; nil: one copy at once
}

// lossy loses 20% of the datagrams, repeats 20%, and delays some for longer than a call takes.
func lossy(seed uint64) func(datagram) []time.Duration {
	r := rand.New(rand.NewPCG(seed, 0))
	return func(datagram) (delays []time.Duration) {
		for range [...]int{0, 1, 1, 1, 2}[r.IntN(5)] {
			delays = append(delays, time.Duration(r.Int64N(int64([...]time.Duration{time.Millisecond, 20 * time.Millisecond, time.Second}[r.IntN(3)]))))
		}
		return delays
	}
}

func (n *memoryNetwork) setDelays(delays func(datagram) []time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delays = delays
}

func (n *memoryNetwork) send(d datagram) {
	d.data = bytes.Clone(d.data)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent = append(n.sent, d)
	to := n.sockets[d.to]
	deliver := func() {
		select {
		case to.in <- d:
		default:
		}
	}
	switch {
	case to == nil:
	case n.delays == nil:
		deliver()
	default:
		for _, delay := range n.delays(d) {
			time.AfterFunc(delay, deliver)
		}
	}
}

// drain returns the datagrams that were sent since the last call.
func (n *memoryNetwork) drain() []datagram {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	sent := n.sent
	n.sent = nil
	return sent
}

func (n *memoryNetwork) socket(at netip.AddrPort) *memorySocket {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sockets[at] = &memorySocket{network: n, at: at, in: make(chan datagram, 4096), closed: make(chan struct{})}
	return n.sockets[at]
}

// memorySocket is a packetConn, and a net.Conn that is connected to serverPort.
type memorySocket struct {
	net.Conn
	network *memoryNetwork
	at      netip.AddrPort
	in      chan datagram
	closed  chan struct{}
	once    sync.Once
}

func (s *memorySocket) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	select {
	case d := <-s.in:
		return copy(b, d.data), d.from, nil
	case <-s.closed:
		return 0, netip.AddrPort{}, net.ErrClosed
	}
}

func (s *memorySocket) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	select {
	case <-s.closed:
		return 0, net.ErrClosed
	default:
		s.network.send(datagram{s.at, to, b})
		return len(b), nil
	}
}

func (s *memorySocket) Read(b []byte) (int, error) {
	n, _, err := s.ReadFromUDPAddrPort(b)
	return n, err
}

func (s *memorySocket) Write(b []byte) (int, error) { return s.WriteToUDPAddrPort(b, serverPort) }
func (s *memorySocket) LocalAddr() net.Addr         { return net.UDPAddrFromAddrPort(s.at) }

func (s *memorySocket) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

// countingHandler counts how often each request has run.
type countingHandler struct {
	Handler
	mu   sync.Mutex
	runs map[string]int // by stub
}

func (h *countingHandler) Serve(c *Call) error {
	h.mu.Lock()
	h.runs[string(c.Stub)]++
	h.mu.Unlock()
	return h.Handler.Serve(c)
}

func (h *countingHandler) count(stub []byte) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.runs[string(stub)]
}

// datagramFixture is a server that offers the test interface on a memoryNetwork.
type datagramFixture struct {
	*fixture
	*memoryNetwork
	runs      *countingHandler
	endpoints Registry
	log       lineLog // log and audit log
	stop      func()  // ends the listener
	clients   uint16
}

type lineLog struct {
	mu   sync.Mutex
	text []byte
}

func (l *lineLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	return len(b), nil
}

func (l *lineLog) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Count(l.text, []byte(s))
}

// inBubble runs a test with a datagramFixture and a simulated clock.
func inBubble(t *testing.T, test func(t *testing.T, f *datagramFixture), opts ...option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &datagramFixture{memoryNetwork: &memoryNetwork{sockets: map[netip.AddrPort]*memorySocket{}}}
		f.fixture = overPipes(t, append(opts, func(c *Config) {
			f.runs = &countingHandler{Handler: c.Interfaces[0].Handler, runs: map[string]int{}}
			c.Interfaces[0].Handler = f.runs
			c.Logger, c.Audit = zerolog.New(&f.log), zerolog.New(&f.log)
		})...)
		f.endpoints.Add(Endpoint{Interface: testID, Major: 1, Port: 3346}, Endpoint{Interface: testID, Major: 1, Port: serverPort.Port(), UDP: true})
		f.listen()
		test(t, f)
		if f.log.count("panicked") > 0 {
			t.Errorf("%s", f.log.text)
		}
	})
}

func (f *datagramFixture) listen() {
	ctx, cancel := context.WithCancel(context.Background())
	served, socket := make(chan error, 1), f.socket(serverPort)
	go func() {
		served <- f.srv.serveDatagrams(ctx, socket, DatagramConfig{
			Interfaces: []*Interface{f.test.iface}, Endpoints: &f.endpoints,
			Networks: []netip.Prefix{netip.MustParsePrefix("192.0.0.0/16"), netip.MustParsePrefix("224.0.0.0/3")},
		})
	}()
	f.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-served; err != nil {
			f.t.Errorf("serveDatagrams: %v", err)
		}
	})
	f.t.Cleanup(f.stop)
	synctest.Wait()
}

func signedAs(user string, level auth.Level) DatagramBinding {
	return DatagramBinding{Interface: testSyntax, Level: level, User: user, Password: testPassword}
}

func signedBinding() DatagramBinding { return signedAs(testUser, auth.LevelIntegrity) }

// client returns a client on a new port. The first one uses clientPort.
func (f *datagramFixture) client(b DatagramBinding) *DatagramClient {
	c := newDatagramClient(f.socket(netip.AddrPortFrom(clientPort.Addr(), clientPort.Port()+f.clients)), b)
	f.clients++
	f.t.Cleanup(func() { c.Close() })
	return c
}

// inject sends a datagram to the server and returns what the server sends at once.
func (f *datagramFixture) inject(from netip.AddrPort, b []byte) (answers []packet) {
	f.drain()
	f.send(datagram{from, serverPort, b})
	return packetsFrom(serverPort, f.drain())
}

func packetsFrom(from netip.AddrPort, list []datagram) (packets []packet) {
	for _, d := range list {
		if p, err := parsePacket(d.data); err == nil && d.from == from {
			packets = append(packets, p)
		}
	}
	return packets
}

// firstRequest returns the signed first request of a new activity.
func firstRequest(stub []byte) []byte {
	h := packetHeader{activity: randomUUID(), iface: testSyntax}
	sec := packetSecurity{ctx: auth.NewDatagramClient(testUser, "", testPassword).Context(), level: auth.LevelIntegrity, form: signingForm{gap: 4}}
	return sec.append(nil, &h, stub, 0)
}

// mustCall makes a call that must succeed.
func mustCall(tb testing.TB, c *DatagramClient, opnum uint16, stub []byte) []byte {
	tb.Helper()
	out, err := c.Call(tb.Context(), opnum, stub)
	if err != nil {
		tb.Fatalf("operation %d: %v", opnum, err)
	}
	return out
}

// echoes reports whether out is stub, with or without padding.
func echoes(out, stub []byte) bool {
	return bytes.Equal(out, stub) || bytes.Equal(out, append(bytes.Clone(stub), make([]byte, -len(stub)&7)...))
}
