package msrpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

// DatagramConfig configures connectionless RPC on one socket.
type DatagramConfig struct {
	// Interfaces lists those interfaces of the server that the socket offers. This transport signs
	// no header, so an interface must be chosen for it explicitly.
	Interfaces []*Interface
	// Networks lists the clients that may send. Packets from other addresses get no answer.
	Networks []netip.Prefix
	// Endpoints, if not nil, is the map from which the socket answers ept_map.
	Endpoints *Registry
}

// packetConn is the part of net.UDPConn that the server needs.
type packetConn interface {
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
	LocalAddr() net.Addr
	Close() error
}

// datagramListener serves one UDP socket.
type datagramListener struct {
	s       *Server
	cfg     DatagramConfig
	pc      packetConn
	local   net.Addr
	address netip.AddrPort
	boot    uint32
	ctx     context.Context // parent of all call contexts; ends when the socket is closed
	wg      sync.WaitGroup  // the sweeper, logons that are being checked, and calls on workers

	mu         sync.Mutex // protects the following, and all objects that they lead to
	now        int64      // coarse time, set by the sweeper
	hosts      map[netip.Addr]*datagramHost
	activities map[uuid.UUID]*activity
	logons     map[logonKey]*pendingLogon
	callbacks  map[uuid.UUID]*pendingLogon // by the activity of the callback
	logonsOf   map[netip.Addr]int
	unproven   unprovenBudget
	out        []byte // the packet being sent
	running    int    // calls in a handler
	finishing  bool   // refuse new calls, and close the socket when running is 0
}

// ServeDatagrams serves connectionless RPC ([MS-RPCE] 3.2) on a socket until ctx ends or Shutdown is
// called. It then closes the socket, cancels the socket's calls, runs down its context handles and
// returns nil. The socket must be bound to one unicast address, so that it receives no broadcasts
// and answers from the address that was asked. Clients log on with the mechanism of auth.TypeNTLM.
func (s *Server) ServeDatagrams(ctx context.Context, pc *net.UDPConn, cfg DatagramConfig) error {
	return s.serveDatagrams(ctx, pc, cfg)
}

func (s *Server) serveDatagrams(ctx context.Context, pc packetConn, cfg DatagramConfig) error {
	l, err := s.newDatagramListener(pc, cfg)
	if err != nil {
		return errors.Join(err, pc.Close())
	}
	defer s.wg.Done()
	var cancel context.CancelFunc
	l.ctx, cancel = context.WithCancel(s.ctx)
	defer context.AfterFunc(ctx, l.close)()
	defer context.AfterFunc(s.ctx, l.close)()
	l.wg.Go(l.sweepRegularly)

	err = l.read()
	l.close()
	cancel()
	l.wg.Wait()
	l.sweep(true)

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.datagrams, l)
	if s.closing || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("receive on %s: %w", l.local, err)
}

// newDatagramListener registers a listener with the server and adds it to s.wg.
func (s *Server) newDatagramListener(pc packetConn, cfg DatagramConfig) (*datagramListener, error) {
	local, ok := pc.LocalAddr().(*net.UDPAddr)
	if !ok || !isUnicast(hostOf(local)) {
		return nil, fmt.Errorf("serve datagrams on %s: not a unicast address", pc.LocalAddr())
	}
	l := &datagramListener{
		s: s, cfg: cfg, pc: pc, local: local, address: unmapped(local.AddrPort()), now: s.now(),
		hosts: map[netip.Addr]*datagramHost{}, activities: map[uuid.UUID]*activity{},
		logons: map[logonKey]*pendingLogon{}, callbacks: map[uuid.UUID]*pendingLogon{}, logonsOf: map[netip.Addr]int{},
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return nil, ErrServerClosed
	}
	// A new listener knows nothing of earlier calls, so clients must see another boot time.
	s.lastBoot = max(uint32(time.Now().Unix()), s.lastBoot+1)
	l.boot = s.lastBoot
	s.datagrams[l] = struct{}{}
	s.wg.Add(1)
	return l, nil
}

func unmapped(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }

func (l *datagramListener) close() { _ = l.pc.Close() } // it may be closed already

// finish refuses new calls and closes the socket once the running ones have been answered.
func (l *datagramListener) finish() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.finishing = true; l.running == 0 {
		l.close()
	}
}

// read handles packets until the socket fails or is closed.
func (l *datagramListener) read() error {
	buf := make([]byte, maxPacketSize+1)
	for {
		n, from, err := l.pc.ReadFromUDPAddrPort(buf)
		if err != nil {
			return err
		}
		l.receive(buf[:n:n], unmapped(from))
	}
}

// receive handles one datagram. A panic in this package loses only this datagram.
func (l *datagramListener) receive(b []byte, from netip.AddrPort) {
	defer l.recoverPanic()
	if len(b) > maxPacketSize || !l.allowsSource(from) {
		return
	}
	p, err := parsePacket(b)
	if err != nil || p.has(pfBroadcast) {
		return
	}
	l.s.stats.pktsIn.Add(1)
	if c := l.handle(&p, from); c != nil {
		c.dispatch()
	}
}

