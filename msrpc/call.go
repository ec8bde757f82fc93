package msrpc

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"clusd/msrpc/auth"
)

// call is a request from its first fragment to its answer.
type call struct {
	Call
	conn *conn
	pres *presContext
	sec  *secContext // nil: unauthenticated
	drep [4]byte

	orphaned bool // guarded by conn.mu
	last     int  // offset in Stub of the last fragment's data

	own     []byte  // memory of Stub when it does not alias the read buffer
	charged int64   // bytes charged for own
	in      *buffer // pooled memory of Stub

	cancel context.CancelFunc
}

// screen checks at the first fragment whether the call is allowed. It returns 0 or the fault to
// send. loggedOn is false if the call has no security context.
func (s *Server) screen(cl *Call, loggedOn bool) Fault {
	i := cl.Interface
	switch {
	case slices.Contains(i.Public, cl.Opnum):
	case cl.Level < i.MinLevel, loggedOn && cl.Identity.Anonymous && !i.AllowAnonymous:
		return s.traceRefusal(cl, FaultAccessDenied)
	case cl.Opnum >= i.NumOps:
		return s.traceRefusal(cl, s.observe(cl, FaultOpRange))
	}
	return 0
}

// admit checks whether the connection can start a new call. It returns 0 or the fault to send.
func (c *conn) admit(callID uint32) Fault {
	c.mu.Lock()
	defer c.mu.Unlock()
	busy := c.calls[callID] != nil
	if !c.mpx {
		for _, cl := range c.calls {
			busy = busy || !cl.orphaned // an orphaned call may still run, but the client has abandoned it
		}
	}
	if busy {
		return FaultProto
	}
	if c.finishing {
		return FaultServerTooBusy
	}
	return 0
}

// dispatch runs a fully received call: inline if it does not block, otherwise on a worker.
func (c *conn) dispatch(cl *call) error {
	c.s.stats.calls.Add(1)
	c.begin()
	if !cl.Interface.Handler.Blocks(cl.Opnum) {
		cl.ctx, cl.Inline = c.ctx, true
		if err := c.run(cl, false); !errors.Is(err, ErrBlocks) {
			c.end()
			return err
		}
		cl.Inline = false
	}
	if full := takeBoth(c.peer, cl.account(), callsOf, 1); full != nil {
		full.refused("calls")
		return c.busy(cl)
	}
	c.mu.Lock()
	if len(c.calls) >= c.s.limits.CallsPerConn {
		c.mu.Unlock()
		releaseBoth(c.peer, cl.account(), callsOf, 1)
		c.peer.refused("calls of a connection")
		return c.busy(cl)
	}
	if cl == &c.inline {
		moved := c.inline
		cl = &moved
		cl.in = c.s.bufs.get()
		cl.Stub = cl.in.b[:copy(cl.in.b, cl.Stub)] // one fragment always fits
	}
	cl.ctx, cl.cancel = context.WithCancel(c.ctx)
	if c.calls == nil {
		c.calls = make(map[uint32]*call)
	}
	c.calls[cl.ID] = cl
	cl.turns = cl.account().turns
	c.mu.Unlock()
	c.wg.Add(1)
	c.s.workers.run(cl)
	return nil
}

// busy refuses a call that would exceed a limit on outstanding calls.
func (c *conn) busy(cl *call) error {
	defer c.end()
	cl.release()
	return c.fault(cl.ID, cl.pres.id, FaultServerTooBusy, false)
}

// begin counts a running call, so that finish keeps the connection open for it.
func (c *conn) begin() {
	c.mu.Lock()
	c.running++
	c.mu.Unlock()
}

// end records that a call's response was sent. After finish, the last call to end closes the
// connection.
func (c *conn) end() {
	c.mu.Lock()
	c.running--
	over := c.finishing && c.running == 0
	c.mu.Unlock()
	if over {
		c.abort("server is shut down")
	}
}

// work runs a call on a worker.
func (cl *call) work() {
	c := cl.conn
	defer c.wg.Done()
	if err := c.run(cl, true); err != nil {
		c.abort(err.Error())
	}
	cl.cancel()
	releaseBoth(c.peer, cl.account(), callsOf, 1)
	c.end()
}

