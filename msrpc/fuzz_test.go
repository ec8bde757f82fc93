package msrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/msrpc/auth"
)

// seeds are PDUs of all kinds.
func seeds() [][]byte {
	c := &Client{maxXmit: maxFragSize}
	sec := &secContext{id: 7, typ: auth.TypeNTLM, level: auth.LevelPrivacy}
	contexts := []Context{testContext(0, SyntaxNDR), testContext(1, SyntaxNDR64), testContext(2, features(3))}
	bind := makeBind(ptBind, 1, &Bind{Contexts: contexts, Flags: PFCConcMpx}, nil, nil)
	echo := (&fragment{flags: flagFirst | flagLast, callID: 2, ctxID: 1, stub: []byte("abc")}).pdu(c)
	open := &secContext{typ: typeOpen, level: auth.LevelPrivacy, ctx: openMech{}}
	c.sec = open
	signed := (&fragment{flags: flagFirst, callID: 2, stub: []byte("abc")}).pdu(c)
	signed = append(signed, (&fragment{flags: flagLast, callID: 2, stub: []byte("abc")}).pdu(c)...)
	c.sec = nil
	return [][]byte{
		bind,
		append(bytes.Clone(bind), echo...),
		append(bytes.Clone(bind), (&fragment{flags: flagFirst, callID: 2, ctxID: 1, stub: []byte("abc")}).pdu(c)...),
		makeBind(ptBind, 1, &Bind{Contexts: contexts[:1]}, sec, []byte("NTLMSSP\x00\x01\x00\x00\x00\x97\x82\x08\xe2")),
		makeBind(ptAlter, 1, &Bind{Contexts: contexts}, sec, []byte("token")),
		makeAuth3(1, sec, []byte("token")),
		echo,
		c.appendRequest(nil, flagFirst|flagLast, 1, 0, 0, 0, &testID, []byte("abc")),
		append(makeBind(ptBind, 1, &Bind{Contexts: contexts[:1]}, open, []byte("ok!")), signed...),
		control(ptCoCancel, 1), control(ptOrphaned, 1), control(ptShutdown, 0),
		appendFault(nil, 1, 0, FaultProto, true), appendBindNak(nil, 1, 4),
	}
}

// FuzzPDU: the parsers of all PDUs stay within the PDU, in both byte orders.
func FuzzPDU(f *testing.F) {
	for _, s := range seeds() {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := parseHeader(b)
		if err != nil || h.fragLen > len(b) {
			return
		}
		pdu := b[:h.fragLen:h.fragLen]
		if r, err := h.parseRequest(pdu); err == nil {
			tr, err := h.parseTrailer(pdu, r.stubOff)
			if err == nil && (tr.off < r.stubOff || tr.off > len(pdu) || tr.present && tr.off+trailerSize+len(tr.token) != len(pdu)) {
				t.Errorf("trailer %+v of %d bytes", tr, len(pdu))
			}
		}
		if tr, body, err := parseControl(&h, pdu); err == nil {
			for range body.count {
				p, err := body.next(h.order)
				if err != nil {
					break
				}
				if len(p.transfer) != p.count*syntaxSize {
					t.Errorf("%d transfer syntaxes in %d bytes", p.count, len(p.transfer))
				}
			}
			if len(body.rest) > tr.off {
				t.Errorf("%d bytes are left of %d", len(body.rest), tr.off)
			}
		}
	})
}

// fuzzConn is a net.Conn that feeds the server fixed input and records its responses.
type fuzzConn struct {
	net.Conn // nil: other methods are not called
	in       *bytes.Reader
	out      bytes.Buffer
	chunk    int
}

func (c *fuzzConn) Read(b []byte) (int, error)  { return c.in.Read(b[:min(len(b), c.chunk)]) }
func (c *fuzzConn) Write(b []byte) (int, error) { return c.out.Write(b) }
func (c *fuzzConn) Close() error                { return nil }
func (c *fuzzConn) LocalAddr() net.Addr         { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 135} }

func (c *fuzzConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 50000}
}

// openMech accepts any token and any signature that begins with 1, so that a fuzzer gets through.
type openMech struct{}

func (openMech) New() auth.Acceptor                            { return openMech{} }
func (openMech) Accept(token []byte) ([]byte, bool, error)     { return token, len(token) > 2, nil }
func (openMech) Context() auth.Context                         { return openMech{} }
func (openMech) Identity() *auth.Identity                      { return &auth.Identity{User: "fuzz"} }
func (openMech) Allows(auth.Level) bool                        { return true }
func (openMech) SignatureSize(auth.Level) int                  { return 2 }
func (openMech) SignHeaders(bool)                              {}
func (openMech) Seal(sig, _ []byte, _, _ int) []byte           { return append(sig, 1, 2) }
func (openMech) Sign(sig, _ []byte, _, _ int) []byte           { return append(sig, 1, 2) }
func (m openMech) Unseal(pdu []byte, a, b int, s []byte) error { return m.Verify(pdu, a, b, s) }
func (openMech) Verify(pdu []byte, a, b int, sig []byte) error {
	if a > b || b > len(pdu) || sig[0] != 1 {
		return auth.ErrSignature
	}
	return nil
}

const typeOpen = 99

