// Package memnet is an in-memory network for tests. Connections have a delay and bounded buffers,
// and can be reset. Links can be throttled, and cut in one or both directions. It has no
// goroutines and blocks only on channels, so it runs on virtual time in a testing/synctest bubble.
package memnet

import (
	"context"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts. Its methods are safe for concurrent use.
type Network struct {
	delay  time.Duration
	buffer int

	bottlenecks sync.Map // *bottleneck, by source and destination

	mu        sync.Mutex // protects what follows
	listeners map[string]*listener
	cut       map[[2]string]bool
	halves    map[*half]bool
	port      int
}

// New returns a network with the given one-way delay, and buffer bytes in flight per direction of a
// connection.
func New(delay time.Duration, buffer int) *Network {
	return &Network{
		delay: delay, buffer: buffer, listeners: make(map[string]*listener), cut: make(map[[2]string]bool),
		halves: make(map[*half]bool), port: 40000,
	}
}

// Cut silently holds all traffic from one host to another until Heal. Nothing is lost, as with TCP
// retransmission.
func (n *Network) Cut(from, to string) { n.set(from, to, true) }

// Heal undoes Cut.
func (n *Network) Heal(from, to string) { n.set(from, to, false) }

func (n *Network) set(from, to string, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[[2]string{from, to}] == cut {
		return
	}
	n.cut[[2]string{from, to}] = cut
	for h := range n.halves {
		if h.from == from && h.to == to || h.from == to && h.to == from {
			h.signal()
		}
	}
}

// Break resets all connections between two hosts.
func (n *Network) Break(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for h := range n.halves {
		if h.from == a && h.to == b || h.from == b && h.to == a {
			h.fail(syscall.ECONNRESET)
		}
	}
}

func (n *Network) isCut(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cut[[2]string{from, to}]
}

// Addr is an address on a Network.
type Addr string

// Network implements net.Addr.
func (Addr) Network() string { return "mem" }

func (a Addr) String() string { return string(a) }

type listener struct {
	n       *Network
	addr    string
	backlog chan net.Conn
	once    sync.Once
	closed  chan struct{}
}

// Listen opens an address (host:port).
func (n *Network) Listen(addr string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[addr] != nil {
		return nil, &net.OpError{Op: "listen", Net: "mem", Addr: Addr(addr), Err: syscall.EADDRINUSE}
	}
	l := &listener{n: n, addr: addr, backlog: make(chan net.Conn, 64), closed: make(chan struct{})}
	n.listeners[addr] = l
	return l, nil
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "mem", Addr: Addr(l.addr), Err: net.ErrClosed}
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		l.n.mu.Lock()
		defer l.n.mu.Unlock()
		delete(l.n.listeners, l.addr)
		close(l.closed)
		for {
			select {
			case c := <-l.backlog:
				c.(*Conn).reset()
			default:
				return
			}
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return Addr(l.addr) }

// Dialer returns the dial function of a machine with these hosts. The source is the host that
// shares the longest prefix with the destination.
func (n *Network) Dialer(hosts ...string) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		to, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		from, best := "", -1
		for _, h := range hosts {
			if c := common(h, to); c > best {
				from, best = h, c
			}
		}
		c, err := n.dial(ctx, from, to, addr)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "mem", Addr: Addr(addr), Err: err}
		}
		return c, nil
	}
}

func common(a, b string) int {
	i := 0
	for i < len(a) && i < len(b) && a[i] == b[i] {
		i++
	}
	return i
}

func (n *Network) dial(ctx context.Context, from, to, addr string) (net.Conn, error) {
	for wait := 2 * n.delay; ; wait = retry {
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, ctx.Err()
		}
		if !n.isCut(from, to) && !n.isCut(to, from) {
			return n.connect(from, to, addr)
		}
	}
}

// retry is how long Linux waits before it repeats an unanswered SYN.
const retry = time.Second

// connect makes the two ends.
func (n *Network) connect(from, to, addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[addr]
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	n.port++
	there := &half{n: n, from: from, to: to, wake: make(chan struct{})}
	back := &half{n: n, from: to, to: from, wake: make(chan struct{})}
	local := Addr(net.JoinHostPort(from, strconv.Itoa(n.port)))
	near := &Conn{in: back, out: there, local: local, remote: Addr(addr)}
	far := &Conn{in: there, out: back, local: Addr(addr), remote: local}
	select {
	case l.backlog <- far:
	default:
		return nil, syscall.ECONNREFUSED
	}
	n.halves[there], n.halves[back] = true, true
	return near, nil
}

// Conn is one end of a connection.
type Conn struct {
	in, out       *half
	local, remote Addr
}

var _ net.Conn = (*Conn)(nil)

func (c *Conn) Read(p []byte) (int, error)  { return c.in.read(p) }
func (c *Conn) Write(p []byte) (int, error) { return c.out.write(p) }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// Close ends both directions. The other end reads what was written before, unless the link is cut.
func (c *Conn) Close() error {
	c.in.fail(net.ErrClosed)
	c.out.finish()
	c.in.n.forget(c.in, c.out)
	return nil
}

func (c *Conn) reset() {
	c.in.fail(syscall.ECONNRESET)
	c.out.fail(syscall.ECONNRESET)
}

func (n *Network) forget(in, out *half) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if in.over() && out.over() {
		delete(n.halves, in)
		delete(n.halves, out)
	}
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	c.in.readBy = t
	c.in.signalLocked()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.writeBy = t
	c.out.signalLocked()
	return nil
}

// half is one direction of a connection.
type half struct {
	n        *Network
	from, to string

	mu       sync.Mutex // protects what follows
	chunks   []chunk
	buffered int
	end      bool  // nothing more is written
	err      error // the reader closed, or the connection was reset
	readBy   time.Time
	writeBy  time.Time
	wake     chan struct{} // closed when something changes
}

type chunk struct {
	due  time.Time
	data []byte
}

var errTimeout = os.ErrDeadlineExceeded

func (h *half) signal() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.signalLocked()
}

func (h *half) signalLocked() {
	close(h.wake)
	h.wake = make(chan struct{})
}

func (h *half) fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err == nil {
		h.err = err
		h.chunks, h.buffered = nil, 0
	}
	h.signalLocked()
}

func (h *half) finish() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.end = true
	h.signalLocked()
}

func (h *half) over() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err != nil || h.end
}

// wait releases h.mu and blocks until something changes or the time by is reached.
func (h *half) wait(times ...time.Time) {
	var by time.Time
	for _, t := range times {
		if !t.IsZero() && (by.IsZero() || t.Before(by)) {
			by = t
		}
	}
	wake := h.wake
	h.mu.Unlock()
	defer h.mu.Lock()
	if by.IsZero() {
		<-wake
		return
	}
	timer := time.NewTimer(time.Until(by))
	defer timer.Stop()
	select {
	case <-wake:
	case <-timer.C:
	}
}

func late(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }
