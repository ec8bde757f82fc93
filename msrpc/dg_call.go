package msrpc

import (
	"bytes"
	"context"
	"errors"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

type callState uint8

const (
	callReceiving callState = iota
	callRunning
	callAnswering // the answer is kept until the client acknowledges it
)

// A response may be sent repeatsPerFragment times, plus spareRepeats packets. Anyone who sees the
// traffic can forge the pings and FACKs that ask for it.
const (
	repeatsPerFragment = 4
	spareRepeats       = 32
)

// datagramCall is a call of an activity, from its first fragment until its answer is acknowledged.
// It is guarded by datagramListener.mu. In callRunning, Call belongs to the goroutine that runs it.
type datagramCall struct {
	Call
	a      *activity
	sec    *packetSecurity // nil: unauthenticated
	header packetHeader    // of the request, and in callAnswering of the answer
	state  callState

	floor    int64  // activity.highest before this call
	number   uint32 // in the signature of the first fragment
	in       receiveWindow
	progress int64 // when the last new fragment arrived
	charged  int64 // bytes

	validate    bool // check that the logon is still valid before running
	interrupted bool
	cancel      context.CancelFunc // set on a worker

	out     sendWindow
	packets int // sent of the answer
}

// newCall starts the call of the verified fragment p.
func (a *activity) newCall(p *packet, floor int64, number uint32) *datagramCall {
	c := a.spare
	if a.spare = nil; c == nil {
		c = new(datagramCall)
	}
	*c = datagramCall{a: a, sec: a.sec, header: p.packetHeader, floor: floor, number: number - uint32(p.frag), progress: a.l.now}
	c.Call = Call{
		Opnum: p.opnum, ID: p.seq, Object: p.object, Interface: a.l.lookup(&p.iface), Assoc: a.space.assoc,
		Format:   ndr.Format{Version: p.iface.Major, BigEndian: bool(p.order)},
		Identity: anonymous, Level: auth.LevelNone, Remote: a.remote, Local: a.l.local,
	}
	if a.sec != nil {
		c.Identity, c.Level = a.sec.ctx.Identity(), a.sec.level
	}
	a.call, a.next = c, int64(p.seq)+1
	return c
}

// screen returns 0 if the call is allowed, and otherwise the fault to send.
func (c *datagramCall) screen(p *packet) Fault {
	s := c.a.l.s
	if c.Interface == nil {
		s.observer.UnknownInterface(c.Remote, p.iface)
		return FaultUnkIf
	}
	return s.screen(&c.Call, c.sec != nil)
}

// receive adds a verified fragment. It returns c if the call is ready to run.
func (c *datagramCall) receive(p *packet) *datagramCall {
	a, l := c.a, c.a.l
	switch h := &c.header; {
	case p.opnum != h.opnum || p.iface != h.iface || p.order != h.order || a.sec != c.sec:
		return nil
	case !p.has(pfFrag) && c.in.parts == nil:
		c.Stub = p.body // dispatch copies it if the call outlives the packet
	default:
		if f := c.store(p); f != 0 {
			c.refuse(f)
			return nil
		}
		if p.wantsFack() {
			c.sendFack(p)
		}
		if !c.in.complete() {
			return nil
		}
		c.Stub = c.in.join()
	}
	if l.finishing {
		c.refuse(FaultServerTooBusy)
		return nil
	}
	c.state, c.validate, a.checked = callRunning, a.checked != l.now, l.now
	l.running++
	a.space.users++
	return c
}

// store keeps a fragment unless it is a duplicate or outside the window.
func (c *datagramCall) store(p *packet) Fault {
	switch {
	case !c.in.wants(p):
		return 0
	case c.in.size+len(p.body) > c.a.l.s.maxStub(c.Identity):
		return FaultAccessDenied
	case !c.charge(2*len(p.body) + fragmentCost): // join copies the fragments
		return FaultNoMemory
	}
	c.in.add(p)
	c.progress = c.a.l.now
	return 0
}

func (c *datagramCall) charge(n int) bool {
	if !c.a.space.charge(int64(n)) {
		return false
	}
	c.charged += int64(n)
	return true
}

// release frees the request or the answer.
func (c *datagramCall) release() {
	if c.charged > 0 {
		c.a.space.release(c.charged)
	}
	c.charged, c.in, c.Stub, c.Reply = 0, receiveWindow{}, nil, nil
}

func (c *datagramCall) interrupt() {
	if c.interrupted = true; c.cancel != nil {
		c.cancel()
	}
}

// dispatch runs a complete call: inline if it does not block, otherwise on a worker. The caller does
// not hold the listener's mutex.
func (c *datagramCall) dispatch() {
	l, sp := c.a.l, c.a.space
	if ended := c.Identity.Ended; c.validate && ended != nil {
		if err := ended(); err != nil {
			l.s.auditLogoff(c.Remote, c.Identity, err)
			c.finish(c.logOnAgain)
			return
		}
	}
	l.s.stats.calls.Add(1)
	if !c.Interface.Handler.Blocks(c.Opnum) {
		c.ctx, c.Inline = l.ctx, true
		if c.run() {
			return
		}
		c.Inline = false
	}
	if full := takeBoth(sp.host.peer, sp.account, callsOf, 1); full != nil {
		full.refused("calls")
		c.finish(func() { c.refuse(FaultServerTooBusy) })
		return
	}
	if c.in.total == 0 {
		c.Stub = bytes.Clone(c.Stub)
	}
	c.turns = sp.account.turns
	l.mu.Lock()
	if c.ctx, c.cancel = context.WithCancel(l.ctx); c.interrupted {
		c.cancel()
	}
	l.mu.Unlock()
	l.wg.Add(1)
	l.s.workers.run(c)
}

// work runs the call on a worker.
func (c *datagramCall) work() {
	l, sp := c.a.l, c.a.space
	defer l.wg.Done()
	defer releaseBoth(sp.host.peer, sp.account, callsOf, 1)
	defer c.cancel()
	defer l.recoverPanic()
	c.run()
}

// run serves the call and answers it. It returns false if an inline call has to move to a worker.
func (c *datagramCall) run() bool {
	s := c.a.l.s
	buf := s.bufs.get()
	defer s.bufs.put(buf)
	c.Reply = buf.b[:0]
	err := s.execute(&c.Call)
	if c.Inline && errors.Is(err, ErrBlocks) {
		return false
	}
	c.endTurn()
	t, stub := pkResponse, c.Reply
	if len(stub) > maxSentPacket {
		stub = bytes.Clone(stub)
	}
	if f, failed := errors.AsType[Fault](err); failed {
		t, stub = pkFault, statusBody(f)
	}
	c.finish(func() { c.answer(t, stub) })
	return true
}

// finish ends callRunning. It calls answer under the listener's mutex, unless the client has
// abandoned the call or the listener has stopped.
func (c *datagramCall) finish(answer func()) {
	a, l := c.a, c.a.l
	l.mu.Lock()
	defer l.mu.Unlock()
	c.release()
	switch {
	case a.call != c:
	case l.ctx.Err() != nil:
		a.call = nil
	default:
		answer()
	}
	a.space.users--
	if l.running--; l.finishing && l.running == 0 {
		l.close()
	}
}

// logOnAgain forgets a call that has not run because its logon has ended. The client repeats the
// request, which starts a new logon. A fault would not help: clients of ClusAPI 2 do not reconnect
// after the one that TCP sends ([MS-CMRP] 3.2.4.6).
func (c *datagramCall) logOnAgain() {
	a := c.a
	a.call, a.sec, a.next = nil, nil, int64(c.header.seq)
	a.sendControl(c.header.as(pkNocall), nil, 0)
}

// refuse answers a call that has not run.
func (c *datagramCall) refuse(f Fault) {
	c.release()
	c.answer(pkReject, statusBody(f))
}

// answer starts to send a RESPONSE, FAULT or REJECT. It copies a small body to the activity, whose
// cost covers that, and keeps a large one.
func (c *datagramCall) answer(t packetType, body []byte) {
	l := c.a.l
	if len(body) > maxSentPacket && (int64(len(body)) > min(l.s.limits.ConnMemory, maxPacketedBytes) || !c.charge(cap(body))) {
		t, body = pkFault, statusBody(FaultNoMemory)
	}
	if len(body) <= maxSentPacket {
		c.a.small = append(c.a.small[:0], body...)
		body = c.a.small
	}
	c.state, c.header = callAnswering, c.header.as(t)
	c.header.boot = l.boot
	c.out = newSendWindow(body, &c.a.limits)
	c.out.start(&c.header, c.emit)
}

// emit sends one fragment of the answer.
func (c *datagramCall) emit(h *packetHeader, data []byte) {
	a, l := c.a, c.a.l
	switch c.packets++; {
	case c.packets > repeatsPerFragment*c.out.total+spareRepeats:
	case h.ptype != pkResponse:
		a.sendControl(*h, data, c.number)
	case c.sec == nil:
		l.send(h.append(l.out[:0], data), a.from)
	default:
		l.send(c.sec.append(l.out[:0], h, data, c.sec.form.numbering.number(h, c.number)), a.from)
	}
}

// report tells the client how far the call is, in answer to a ping or a repeated request.
func (c *datagramCall) report(p *packet) {
	c.a.touch()
	switch c.state {
	case callReceiving:
		c.sendFack(p)
	case callRunning:
		c.a.sendControl(c.header.as(pkWorking), nil, c.number)
	case callAnswering:
		c.out.repeat(&c.header, c.emit)
	}
}

func (c *datagramCall) sendFack(p *packet) {
	f := c.in.fack(p.serial)
	h, body := f.encode(&c.header)
	c.a.sendControl(h, body, c.number)
}
