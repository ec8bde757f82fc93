package msrpc

import (
	"encoding/binary"
	"fmt"

	"clusd/msrpc/auth"
)

// request handles one fragment of a request.
func (c *conn) request(h *header, pdu []byte) error {
	r, err := h.parseRequest(pdu)
	if err != nil {
		return c.protocolError(h, 0, FaultProto, "request: %w", err)
	}
	tr, err := h.parseTrailer(pdu, r.stubOff)
	if err != nil {
		return c.protocolError(h, 0, FaultProto, "request: %w", err)
	}
	if !c.bound || c.bindSec != nil && c.bindSec.pending() {
		return c.protocolErrorFor(h.callID, 0, FaultProto, true, "request before the bind completed")
	}
	switch {
	case c.partial != nil:
		return c.following(h, pdu, &r, &tr)
	case h.has(flagFirst):
		return c.first(h, pdu, &r, &tr)
	}
	return c.stray(h, pdu, &r, &tr)
}

// first handles the first fragment of a request.
func (c *conn) first(h *header, pdu []byte, r *requestPDU, tr *secTrailer) error {
	if h.has(flagPendingCancel) {
		return c.protocolErrorFor(h.callID, 0, faultNoCallActive, true, "request cancelled before it began")
	}
	busy := c.admit(h.callID)
	if busy == FaultProto {
		return c.protocolError(h, r.ctxID, FaultProto, "request %d while others are outstanding", h.callID)
	}
	c.lastID = max(c.lastID, h.callID)
	pres := c.findContext(r.ctxID)
	if pres == nil && tr.present && c.findSecurity(tr.ctxID) == nil {
		return c.reject(h, 0, FaultUnkIf)
	}
	stub, sec, err := c.unprotect(h, pdu, r, tr)
	if err != nil {
		return err
	}
	if err = sec.ended(c.s.clock.Load()); err != nil {
		c.s.auditLogoff(c.remote, sec.ctx.Identity(), err)
		return c.protocolErrorFor(h.callID, r.ctxID, FaultSecPackage, true, "the logon has ended: %w", err) // this fault makes clients log on again
	}
	if pres == nil {
		return c.reject(h, 0, FaultUnkIf)
	}
	if busy != 0 {
		return c.reject(h, r.ctxID, busy)
	}
	sec.noteUse(pres.id)
	cl := &c.inline
	*cl = call{conn: c, pres: pres, drep: h.drep}
	cl.Opnum, cl.ID, cl.Object, cl.Interface, cl.Assoc = r.opnum, h.callID, r.object, pres.iface, c.assoc.Load()
	cl.Remote, cl.Local = c.remote, c.local
	cl.Format = pres.format
	cl.Format.BigEndian = bool(h.order)
	cl.setSecurity(sec)
	if f := c.s.screen(&cl.Call, sec != nil); f != 0 {
		return c.reject(h, r.ctxID, f)
	}
	if h.has(flagLast) {
		cl.Stub = stub
		return c.complete(cl)
	}
	if int64(r.allocHint) > int64(cl.maxStub()) {
		return c.protocolError(h, r.ctxID, FaultAccessDenied, "request of %d bytes announced", r.allocHint)
	}
	moved := *cl
	c.partial = &moved
	return c.extend(h, r.ctxID, stub)
}

// reject sends a fault for a call that has not started. The connection stays open.
func (c *conn) reject(h *header, ctxID uint16, f Fault) error {
	c.dropping, c.dropID = !h.has(flagLast), h.callID
	return c.fault(h.callID, ctxID, f, false)
}

// following handles a fragment that arrives while a request is being received. The fragment must
// belong to that request. Its context, opnum and sec_trailer are ignored in favour of those of the
// first fragment, but its signature must come from the same security context.
func (c *conn) following(h *header, pdu []byte, r *requestPDU, tr *secTrailer) error {
	p := c.partial
	if h.callID != p.ID && c.mpx {
		return c.protocolError(h, 0, FaultProto, "fragment of request %d interleaved with request %d", h.callID, p.ID)
	}
	if h.callID != p.ID || h.drep != p.drep || p.sec.protects() && !tr.present {
		return c.protocolErrorFor(p.ID, p.pres.id, FaultProto, false, "fragments of request %d differ", p.ID)
	}
	if tr.present && p.sec == nil {
		return c.protocolError(h, p.pres.id, FaultAccessDenied, "fragments of request %d differ in protection", p.ID)
	}
	stub, err := c.strip(h, pdu, p.pres.id, r, tr, p.sec)
	if err != nil {
		return err
	}
	if h.has(flagFirst) {
		return c.protocolError(h, p.pres.id, FaultProto, "request %d has two first fragments", p.ID)
	}
	p.last = len(p.Stub)
	if err = c.extend(h, p.pres.id, stub); err != nil || !h.has(flagLast) {
		return err
	}
	c.partial = nil
	return c.complete(p)
}

