package msrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/rs/zerolog"

	"clusd/msrpc/auth"
)

// Config configures a Server.
type Config struct {
	Interfaces []*Interface
	Mechanisms map[uint8]auth.Mechanism // by auth_type; without any only unauthenticated binds work
	Limits     Limits                   // zero fields mean the default
	Logger     zerolog.Logger
	Audit      zerolog.Logger     // records successful and refused logons
	Refused    func(quota string) // called for each refusal caused by a quota; may be nil
	Observer   Observer           // may be nil
	Tracer     Tracer             // may be nil
	Principal  string             // answered by rpc_mgmt_inq_princ_name, for example "host/node1"
	Throttle   Throttle           // of another server, to share its count of failed logons; may be zero
}

// Server serves RPC interfaces on any number of listeners. All methods may be called from
// several goroutines.
type Server struct {
	log       zerolog.Logger
	audit     zerolog.Logger
	limits    Limits
	mechs     map[uint8]auth.Mechanism
	principal string
	ifaces    map[ifaceKey]*Interface
	served    []*Interface // in the order of Config, mgmt last
	groups    assocs
	memory    budget
	calls     budget
	bufs      bufferPool
	workers   workers
	throttle  *throttle
	refused   func(quota string)
	observer  Observer
	tracer    Tracer // may be nil
	stats     stats
	began     time.Time
	clock     atomic.Int64 // coarse time in ns since began, never 0, set by the reaper

	// Budgets shared by all unauthenticated clients, so that they cannot exhaust the server's.
	anonHandles, anonMemory, bindMemory budget

	ctx    context.Context // parent of all call contexts; cancelled by Shutdown
	cancel context.CancelFunc
	wg     sync.WaitGroup // connections, datagram listeners and the reaper

	mu        sync.Mutex // protects the following
	closing   bool
	listeners map[net.Listener]struct{}
	datagrams map[*datagramListener]struct{}
	lastBoot  uint32 // boot time of the newest datagram listener
	conns     map[*conn]struct{}
	peers     map[netip.Addr]*peer // addresses that have connections
	accounts  map[string]*peer     // accounts in use, by SID
	reaper    chan struct{}        // closed to stop the reaper; nil if none runs
}

type ifaceKey struct {
	id    uuid.UUID
	major uint16
}

// stats holds the counters that rpc_mgmt_inq_stats reports.
type stats struct {
	calls, pktsIn, pktsOut atomic.Uint32
}

// ErrServerClosed is returned by Serve if the server has already been shut down.
var ErrServerClosed = errors.New("msrpc: server is shut down")

// NewServer creates a server for the interfaces in cfg and the management interface.
func NewServer(cfg Config) (*Server, error) {
	s := &Server{
		log:       cfg.Logger,
		audit:     cfg.Audit,
		limits:    cfg.Limits.withDefaults(),
		mechs:     cfg.Mechanisms,
		principal: cfg.Principal,
		refused:   cfg.Refused,
		observer:  cmp.Or[Observer](cfg.Observer, noObserver{}),
		throttle:  cmp.Or(cfg.Throttle.t, new(throttle)),
		began:     time.Now(),
		ifaces:    make(map[ifaceKey]*Interface),
		listeners: make(map[net.Listener]struct{}),
		datagrams: make(map[*datagramListener]struct{}),
		conns:     make(map[*conn]struct{}),
		peers:     make(map[netip.Addr]*peer),
		accounts:  make(map[string]*peer),
	}
	if s.tracer = cfg.Tracer; s.tracer != nil {
		s.observer = tracedObserver{s.observer, s.tracer}
	}
	s.served = append(append(s.served, cfg.Interfaces...), newMgmt(s))
	for _, i := range s.served {
		if i.Handler == nil {
			return nil, fmt.Errorf("interface %s: no handler", i.Name)
		}
		k := ifaceKey{i.ID, i.Major}
		if s.ifaces[k] != nil {
			return nil, fmt.Errorf("interface %s: %s v%d is served twice", i.Name, i.ID.String(), i.Major)
		}
		s.ifaces[k] = i
	}
	s.groups.log = s.log
	s.groups.maxHandles = s.limits.Handles
	s.groups.handles.max = int64(s.limits.HandlesTotal)
	s.groups.byID = make(map[uint32]*Assoc)
	s.memory.max = s.limits.Memory
	s.calls.max = int64(s.limits.Calls)
	s.anonHandles.max, s.anonMemory.max, s.bindMemory.max = int64(s.limits.AnonHandles), s.limits.AnonMemory, s.limits.BindMemory
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.workers.jobs, s.workers.done = make(chan job), s.ctx.Done()
	return s, nil
}

// Serve accepts connections until the listener is closed, ctx ends or Shutdown is called; then
// it closes the listener. It returns nil in the latter two cases. ctx ends neither
// connections nor calls; Shutdown does.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		l.Close()
		return ErrServerClosed
	}
	s.listeners[l] = struct{}{}
	s.mu.Unlock()

	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	err := s.accept(ctx, l)

	s.mu.Lock()
	delete(s.listeners, l)
	closing := s.closing
	s.mu.Unlock()
	l.Close()
	if closing || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("accept on %s: %w", l.Addr(), err)
}