// run serves a call and answers it. An error ends the connection.
func (c *conn) run(cl *call, worker bool) error {
	out := c.s.bufs.get()
	defer c.s.bufs.put(out)
	cl.Reply = out.b[requestSize:requestSize]
	fault := c.s.execute(&cl.Call)
	if cl.Inline && errors.Is(fault, ErrBlocks) {
		return fault
	}
	cl.endTurn()
	orphaned := false
	if worker { // before responding: the client may then reuse the call_id
		c.mu.Lock()
		delete(c.calls, cl.ID)
		orphaned = cl.orphaned
		c.mu.Unlock()
	}
	defer cl.release() // after responding: the response may alias the stub
	if orphaned {
		return nil
	}
	if cl.dismiss && !c.shared.Load() {
		c.dismissed.Store(true) // before responding, so that the client's next request is not served
		defer c.stopReading()
	}
	if fault == nil {
		fault = c.reply(cl, out)
	}
	var f Fault
	if errors.As(fault, &f) {
		return c.fault(cl.ID, cl.pres.id, f, true)
	}
	return fault
}

// release frees the stub and returns its memory to the budgets.
func (cl *call) release() {
	if cl.charged > 0 {
		cl.conn.release(cl.account(), cl.charged)
		cl.charged = 0
	}
	if cl.in != nil {
		cl.conn.s.bufs.put(cl.in)
		cl.in = nil
	}
	cl.own, cl.Stub = nil, nil
}

// handle calls the handler. It returns nil, a Fault, or ErrBlocks for an inline call.
func (s *Server) handle(cl *Call) (fault error) {
	defer func() {
		if p := recover(); p != nil {
			s.log.Error().Interface("panic", p).Str("interface", cl.Interface.Name).Uint16("opnum", cl.Opnum).
				Stringer("remote", cl.Remote).Str("user", cl.Identity.User).Bytes("stack", debug.Stack()).Msg("call panicked")
			fault = FaultUnspec
		}
	}()
	cl.observer = s.observer
	err := cl.Interface.Handler.Serve(cl)
	if err == nil {
		return nil
	}
	var f Fault
	if errors.As(err, &f) && f != 0 {
		return s.observe(cl, f)
	}
	if cl.Inline && errors.Is(err, ErrBlocks) {
		return err
	}
	if cl.ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return FaultCancel
	}
	s.log.Error().Err(err).Str("interface", cl.Interface.Name).Uint16("opnum", cl.Opnum).
		Stringer("remote", cl.Remote).Str("user", cl.Identity.User).Msg("call failed")
	return FaultUnspec
}

// cancelCall handles a co_cancel or orphaned PDU. It does not affect a request that is still being
// received, because the remaining fragments are already in transit.
func (c *conn) cancelCall(callID uint32, orphaned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cl := c.calls[callID]; cl != nil {
		cl.orphaned = cl.orphaned || orphaned
		cl.cancel()
	}
}

// setSecurity records the caller's identity and authentication level.
func (cl *call) setSecurity(sec *secContext) {
	cl.sec, cl.Identity, cl.Level = sec, anonymous, auth.LevelNone
	if sec != nil {
		cl.Identity, cl.Level = sec.ctx.Identity(), sec.level
	}
}

// account returns the quotas of the caller's account. For an unauthenticated or anonymous caller it
// returns the quotas shared by all unauthenticated clients of its address.
func (cl *call) account() *peer {
	if cl.Identity.Anonymous {
		return cl.conn.peer.unauthed
	}
	return cl.sec.account
}

// workers is a pool of goroutines that run blocking calls, one call at a time each. The limit on
// outstanding calls bounds its size. A worker exits after workerIdle without work, or when the
// server shuts down.
type workers struct {
	jobs chan job
	done <-chan struct{}
	wg   sync.WaitGroup
}

// job is a blocking call of either transport.
type job interface{ work() }

const workerIdle = 10 * time.Second

func (w *workers) run(cl job) {
	select {
	case w.jobs <- cl: // prefer an idle worker, whose stack has already grown
	default:
		w.wg.Go(func() { w.loop(cl) })
	}
}

func (w *workers) loop(cl job) {
	idle := time.NewTimer(workerIdle)
	defer idle.Stop()
	for {
		cl.work()
		idle.Reset(workerIdle)
		select {
		case cl = <-w.jobs:
		case <-idle.C:
			return
		case <-w.done:
			return
		}
	}
}
