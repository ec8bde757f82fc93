package msrpc

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// The timers of a client's call. The wait doubles after each timeout.
const (
	firstRepeat = 50 * time.Millisecond
	maxRepeat   = time.Second     // while packets seem to be lost
	maxPing     = 4 * time.Second // while the server reports that it is working
	maxSilence  = 30 * time.Second
)

// ErrNoAnswer means that the server has sent nothing for 30 s. The call may have run.
var ErrNoAnswer = errors.New("the server does not answer")

// exchange is one call of a DatagramClient.
type exchange struct {
	c       *DatagramClient
	a       *clientActivity
	request packetHeader
	out     sendWindow
	in      receiveWindow
	working bool   // the server has the whole request
	serial  uint16 // of the last fragment of the response
}

// Call makes a call and returns the output stub, which may end with up to 7 bytes of padding. A
// fault or rejection is returned as a Fault. The server runs the call at most once. If ctx ends
// first, the call is cancelled and may or may not have run.
func (c *DatagramClient) Call(ctx context.Context, opnum uint16, stub []byte) ([]byte, error) {
	if len(stub) > maxPacketedBytes {
		return nil, fmt.Errorf("request of %d bytes: %w", len(stub), errTooLong)
	}
	a, h := c.acquire()
	h.opnum = opnum
	x := &exchange{c: c, a: a, request: h, out: newSendWindow(stub, &a.limits)}
	out, err := x.run(ctx)
	_, refused := errors.AsType[Fault](err)
	if err != nil && !refused {
		x.control(x.request.as(pkQuit), nil)
	}
	c.release(a, err == nil || refused)
	return out, err
}

func (x *exchange) run(ctx context.Context) ([]byte, error) {
	x.out.start(&x.request, x.emit)
	wait, heard := firstRepeat, time.Now()
	timer := time.NewTimer(wait)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-x.c.done:
			return nil, x.c.err
		case p := <-x.a.packets:
			if p.seq != x.request.seq {
				continue
			}
			if p.ptype == pkFault || p.ptype == pkReject {
				return nil, p.status()
			}
			if x.receive(&p); x.in.complete() {
				return x.in.join(), nil
			}
			if heard = time.Now(); p.ptype != pkWorking {
				wait = firstRepeat
			}
		case <-timer.C:
			if time.Since(heard) > maxSilence {
				return nil, ErrNoAnswer
			}
			x.repeat()
			if wait *= 2; x.working {
				wait = min(wait, maxPing)
			} else {
				wait = min(wait, maxRepeat)
			}
		}
		timer.Reset(wait)
	}
}

// repeat asks the server to continue ([MS-RPCE] 3.2.2.2.1).
func (x *exchange) repeat() {
	switch {
	case x.in.parts != nil:
		x.sendFack()
	case x.working:
		x.control(x.request.as(pkPing), nil)
	default:
		x.out.repeat(&x.request, x.emit)
	}
}

func (x *exchange) receive(p *packet) {
	switch p.ptype {
	case pkResponse:
		if !x.verify(p) {
			return
		}
		if x.in.wants(p) {
			x.in.add(p)
		}
		if x.serial = p.serial; p.wantsFack() {
			x.sendFack()
		}
	case pkFack:
		x.out.acknowledge(p.fack(), &x.request, x.emit)
		x.working = x.working || x.out.done()
	case pkWorking:
		x.working = true
	case pkNocall: // the server has dropped the request without running it
		x.working, x.out.acked = false, fack{}
	case pkRequest, pkPing, pkFault, pkReject, pkAck, pkQuit, pkQuack:
	}
}

// verify reports whether p is signed as this fragment of this call, and decrypts it.
func (x *exchange) verify(p *packet) bool {
	if x.a.sec == nil {
		return true
	}
	v, _ := p.verifier()
	number, ok := x.a.sec.open(p, &v)
	return ok && number == x.c.number(p.seq, p.frag)
}

func (x *exchange) emit(h *packetHeader, data []byte) {
	h.boot = x.boot()
	if x.a.sec == nil {
		x.c.send(h.append(nil, data))
		return
	}
	x.c.send(x.a.sec.append(make([]byte, 0, len(data)+packetOverhead), h, data, x.c.number(h.seq, h.frag)))
}

func (x *exchange) sendFack() {
	f := x.in.fack(x.serial)
	x.control(f.encode(&x.request))
}

func (x *exchange) control(h packetHeader, body []byte) {
	h.boot, h.serial = x.boot(), x.out.serial
	if h.ptype == pkPing {
		x.out.serial++ // Windows answers only a ping with a new serial number
	}
	x.c.send(h.append(nil, body))
}

func (x *exchange) boot() uint32 {
	x.c.mu.Lock()
	defer x.c.mu.Unlock()
	return x.c.boot
}