func fuzzServer(f *testing.F) *Server {
	f.Helper()
	var r Registry
	h := newTestInterface()
	close(h.gate)
	go func() {
		for range h.started { // for as long as the process fuzzes
		}
	}()
	mechs := testMechanisms()
	mechs[typeOpen] = openMech{}
	r.Add(Endpoint{Interface: testID, Major: 1, Port: 1})
	s, err := NewServer(Config{
		Interfaces: []*Interface{h.iface, NewEndpointMapper(&r)}, Mechanisms: mechs,
		Logger: zerolog.Nop(), Limits: Limits{AnonStubSize: 10000},
	})
	if err != nil {
		f.Fatal(err)
	}
	return s
}

// talk feeds a server the input of a whole connection. It checks that the responses are well-formed
// PDUs and that the server releases all state.
func talk(t *testing.T, s *Server, in []byte, chunk int) {
	t.Helper()
	nc := &fuzzConn{in: bytes.NewReader(in), chunk: chunk}
	c := newConn(s, nc, SiteOf(nc.RemoteAddr()))
	c.times.begin(time.Now().UnixNano())
	s.mu.Lock()
	s.reaper = make(chan struct{})
	s.addConn(c)
	s.mu.Unlock()
	c.serve()
	for _, b := range []*budget{&s.memory, &s.calls, &s.groups.handles} {
		if n := b.used.Load(); n != 0 {
			t.Errorf("%d are still counted", n)
		}
	}
	if len(s.groups.byID) != 0 {
		t.Error("association group is left")
	}
	for out := nc.out.Bytes(); len(out) > 0; {
		h, err := parseHeader(out)
		if err != nil || h.fragLen > len(out) {
			t.Fatalf("answer %x: %v", out, err)
		}
		switch h.ptype {
		case ptFault, ptResponse, ptBindAck, ptBindNak, ptAlterResp:
		case ptRequest, ptBind, ptAlter, ptAuth3, ptShutdown, ptCoCancel, ptOrphaned:
			t.Errorf("answer of type %d", h.ptype)
		}
		out = out[h.fragLen:]
	}
}

// FuzzBind sends one PDU with its type forced to bind or alter_context.
func FuzzBind(f *testing.F) {
	for _, s := range seeds() {
		f.Add(s, false)
		f.Add(s, true)
	}
	s := fuzzServer(f)
	first := makeBind(ptBind, 1, &Bind{Contexts: []Context{testContext(0, SyntaxNDR)}}, nil, nil)
	f.Fuzz(func(t *testing.T, b []byte, alter bool) {
		if len(b) < headerSize || len(b) > maxBindSize {
			return
		}
		pdu := bytes.Clone(b)
		pdu[0], pdu[1], pdu[2], pdu[4] = 5, 0, byte(ptBind), 0x10
		binary.LittleEndian.PutUint16(pdu[8:], uint16(len(pdu)))
		if alter {
			pdu[2] = byte(ptAlter)
			pdu = append(bytes.Clone(first), pdu...)
		}
		talk(t, s, pdu, 1<<20)
	})
}

// FuzzConn: the bytes of a whole connection, in chunks.
func FuzzConn(f *testing.F) {
	var all []byte
	for _, s := range seeds() {
		f.Add(s, 5)
		all = append(all, s...)
	}
	f.Add(all, 100)
	s := fuzzServer(f)
	f.Fuzz(func(t *testing.T, b []byte, chunk int) {
		if chunk < 1 {
			return
		}
		talk(t, s, b, chunk)
	})
}

// FuzzTower checks that a parsed tower survives a round trip.
func FuzzTower(f *testing.F) {
	f.Add((&ipTower{iface: SyntaxNDR64, transfer: SyntaxNDR, port: 1}).marshal())
	f.Add([]byte{1, 0, 1, 0, 7, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		floors, err := parseTower(b)
		if err == nil && len(floors) > maxFloors {
			t.Errorf("%d floors", len(floors))
		}
		tower, err := parseIPTower(b)
		if err != nil {
			return
		}
		if back, err := parseIPTower(tower.marshal()); err != nil || back.iface != tower.iface || back.transfer != tower.transfer || back.port != tower.port {
			t.Errorf("%+v becomes %+v, %v", tower, back, err)
		}
	})
}

// FuzzVerification checks that removing a verification trailer stays within the stub.
func FuzzVerification(f *testing.F) {
	f.Add([]byte{0x8a, 0xe3, 0x13, 0x71, 0x02, 0xf4, 0x36, 0x71, 1, 0x40, 4, 0, 1, 0, 0, 0}, 0)
	c := &conn{}
	f.Fuzz(func(t *testing.T, stub []byte, last int) {
		if last < 0 || last > len(stub) {
			return
		}
		cl := &call{pres: &presContext{iface: newTestInterface().iface}, last: last}
		cl.Stub = stub
		if got, _ := c.checkVerification(cl); !bytes.HasPrefix(stub, got) {
			t.Errorf("%x of %x", got, stub)
		}
	})
}

// A connection that ends in the middle of a PDU is only logged.
func TestUnexpectedEnd(t *testing.T) {
	c := &conn{nc: &fuzzConn{in: bytes.NewReader([]byte{5, 0, 11}), chunk: 100}, s: &Server{}}
	if _, _, err := c.next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("next: %v", err)
	}
}
