package msrpc

import (
	"encoding/binary"
	"net"
	"net/netip"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
)

// activity is a sequence of calls of one client thread ([MS-RPCE] 3.2.3.1.5). The server does not
// offer overlapped calls, so a new call ends the one before. It is guarded by datagramListener.mu.
type activity struct {
	l      *datagramListener
	id     uuid.UUID
	space  *addressSpace
	from   netip.AddrPort
	remote net.Addr
	sec    *packetSecurity // nil if the client does not authenticate, or its logon has ended

	next    int64         // lowest sequence number that may start a call; no lower one ever runs again
	call    *datagramCall // the call with number next-1, until its answer is acknowledged
	highest int64         // highest number in a signature of a request; -1 before the first
	limits  sendLimits
	spare   *datagramCall // a finished call, for reuse
	small   []byte        // memory for an answer of up to maxSentPacket bytes
	last    int64         // when the last packet arrived
	checked int64         // when the logon was last validated
}

func (a *activity) touch() { a.last, a.space.last = a.l.now, a.l.now }

// continues reports whether the request p needs no new logon.
func (a *activity) continues(p *packet) bool {
	if int64(p.seq) < a.next && (a.call == nil || a.call.state != callReceiving) {
		return true // a repeat, which runs nothing
	}
	if a.sec == nil {
		return p.authType == auth.TypeNone && a.space.account == a.space.host.peer.unauthed
	}
	v, _ := p.verifier()
	return v.key == a.sec.key && v.level == a.sec.level
}

// current returns the call with the given sequence number, or nil.
func (a *activity) current(seq uint32) *datagramCall {
	if a.call != nil && a.call.header.seq == seq {
		return a.call
	}
	return nil
}

// request handles a fragment. If it completes a request, it returns the call to run.
func (a *activity) request(p *packet) *datagramCall {
	c := a.current(p.seq)
	switch {
	case c == nil && int64(p.seq) < a.next:
		return nil
	case c != nil && c.state != callReceiving:
		if p.isLast() || p.wantsFack() {
			c.report(p)
		}
		return nil
	}
	floor := a.highest
	if c != nil {
		floor = c.floor
	}
	number, ok := a.verify(p, floor) // first, so that a forged packet changes nothing
	if !ok {
		return nil
	}
	a.touch()
	if c == nil {
		a.endCall()
		c = a.newCall(p, floor, number)
		if f := c.screen(p); f != 0 {
			c.refuse(f)
			return nil
		}
	}
	return c.receive(p)
}

// verify checks and decrypts a fragment, and returns the number in its signature. If the client's
// numbers grow, one that is not above floor belongs to an earlier call, whose request is replayed.
func (a *activity) verify(p *packet, floor int64) (number uint32, ok bool) {
	if a.sec == nil {
		return 0, true
	}
	form := &a.sec.form
	before := *form
	v, _ := p.verifier()
	if number, ok = a.sec.open(p, &v); !ok || form.numbering.grows() && int64(number) <= floor {
		a.l.s.log.Debug().Stringer("remote", a.remote).Bool("replayed", ok).Msg("dropped a datagram because of its signature")
		return 0, false
	}
	form.numbering &= numberingsOf(&p.packetHeader, number)
	if a.highest < 0 || *form != before {
		a.reportForm()
	}
	a.highest = max(a.highest, int64(number))
	return number, true
}

// reportForm logs how the client signs, once for each form and address.
func (a *activity) reportForm() {
	form, seen := a.sec.form, a.space.host.reported
	if seen[form] {
		return
	}
	seen[form] = true
	a.l.s.log.Info().Stringer("remote", a.remote).Strs("sequence_number", form.numbering.names()).Stringer("padding", form.padding).
		Int("signature_offset", form.gap).Bool("control_packets_signed", form.controls).Msg("form of the client's datagram signatures")
}

// control handles a ping, FACK, QUIT or ACK. These need no signature: it would cover no header.
func (a *activity) control(p *packet) {
	a.touch()
	if v, signed := p.verifier(); signed && a.sec != nil && !a.sec.sealed() && !a.sec.form.controls {
		if _, ok := a.sec.open(p, &v); ok {
			a.sec.form.controls = true
			a.reportForm()
		}
	}
	c := a.current(p.seq)
	switch {
	case p.ptype == pkQuit:
		a.quit(p, c)
	case c == nil:
		if p.ptype == pkPing && int64(p.seq) >= a.next {
			a.sendControl(p.as(pkNocall), nil, 0)
		}
	case p.ptype == pkPing:
		c.report(p)
	case c.state != callAnswering:
	case p.ptype == pkAck:
		a.endCall()
	default:
		c.out.acknowledge(p.fack(), &c.header, c.emit)
	}
}

// quit cancels a call. A QUIT without a body abandons it ([C706] 12.5.3.2). Otherwise a running call
// is still answered, because it may succeed.
func (a *activity) quit(p *packet, c *datagramCall) {
	const size = 8 // version and event ID
	if len(p.body) < size {
		if c != nil {
			a.endCall()
		}
		a.sendControl(p.as(pkQuack), nil, 0)
		return
	}
	accepted := byte(0)
	switch {
	case c == nil:
	case c.state == callReceiving:
		c.refuse(FaultCancel)
		accepted = 1
	case c.state == callRunning:
		c.interrupt()
		accepted = 1
	}
	body := binary.LittleEndian.AppendUint32(make([]byte, 4, size+1), p.order.u32(p.body[4:]))
	a.sendControl(p.as(pkQuack), append(body, accepted), 0)
}

// endCall forgets the current call. If it is running, it is cancelled and gets no answer.
func (a *activity) endCall() {
	c := a.call
	if a.call = nil; c == nil {
		return
	}
	if c.state == callRunning {
		c.interrupt()
		return
	}
	c.release()
	c.out, a.spare = sendWindow{}, c
}

// sendControl sends any packet but a response. It is signed if the client signs such packets.
// request is the number in the signature of the call's request.
func (a *activity) sendControl(h packetHeader, body []byte, request uint32) {
	l := a.l
	h.boot = l.boot
	if a.sec != nil && a.sec.form.controls {
		l.send(a.sec.append(l.out[:0], &h, body, a.sec.form.numbering.number(&h, request)), a.from)
		return
	}
	l.send(h.append(l.out[:0], body), a.from)
}