// stray handles a continuation fragment that has no first fragment. It drops fragments of calls
// that were already rejected and of old calls ([MS-RPCE] 3.3.3.5.6). Dropped fragments still
// advance the sequence number of their security context.
func (c *conn) stray(h *header, pdu []byte, r *requestPDU, tr *secTrailer) error {
	const oldCallWindow = 150
	rejected := c.dropping && h.callID == c.dropID
	if old := h.callID < c.lastID && c.lastID-h.callID < oldCallWindow; rejected || old {
		_, _, err := c.unprotect(h, pdu, r, tr)
		if rejected && h.has(flagLast) {
			c.dropping = false
		}
		return err
	}
	if !c.mpx {
		return c.protocolError(h, 0, FaultProto, "request %d has no first fragment", h.callID)
	}
	if c.findContext(r.ctxID) == nil {
		return c.fault(h.callID, 0, FaultUnkIf, false)
	}
	if _, _, err := c.unprotect(h, pdu, r, tr); err != nil {
		return err
	}
	return c.protocolError(h, r.ctxID, FaultProto, "request %d has no first fragment", h.callID)
}

// unprotect verifies and decrypts a request fragment, and returns its stub and security context. If
// it returns an error, it has already sent a fault.
func (c *conn) unprotect(h *header, pdu []byte, r *requestPDU, tr *secTrailer) ([]byte, *secContext, error) {
	if !tr.present {
		sec := c.bindSec
		switch {
		case sec == nil:
			return pdu[r.stubOff:], nil, nil
		case sec.failed():
			return nil, nil, c.protocolError(h, r.ctxID, FaultAccessDenied, "request after failed authentication")
		case sec.protects(), len(c.security) > 1:
			return nil, nil, c.protocolError(h, r.ctxID, FaultAccessDenied, "unprotected request on a protected connection")
		}
		return pdu[r.stubOff:], sec, nil
	}
	sec := c.findSecurity(tr.ctxID)
	matches := sec != nil && sec.typ == tr.typ && sec.level == tr.level
	if matches && sec.unkeyed {
		return nil, nil, c.protocolError(h, r.ctxID, FaultSecPackage, "request: %w", auth.ReasonLevel)
	}
	if !matches || sec.failed() {
		return nil, nil, c.protocolError(h, r.ctxID, FaultAccessDenied,
			"request with security context %d, type %d, level %d", tr.ctxID, tr.typ, tr.level)
	}
	if sec.pending() {
		return nil, nil, c.protocolErrorFor(h.callID, 0, FaultProto, true, "request before authentication completed")
	}
	stub, err := c.strip(h, pdu, r.ctxID, r, tr, sec)
	return stub, sec, err
}

// strip checks the signature of a request, decrypts it and returns its stub without padding.
func (c *conn) strip(h *header, pdu []byte, ctxID uint16, r *requestPDU, tr *secTrailer, sec *secContext) ([]byte, error) {
	stub := pdu[r.stubOff:tr.off]
	if !tr.present {
		return stub, nil
	}
	if sec.protects() {
		signed := pdu[:tr.off+trailerSize]
		var err error
		if sec.level == auth.LevelPrivacy {
			err = sec.ctx.Unseal(signed, r.stubOff, tr.off, tr.token)
		} else {
			err = sec.ctx.Verify(signed, r.stubOff, tr.off, tr.token)
		}
		if err != nil {
			c.s.log.Warn().Err(err).Stringer("remote", c.remote).Str("user", sec.ctx.Identity().User).Msg("request refused")
			return nil, c.protocolError(h, ctxID, FaultSecPackage, "request: %w", err)
		}
	}
	if tr.pad > len(stub) {
		return nil, c.protocolError(h, ctxID, FaultProto, "auth_pad_length %d exceeds the stub", tr.pad)
	}
	return stub[:len(stub)-tr.pad], nil
}

func (cl *call) maxStub() int { return cl.conn.s.maxStub(cl.Identity) }

// maxStub returns the size in bytes of the largest request that a caller may send.
func (s *Server) maxStub(id *auth.Identity) int {
	if id.Anonymous {
		return s.limits.AnonStubSize
	}
	return s.limits.StubSize
}