func (l *datagramListener) recoverPanic() {
	if p := recover(); p != nil {
		l.s.log.Error().Interface("panic", p).Bytes("stack", debug.Stack()).Msg("datagram listener panicked")
	}
}

// handle processes a packet. If it completes a request, handle returns the call to run.
func (l *datagramListener) handle(p *packet, from netip.AddrPort) *datagramCall {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch p.ptype {
	case pkRequest:
		return l.request(p, from)
	case pkPing, pkFack, pkQuit, pkAck:
		l.control(p, from)
	case pkResponse, pkFault, pkReject:
		l.callbackAnswered(p, from)
	case pkWorking, pkNocall, pkQuack: // a callback is repeated only when the client repeats its request
	}
	return nil
}

// request handles a fragment of a request.
func (l *datagramListener) request(p *packet, from netip.AddrPort) *datagramCall {
	a := l.activities[p.activity]
	switch {
	case p.iface == syntaxConvc:
		l.keepAlive(p, from)
		return nil
	case p.has(pfMaybe), p.iface == syntaxConv: // the latter is another server's callback
		return nil
	case l.wrongBoot(p):
		l.reject(p, from, faultWrongBoot)
		return nil
	case p.iface == syntaxMapper && l.cfg.Endpoints != nil:
		l.mapEndpoint(p, from)
		return nil
	case a != nil && a.from.Addr() != from.Addr():
		return nil
	case a != nil && a.from == from && a.continues(p):
		return a.request(p)
	}
	l.logOn(p, from)
	return nil
}

// control handles a ping, FACK, QUIT or ACK.
func (l *datagramListener) control(p *packet, from netip.AddrPort) {
	a, pending := l.activities[p.activity], l.logons[logonKey{p.activity, from}]
	switch {
	case l.wrongBoot(p):
		if p.ptype == pkPing || p.ptype == pkFack {
			l.reject(p, from, faultWrongBoot)
		}
	case pending != nil && pending.held.seq == p.seq:
		pending.control(p)
	case a != nil && a.from == from:
		a.control(p)
	case a == nil && p.ptype == pkPing:
		l.answerUnproven(p, from, pkNocall, nil)
	}
}

func (l *datagramListener) wrongBoot(p *packet) bool { return p.boot != 0 && p.boot != l.boot }

// lookup returns the interface that a request asks for, or nil.
func (l *datagramListener) lookup(abstract *SyntaxID) *Interface {
	if i := l.s.lookup(abstract); i != nil && slices.Contains(l.cfg.Interfaces, i) {
		return i
	}
	return nil
}

// mapEndpoint answers ept_map without keeping any state. The answer has one tower and is no longer
// than the question. The mapper's other operations would return much more than they receive.
func (l *datagramListener) mapEndpoint(p *packet, from netip.AddrPort) {
	if p.opnum != eptMap || p.has(pfFrag) || p.authType != 0 {
		l.reject(p, from, FaultCantPerform)
		return
	}
	switch stub, err := l.cfg.Endpoints.mapOnce(p, l.local, net.UDPAddrFromAddrPort(from), l.s.observer); {
	case err != nil:
		l.reject(p, from, FaultBadStub)
	case len(stub) > len(p.body):
		l.reject(p, from, FaultCantPerform)
	default:
		l.answerUnproven(p, from, pkResponse, stub)
	}
}

// reject refuses the call of p, whose source may be forged.
func (l *datagramListener) reject(p *packet, from netip.AddrPort, f Fault) {
	l.answerUnproven(p, from, pkReject, statusBody(f))
}

// answerUnproven answers p with one packet that is hardly larger.
func (l *datagramListener) answerUnproven(p *packet, from netip.AddrPort, t packetType, body []byte) {
	if !l.mayAnswer(from) {
		return
	}
	h := p.as(t)
	if h.boot = l.boot; t == pkResponse {
		h.flags = pfNoFack
	}
	l.send(h.append(l.out[:0], body), from)
}

// mayAnswer charges a packet to the budget for sources that have not answered a callback.
func (l *datagramListener) mayAnswer(to netip.AddrPort) bool {
	if l.unproven.take(to.Addr(), l.s.now()/int64(time.Second)) {
		return true
	}
	l.s.countRefusal("datagram answers")
	return false
}

// send sends a packet that was built in l.out. A failure counts as a lost packet.
func (l *datagramListener) send(b []byte, to netip.AddrPort) {
	l.out = b
	l.s.stats.pktsOut.Add(1)
	if _, err := l.pc.WriteToUDPAddrPort(b, to); err != nil && !errors.Is(err, net.ErrClosed) {
		l.s.log.Debug().Err(err).Stringer("remote", to).Msg("failed to send a datagram")
	}
}

// countRefusal counts a refusal that is not logged, because its source may be forged.
func (s *Server) countRefusal(quota string) {
	if s.refused != nil {
		s.refused(quota)
	}
}