func (s *Server) accept(ctx context.Context, l net.Listener) error {
	const maxDelay = time.Second
	delay := time.Duration(0)
	for {
		nc, err := l.Accept()
		if err == nil {
			delay = 0
			s.serveConn(nc, nil)
			continue
		}
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		// For example, too many open files or no memory. A node must not exit because it cannot
		// accept one client.
		delay = min(max(2*delay, 5*time.Millisecond), maxDelay)
		s.log.Warn().Err(err).Dur("retry_in", delay).Msg("cannot accept connections")
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		case <-s.ctx.Done():
		}
	}
}

// serveConn takes over an accepted connection, or closes it when there are too many. known is
// the client of a local connection, or nil.
func (s *Server) serveConn(nc net.Conn, known *auth.Identity) {
	addr := SiteOf(nc.RemoteAddr())
	s.mu.Lock()
	from := s.peers[addr]
	full := from != nil && from.conns >= s.limits.ConnsPerAddr || len(s.conns) >= s.limits.Conns && !s.evictUnauthenticated(from)
	if full || s.closing {
		s.mu.Unlock()
		nc.Close()
		if full && from != nil {
			from.refused("connections")
		}
		return
	}
	c := newConn(s, nc, addr)
	c.known = known
	s.addConn(c)
	s.wg.Add(1)
	if s.reaper == nil {
		stop := make(chan struct{})
		s.reaper = stop
		s.clock.Store(s.now())
		s.wg.Go(func() { s.reap(stop) })
	}
	c.times.begin(s.clock.Load())
	s.mu.Unlock()
	if tcp, ok := nc.(*net.TCPConn); ok {
		// Detect clients that have vanished: context handles keep an idle connection open
		// indefinitely.
		tcp.SetKeepAliveConfig(net.KeepAliveConfig{ //nolint:errcheck // keepalives are optional
			Enable: true, Idle: 30 * time.Second, Interval: 10 * time.Second, Count: 3,
		})
	}
	go func() {
		defer s.wg.Done()
		c.serve()
	}()
}

// evictUnauthenticated closes one unauthenticated connection of the address that has the most of
// them, provided that it has more than the address from. It reports whether it closed one. This
// keeps machines that hold all connections open from locking out others. The caller holds mu.
func (s *Server) evictUnauthenticated(from *peer) bool {
	unauthed := make(map[*peer][]*conn)
	for c := range s.conns {
		if !c.authed.Load() && c.ctx.Err() == nil {
			unauthed[c.peer] = append(unauthed[c.peer], c)
		}
	}
	largest := unauthed[from]
	for _, cs := range unauthed {
		if len(cs) > len(largest) {
			largest = cs
		}
	}
	if len(largest) == len(unauthed[from]) {
		return false
	}
	largest[0].abort("unauthenticated connection evicted at the connection limit")
	return true
}

// addConn registers a connection. The caller holds mu.
func (s *Server) addConn(c *conn) {
	s.conns[c] = struct{}{}
	c.peer = s.joinPeer(c.addr)
}

// removeConn unregisters a connection and releases its quotas. If its group has ended, owner is the
// account that was charged for the group's handles.
func (s *Server) removeConn(c *conn, owner *peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	c.releaseAccounts(owner)
	s.leavePeer(c.addr)
	if len(s.conns) == 0 {
		close(s.reaper)
		s.reaper = nil
	}
}

// now returns the monotonic time used for timeouts. Setting the system clock does not affect it.
func (s *Server) now() int64 { return int64(time.Since(s.began)) + 1 }

// reap closes connections that have exceeded a timeout. It runs while there are connections.
func (s *Server) reap(stop <-chan struct{}) {
	tick := time.NewTicker(s.limits.reapInterval())
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		now := s.now()
		s.clock.Store(now)
		s.mu.Lock()
		for c := range s.conns {
			if why := c.overdue(now); why != "" {
				c.abort(why)
			}
		}
		s.mu.Unlock()
	}
}

// Shutdown stops accepting connections, sends clients a shutdown PDU and refuses new calls. It
// waits for running calls until ctx ends, then closes all connections and cancels the remaining
// calls. It returns ctx's error if calls had to be cancelled; their handlers may then still be
// running.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closing = true
	for l := range s.listeners {
		l.Close()
	}
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	datagrams := slices.Collect(maps.Keys(s.datagrams))
	s.mu.Unlock()
	for _, l := range datagrams {
		l.finish()
	}
	for _, c := range conns {
		go c.finish() // a client that does not read must not hold up the others
	}
	for _, i := range s.served {
		if i.Leave != nil {
			i.Leave()
		}
	}
	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
		s.cancel()
		s.workers.wg.Wait()
		return nil
	case <-ctx.Done():
	}
	for _, c := range conns {
		c.abort("server is shut down") // first, so that no cancelled call answers
	}
	s.cancel()
	return context.Cause(ctx)
}

// lookup returns the interface that serves an abstract syntax, or nil. The major version must be
// equal, and the interface's minor version at least the requested one.
func (s *Server) lookup(abstract *SyntaxID) *Interface {
	i := s.ifaces[ifaceKey{abstract.ID, abstract.Major}]
	if i == nil || i.Minor < abstract.Minor {
		return nil
	}
	return i
}

func hostOf(a net.Addr) netip.Addr {
	if ip, ok := a.(interface{ AddrPort() netip.AddrPort }); ok { // TCP or UDP
		return ip.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}

// SiteOf returns the address by which quotas are counted. For IPv6 that is the /64 prefix, because
// a machine can change the remaining bits at will.
func SiteOf(a net.Addr) netip.Addr {
	addr := hostOf(a)
	if wide, err := addr.Prefix(64); err == nil { // fails for IPv4
		return wide.Addr()
	}
	return addr
}