// extend adds the stub of a fragment to the call that is being received.
func (c *conn) extend(h *header, ctxID uint16, stub []byte) error {
	p := c.partial
	size := len(p.own) + len(stub)
	if size > p.maxStub() {
		return c.protocolError(h, ctxID, FaultAccessDenied, "request of more than %d bytes", p.maxStub())
	}
	if size > cap(p.own) {
		room := min(max(size, 2*cap(p.own), 2*maxFragSize), p.maxStub())
		if !c.take(p.account(), int64(room)) { // the old buffer stays charged until the copy is done
			return c.protocolError(h, ctxID, FaultNoMemory, "request: %w", errNoMemory)
		}
		grown := make([]byte, len(p.own), room)
		copy(grown, p.own)
		c.release(p.account(), p.charged)
		p.own, p.charged = grown, int64(room)
	}
	p.own = append(p.own, stub...)
	p.Stub = p.own
	return nil
}

// dropPartial forgets the call that is being received.
func (c *conn) dropPartial() {
	if c.partial != nil {
		c.partial.release()
		c.partial = nil
	}
}

// complete checks the verification trailer of a fully received request and dispatches it.
func (c *conn) complete(cl *call) error {
	stub, err := c.checkVerification(cl)
	if err != nil {
		c.s.log.Warn().Err(err).Stringer("remote", c.remote).Str("user", cl.Identity.User).Msg("request refused")
		cl.release()
		return c.fault(cl.ID, cl.pres.id, FaultAccessDenied, false)
	}
	cl.Stub = stub
	return c.dispatch(cl)
}

// reply sends the response of a call. cl.Reply starts at offset requestSize of out, unless it has
// outgrown that buffer. A Fault means that nothing was sent; any other error ends the connection.
func (c *conn) reply(cl *call, out *buffer) error {
	stub := cl.Reply
	if extra := int64(cap(stub)) - bufferSize; extra > 0 {
		if !c.take(cl.account(), extra) {
			return fmt.Errorf("reply of %d bytes: %w", len(stub), FaultNoMemory)
		}
		defer c.release(cl.account(), extra)
	}
	sec := cl.sec
	room := c.maxXmit - requestSize
	if sec.protects() {
		room = (room - trailerSize - sec.ctx.SignatureSize(sec.level)) &^ (stubAlign - 1)
	}
	c.wmu.Lock()
	defer c.wmu.Unlock()
	if len(stub) <= room && len(stub) > 0 && &stub[0] == &out.b[requestSize] {
		return c.write(cl.seal(out.b[:requestSize+len(stub)], flagFirst|flagLast, len(stub)))
	}
	frame := c.s.bufs.get()
	defer c.s.bufs.put(frame)
	for flags := uint8(flagFirst); ; flags = 0 {
		n := min(len(stub), room)
		if n == len(stub) {
			flags |= flagLast
		}
		pdu := frame.b[:requestSize+copy(frame.b[requestSize:], stub[:n])]
		if err := c.write(cl.seal(pdu, flags, len(stub))); err != nil {
			return err
		}
		if stub = stub[n:]; flags&flagLast != 0 {
			return nil
		}
	}
}

// seal adds the header, sec_trailer and protection to a response fragment whose stub starts at
// pdu[requestSize]. pdu must have enough capacity for them. hint is the length of the stub from
// this fragment on.
func (cl *call) seal(pdu []byte, flags uint8, hint int) []byte {
	b := appendHeader(pdu[:0], ptResponse, flags, cl.ID)
	b = binary.LittleEndian.AppendUint32(b, uint32(hint)) //nolint:gosec // a reply is far from 4 GiB
	b = append(b, byte(cl.pres.id), 0)                    // Windows and Samba send only the low byte of p_cont_id
	_ = append(b, 0, 0)                                   // cancel_count, reserved
	sec := cl.sec
	if !sec.protects() {
		finishPDU(pdu, 0)
		return pdu
	}
	return sec.protect(appendTrailer(pdu, 0, requestSize, stubAlign, sec), requestSize)
}

// protect signs or seals a PDU that is complete except for its length fields and token.
func (s *secContext) protect(pdu []byte, body int) []byte {
	end := len(pdu)
	size := s.ctx.SignatureSize(s.level)
	binary.LittleEndian.PutUint16(pdu[8:], uint16(end+size))
	binary.LittleEndian.PutUint16(pdu[10:], uint16(size))
	if s.level == auth.LevelPrivacy {
		return s.ctx.Seal(pdu, pdu, body, end-trailerSize)
	}
	return s.ctx.Sign(pdu, pdu, body, end-trailerSize)
}
