package msrpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
)

// Client is a small raw client, for the conformance suite, the load generator and tests. It makes
// one call at a time and lets the caller send and receive PDUs of its own in between. It is not
// safe for concurrent use.
type Client struct {
	// CallID is the call_id of the last PDU sent. Call increments it.
	CallID uint32
	// Group is the association group, known after Bind.
	Group uint32

	nc      net.Conn
	sec     *secContext // protects calls; nil: none
	maxXmit int
	// headerSign is set once a bind_ack or alter_context_resp has agreed to header signing.
	headerSign bool
	in         []byte // in[r:w] is received but not yet handled
	r, w       int
	out        []byte
	stub       []byte
}

// Context is a presentation context that a client proposes.
type Context struct {
	ID       uint16
	Abstract SyntaxID
	Transfer []SyntaxID
}

// Bind is what Client.Bind and Client.Alter propose.
type Bind struct {
	Contexts []Context
	Group    uint32 // association group to join, 0 for a new one
	Flags    uint8  // further PFC flags, such as PFCConcMpx
	MaxFrag  uint16 // 0 means 5840

	Auth     auth.Initiator // nil: no authentication
	AuthType uint8
	Level    auth.Level
	AuthID   uint32 // auth_context_id
}

// PFC flags for Bind.
const (
	PFCHeaderSign uint8 = flagHeaderSign
	PFCConcMpx    uint8 = flagConcMpx
)

// Result is the server's answer to a proposed Context ([C706] 12.6.3.1).
type Result struct {
	Result, Reason uint16 // 0 and 0: accepted
	Transfer       SyntaxID
}

// BindNak is the error of a refused bind.
type BindNak struct {
	Reason uint16 // [MS-RPCE] 2.2.2.5
}

func (e *BindNak) Error() string { return fmt.Sprintf("bind refused, reason %d", e.Reason) }

// Dial connects to a TCP address.
func Dial(ctx context.Context, addr string) (*Client, error) {
	// A client that waits for events or for a group to stop sends nothing. TCP keepalives let it
	// notice promptly that the server has lost power.
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}}
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return NewClient(nc), nil
}

// NewClient returns a client that uses nc and takes ownership of it.
func NewClient(nc net.Conn) *Client {
	return &Client{nc: nc, maxXmit: minFragSize, in: make([]byte, maxBindSize), out: make([]byte, 0, bufferSize)}
}

// Close ends the connection.
func (c *Client) Close() error { return c.nc.Close() }

// Conn returns the underlying connection, for setting deadlines or sending raw bytes.
func (c *Client) Conn() net.Conn { return c.nc }

// Send writes pdu to the connection unchanged.
func (c *Client) Send(pdu []byte) error {
	_, err := c.nc.Write(pdu)
	return err
}

