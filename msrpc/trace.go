package msrpc

import (
	"errors"
	"fmt"
	"net"
	"time"

	"clusd/msrpc/auth"
)

// Tracer receives the calls of a server with their answers. Its methods are called from many
// goroutines, also for clients that have not authenticated. They must not block.
type Tracer interface {
	// Tracing reports whether the tracer wants the call that begins now.
	Tracing() bool
	// TraceCall reports a call before its answer is sent. The arguments are valid only until it
	// returns. c.Stub and c.Reply are nil if the call was refused at its first fragment.
	TraceCall(c *Call, t *Trace)
	// TraceLogon reports a logon. id is nil if the logon was refused.
	TraceLogon(from net.Addr, id *auth.Identity, authType uint8)
	// TraceUnknownInterface reports a request for an interface that the server does not have.
	TraceUnknownInterface(from net.Addr, iface SyntaxID)
}

// Trace is what a Tracer learns of a call in addition to the Call.
type Trace struct {
	Began time.Time
	Fault Fault // 0 if the call has a response

	// The arguments of Call.Describe. They are zero if the handler has not called it.
	Method  string
	In, Out any
}

// Describe gives the server's Tracer the name of the call's method, and pointers to its decoded
// request and its response. The handler may fill the response later. Any argument may be zero.
func (c *Call) Describe(method string, in, out any) {
	if t := c.trace; t != nil {
		t.Method, t.In, t.Out = method, in, out
	}
}

func (s *Server) tracing() bool { return s.tracer != nil && s.tracer.Tracing() }

// execute runs a call and traces it. It returns nil, a Fault, or ErrBlocks for an inline call.
func (s *Server) execute(cl *Call) error {
	if !s.tracing() {
		return s.handle(cl)
	}
	t := &Trace{Began: time.Now()}
	cl.trace = t
	err := s.handle(cl)
	cl.trace = nil
	if err == nil || errors.As(err, &t.Fault) { // a call that blocks is traced when it runs again
		s.traceCall(cl, t)
	}
	return err
}

// traceRefusal traces a call that does not reach its handler, and returns its fault.
func (s *Server) traceRefusal(cl *Call, f Fault) Fault {
	if s.tracing() {
		s.traceCall(cl, &Trace{Began: time.Now(), Fault: f})
	}
	return f
}

// traceCall calls the tracer. A bug in the tracer neither ends the process nor changes the answer.
func (s *Server) traceCall(cl *Call, t *Trace) {
	defer func() {
		if p := recover(); p != nil {
			s.log.Error().Interface("panic", p).Str("interface", cl.Interface.Name).Uint16("opnum", cl.Opnum).Msg("tracer panicked")
		}
	}()
	s.tracer.TraceCall(cl, t)
}

func (s *Server) traceLogon(from net.Addr, id *auth.Identity, authType uint8) {
	if s.tracing() {
		s.tracer.TraceLogon(from, id, authType)
	}
}

// tracedObserver also reports unknown interfaces to a Tracer.
type tracedObserver struct {
	Observer
	tracer Tracer
}

func (o tracedObserver) UnknownInterface(from net.Addr, iface SyntaxID) {
	o.Observer.UnknownInterface(from, iface)
	if o.tracer.Tracing() {
		o.tracer.TraceUnknownInterface(from, iface)
	}
}

// String describes a tower for a Tracer: its interface, transfer syntax and endpoint.
func (t *twr) String() string {
	ip, err := parseIPTower(t.Octets)
	if err != nil {
		return err.Error()
	}
	transport := "tcp"
	if ip.udp {
		transport = "udp"
	}
	return fmt.Sprintf("%s v%d.%d, syntax %s, %s %s:%d", ip.iface.ID.String(), ip.iface.Major, ip.iface.Minor,
		ip.transfer.ID.String(), transport, ip.addr, ip.port)
}
