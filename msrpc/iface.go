package msrpc

import (
	"context"
	"errors"
	"net"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// Interface is one RPC interface that a Server offers. It must not change once given to NewServer.
type Interface struct {
	Name         string // for the log and for endpoint annotations
	ID           uuid.UUID
	Major, Minor uint16

	// MinLevel is the lowest authentication level at which calls are served; a call below it is
	// faulted with FaultAccessDenied. auth.LevelNone (or 0) also serves connections that did not
	// authenticate.
	MinLevel auth.Level

	// AllowAnonymous also serves callers that authenticated as anonymous. They have the limits of
	// unauthenticated clients.
	AllowAnonymous bool

	// Public lists the opnums that are served to every caller, whatever MinLevel and AllowAnonymous
	// say.
	Public []uint16

	// DCOM marks an interface of [MS-DCOM]. It is offered in NDR 2.0 only. A connection that has
	// reached Limits.Contexts drops an old context of such an interface to accept a new one.
	DCOM bool

	// NoNDR64 offers the interface in NDR 2.0 only.
	NoNDR64 bool

	// NumOps is the number of operations; a call with a higher opnum gets FaultOpRange.
	NumOps uint16

	Handler Handler

	// Leave, if not nil, is called when Shutdown begins. It must complete calls that could wait
	// indefinitely, because they would otherwise use up the whole shutdown grace period.
	Leave func()
}

// Handler executes the calls of an interface. It is called from many goroutines at once.
type Handler interface {
	// Serve reads c.Stub, appends the out stub to c.Reply and returns nil, or returns a Fault
	// (possibly wrapped). The client gets FaultUnspec for any other error, and for a panic; both
	// are logged. c and c.Stub must not be used after Serve has returned.
	Serve(c *Call) error

	// Blocks reports whether calls of opnum may wait for anything, such as I/O or another call.
	// Such calls run on a worker. All others run on the goroutine that reads the connection, which
	// is faster but delays later requests on that connection. If such a call finds that it must
	// wait, and has had no effect yet, it returns ErrBlocks and is run again on a worker.
	Blocks(opnum uint16) bool
}

// ErrBlocks is returned by Serve when an Inline call would have to wait.
var ErrBlocks = errors.New("the call has to wait")

// Call is one call being served. All fields except Reply are read-only.
type Call struct {
	Opnum     uint16
	ID        uint32     // call_id, unique among the calls outstanding on the connection
	Object    uuid.UUID  // the object UUID of the request, or zero
	Format    ndr.Format // of Stub; Reply has the same syntax but is always little endian
	Stub      []byte     // the input stub, without padding and verification trailer
	Reply     []byte     // starts empty; the handler appends the output stub
	Interface *Interface
	Identity  *auth.Identity // never nil: Anonymous is set when the client did not authenticate
	Level     auth.Level
	Inline    bool // the handler must not wait: see Handler.Blocks
	turn      bool // holds a slot of turns; placed here to fill struct padding
	dismiss   bool // see Dismiss
	Assoc     *Assoc
	Remote    net.Addr
	Local     net.Addr

	observer Observer // nil in tests
	trace    *Trace   // nil unless the call is traced
	ctx      context.Context
	turns    chan struct{} // the account's semaphore; nil for non-blocking calls and in tests
}

// TakeTurn is for handlers that are about to use much CPU or memory. It waits until fewer than
// Limits.Turns calls of the same account hold a turn, so that one account cannot starve the others.
// The turn ends when Serve returns. A handler that holds a turn must not wait for other calls. If
// the call's context ends first, TakeTurn returns its error.
func (c *Call) TakeTurn() error {
	if c.turns == nil || c.turn {
		return nil
	}
	select {
	case c.turns <- struct{}{}:
		c.turn = true
		return nil
	case <-c.Context().Done():
		return c.Context().Err()
	}
}

func (c *Call) endTurn() {
	if c.turn {
		<-c.turns
		c.turn = false
	}
}

// Dismiss makes the server close the connection after it has answered the call. It has no effect if
// another account has logged on over the connection, or for a datagram.
func (c *Call) Dismiss() { c.dismiss = true }

// Context returns the call's context. It is cancelled by co_cancel, by orphaned, when the
// connection ends, and when the server's shutdown grace period expires. Only the last two apply to
// a non-blocking call.
func (c *Call) Context() context.Context {
	if c.ctx == nil {
		return context.Background()
	}
	return c.ctx
}

// SetContext replaces the context. It is for testing handlers without a server.
func (c *Call) SetContext(ctx context.Context) { c.ctx = ctx }

// ReplyFormat returns the format in which Reply must be encoded.
func (c *Call) ReplyFormat() ndr.Format {
	f := c.Format
	f.BigEndian = false
	return f
}
