package msrpc

import (
	"net"

	"clusd/msrpc/auth"
)

// Observer learns which clients use a server, and what they ask for in vain. Its methods are called
// from many goroutines, also for clients that have not authenticated. They must not block.
type Observer interface {
	// LoggedOn reports a successful logon.
	LoggedOn(from net.Addr, id *auth.Identity)
	// UnknownInterface reports a request for an interface that the server does not have.
	UnknownInterface(from net.Addr, iface SyntaxID)
	// UnknownOpnum reports a call that got FaultOpRange, or the fault RPC_S_CANNOT_SUPPORT.
	UnknownOpnum(from net.Addr, iface *Interface, opnum uint16)
}

// noObserver is the default Observer.
type noObserver struct{}

func (noObserver) LoggedOn(net.Addr, *auth.Identity)         {}
func (noObserver) UnknownInterface(net.Addr, SyntaxID)       {}
func (noObserver) UnknownOpnum(net.Addr, *Interface, uint16) {}

// observe passes a fault on, and tells the observer if it means that the operation is missing.
func (s *Server) observe(c *Call, f Fault) Fault {
	const cannotSupport = 0x6e4
	if f == FaultOpRange || f == cannotSupport {
		s.observer.UnknownOpnum(c.Remote, c.Interface, c.Opnum)
	}
	return f
}