// Receive returns the next PDU without verifying or decrypting it. The result is valid until the
// next method call.
func (c *Client) Receive() ([]byte, error) {
	for need := headerSize; ; {
		if c.w-c.r >= need {
			h, err := parseHeader(c.in[c.r:c.w])
			if err != nil {
				return nil, err
			}
			if need = h.fragLen; c.w-c.r >= need {
				c.r += need
				return c.in[c.r-need : c.r], nil
			}
		}
		if c.r > 0 {
			c.w, c.r = copy(c.in, c.in[c.r:c.w]), 0
		}
		n, err := c.nc.Read(c.in[c.w:])
		c.w += n
		if err != nil && n == 0 {
			if errors.Is(err, io.EOF) && c.w > c.r {
				return nil, io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
}

// Bind sends a bind and completes the authentication. The error is a *BindNak or a Fault (wrapped)
// if the server refuses.
func (c *Client) Bind(b *Bind) ([]Result, error) { return c.bind(ptBind, b) }

// Alter is like Bind, but sends an alter_context on a connection that is already bound.
func (c *Client) Alter(b *Bind) ([]Result, error) { return c.bind(ptAlter, b) }

func (c *Client) bind(t pduType, b *Bind) ([]Result, error) {
	var sec *secContext
	var token []byte
	done := true
	if b.Auth != nil {
		sec = &secContext{id: b.AuthID, typ: b.AuthType, level: b.Level}
		var err error
		if token, done, err = b.Auth.Init(nil); err != nil {
			return nil, fmt.Errorf("authenticate: %w", err)
		}
	}
	c.CallID++
	var results []Result
	for {
		if err := c.Send(makeBind(t, c.CallID, b, sec, token)); err != nil {
			return nil, fmt.Errorf("bind: %w", err)
		}
		got, reply, err := c.bindAnswer()
		if err != nil {
			return nil, fmt.Errorf("bind: %w", err)
		}
		if results == nil {
			results = got
		}
		if !done {
			if token, done, err = b.Auth.Init(reply); err != nil {
				return nil, fmt.Errorf("authenticate: %w", err)
			}
		} else {
			token = nil
		}
		if done && len(token) > 0 {
			err = c.Send(makeAuth3(c.CallID, sec, token))
		}
		if done {
			if sec != nil {
				sec.ctx = b.Auth.Context()
				c.sec = sec
			}
			if c.sec != nil { // an alter_context without a token can turn it on too
				c.sec.ctx.SignHeaders(c.headerSign)
			}
			return results, err
		}
		t = ptAlter
	}
}

// bindAnswer reads the response to a bind or alter_context and returns its results and token.
func (c *Client) bindAnswer() ([]Result, []byte, error) {
	pdu, err := c.Receive()
	if err != nil {
		return nil, nil, err
	}
	h, err := parseHeader(pdu)
	if err != nil {
		return nil, nil, err
	}
	switch {
	case h.ptype == ptBindNak && len(pdu) >= headerSize+2:
		return nil, nil, &BindNak{Reason: h.order.u16(pdu[headerSize:])}
	case h.ptype == ptFault && len(pdu) >= faultSize-4:
		return nil, nil, Fault(h.order.u32(pdu[24:]))
	case h.ptype != ptBindAck && h.ptype != ptAlterResp || len(pdu) < 26:
		return nil, nil, fmt.Errorf("unexpected response: PDU type %d of %d bytes", h.ptype, len(pdu))
	}
	tr, err := h.parseTrailer(pdu, 26)
	if err != nil {
		return nil, nil, err
	}
	c.maxXmit = int(h.order.u16(pdu[18:]))
	c.Group = h.order.u32(pdu[20:])
	c.headerSign = c.headerSign || h.has(flagHeaderSign)
	at := (26 + int(h.order.u16(pdu[24:])) + 3) &^ 3
	if at+4 > tr.off || at+4+24*int(pdu[at]) > tr.off {
		return nil, nil, errShort
	}
	results := make([]Result, pdu[at])
	for i := range results {
		p := pdu[at+4+24*i:]
		results[i] = Result{Result: h.order.u16(p), Reason: h.order.u16(p[2:]), Transfer: h.order.syntax(p[4:])}
	}
	return results, tr.token, nil
}

func makeBind(t pduType, callID uint32, b *Bind, sec *secContext, token []byte) []byte {
	le := binary.LittleEndian
	frag := b.MaxFrag
	if frag == 0 {
		frag = maxFragSize
	}
	dst := appendHeader(nil, t, flagFirst|flagLast|b.Flags, callID)
	dst = le.AppendUint16(dst, frag)
	dst = le.AppendUint16(dst, frag)
	dst = le.AppendUint32(dst, b.Group)
	dst = append(dst, byte(len(b.Contexts)), 0, 0, 0)
	for i := range b.Contexts {
		p := &b.Contexts[i]
		dst = le.AppendUint16(dst, p.ID)
		dst = append(dst, byte(len(p.Transfer)), 0)
		dst = appendSyntax(dst, &p.Abstract)
		for j := range p.Transfer {
			dst = appendSyntax(dst, &p.Transfer[j])
		}
	}
	if sec != nil {
		dst = append(appendTrailer(dst, 0, headerSize, controlAlign, sec), token...)
	}
	finishPDU(dst, len(token))
	return dst
}

func makeAuth3(callID uint32, sec *secContext, token []byte) []byte {
	dst := appendHeader(nil, ptAuth3, flagFirst|flagLast, callID)
	dst = append(dst, 0, 0, 0, 0)
	dst = append(appendTrailer(dst, 0, headerSize, controlAlign, sec), token...)
	finishPDU(dst, len(token))
	return dst
}

// Call makes a call in presentation context ctxID and returns the output stub, which is valid until
// the next method call. A fault is returned as a Fault.
func (c *Client) Call(ctxID, opnum uint16, stub []byte) ([]byte, error) {
	return c.CallObject(ctxID, opnum, nil, stub)
}

// CallObject is Call with an object UUID, if it is not nil.
func (c *Client) CallObject(ctxID, opnum uint16, object *uuid.UUID, stub []byte) ([]byte, error) {
	c.CallID++
	if err := c.SendRequest(c.CallID, ctxID, opnum, object, stub); err != nil {
		return nil, err
	}
	id, out, err := c.ReceiveResponse()
	if err == nil && id != c.CallID {
		return nil, fmt.Errorf("got a response to call %d, expected %d", id, c.CallID)
	}
	return out, err
}

// SendRequest sends all fragments of a request and does not wait for the answer.
func (c *Client) SendRequest(callID uint32, ctxID, opnum uint16, object *uuid.UUID, stub []byte) error {
	c.out = c.out[:0]
	for flags := uint8(flagFirst); ; flags = 0 {
		n := min(len(stub), c.room(object != nil))
		if n == len(stub) {
			flags |= flagLast
		}
		c.out = c.appendRequest(c.out, flags, callID, ctxID, opnum, len(stub), object, stub[:n])
		if stub = stub[n:]; flags&flagLast != 0 {
			break
		}
	}
	return c.Send(c.out)
}

func (c *Client) room(object bool) int {
	room := c.maxXmit - requestSize
	if object {
		room -= 16
	}
	if c.sec.protects() {
		room = (room - trailerSize - c.sec.ctx.SignatureSize(c.sec.level)) &^ (stubAlign - 1)
	}
	return room
}

func (c *Client) appendRequest(dst []byte, flags uint8, callID uint32, ctxID, opnum uint16, hint int, object *uuid.UUID, stub []byte) []byte {
	start := len(dst)
	if object != nil {
		flags |= flagObjectUUID
	}
	dst = appendHeader(dst, ptRequest, flags, callID)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(hint))
	dst = binary.LittleEndian.AppendUint16(dst, ctxID)
	dst = binary.LittleEndian.AppendUint16(dst, opnum)
	if object != nil {
		dst = appendUUID(dst, object)
	}
	body := len(dst) - start
	dst = append(dst, stub...)
	if !c.sec.protects() {
		finishPDU(dst[start:], 0)
		return dst
	}
	dst = appendTrailer(dst, start, body, stubAlign, c.sec)
	return append(dst[:start], c.sec.protect(dst[start:], body)...)
}

// ReceiveResponse reads all fragments of the next response, whichever call it belongs to.
func (c *Client) ReceiveResponse() (callID uint32, stub []byte, err error) {
	c.stub = c.stub[:0]
	for {
		pdu, err := c.Receive()
		if err != nil {
			return 0, nil, err
		}
		h, err := parseHeader(pdu)
		if err != nil {
			return 0, nil, err
		}
		switch {
		case h.ptype == ptFault && len(pdu) >= faultSize-4:
			return h.callID, nil, Fault(h.order.u32(pdu[24:]))
		case h.ptype == ptShutdown:
			continue // the server refuses new calls but still answers running ones
		case h.ptype != ptResponse:
			return h.callID, nil, fmt.Errorf("unexpected response: PDU type %d", h.ptype)
		}
		part, err := c.unprotect(&h, pdu)
		if err != nil {
			return h.callID, nil, err
		}
		c.stub = append(c.stub, part...)
		if h.has(flagLast) {
			return h.callID, c.stub, nil
		}
	}
}

func (c *Client) unprotect(h *header, pdu []byte) ([]byte, error) {
	tr, err := h.parseTrailer(pdu, requestSize)
	if err != nil {
		return nil, err
	}
	if !c.sec.protects() {
		return pdu[requestSize:tr.off], nil
	}
	if !tr.present || tr.level != c.sec.level || tr.pad > tr.off-requestSize {
		return nil, errors.New("response is not protected as agreed")
	}
	signed := pdu[:tr.off+trailerSize]
	if c.sec.level == auth.LevelPrivacy {
		err = c.sec.ctx.Unseal(signed, requestSize, tr.off, tr.token)
	} else {
		err = c.sec.ctx.Verify(signed, requestSize, tr.off, tr.token)
	}
	return pdu[requestSize : tr.off-tr.pad], err
}
