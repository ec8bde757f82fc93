package msrpc

import (
	"bytes"
	"testing"

	"clusd/msrpc/auth"
)

// fragment is a request fragment that a test builds field by field.
type fragment struct {
	flags  uint8
	callID uint32
	hint   uint32
	ctxID  uint16
	opnum  uint16
	stub   []byte
}

func (f *fragment) pdu(c *Client) []byte {
	return c.appendRequest(nil, f.flags, f.callID, f.ctxID, f.opnum, int(f.hint), nil, f.stub)
}

// The context, opnum and alloc_hint of later fragments are ignored.
func TestReassembly(t *testing.T) {
	f := overTCP(t)
	for name, b := range map[string]Bind{"plain": {}, "sealed": ntlm(auth.LevelPrivacy)} {
		t.Run(name, func(t *testing.T) {
			c := f.bound(b)
			for _, frags := range [][]fragment{
				{{flags: flagFirst | flagLast, hint: 0xffffffff, stub: []byte("abcdef")}},
				{{flags: flagFirst, stub: []byte("abc")}, {flags: flagLast, stub: []byte("def")}},
				{{flags: flagFirst, hint: 6, stub: []byte("abc")}, {hint: 1}, {stub: []byte("de")}, {flags: flagLast, opnum: 99, ctxID: 99, stub: []byte("f")}},
				{{flags: flagFirst, hint: 2}, {flags: flagLast | flagPendingCancel, stub: []byte("abcdef")}},
			} {
				c.CallID++
				for _, fr := range frags {
					fr.callID = c.CallID
					c.Send(fr.pdu(c))
				}
				if id, got, err := c.ReceiveResponse(); err != nil || id != c.CallID || string(got) != "abcdef" {
					t.Errorf("%+v: call %d, %q, %v", frags, id, got, err)
				}
			}
		})
	}
}

// TestFragmentMisuse checks the fault for each protocol violation, and that the connection ends.
func TestFragmentMisuse(t *testing.T) {
	f := overTCP(t, withLimits(Limits{AnonStubSize: 20000}))
	mpx := Bind{Flags: PFCConcMpx}
	first := fragment{flags: flagFirst, callID: 50, stub: []byte("abc")}
	with := func(edit func(*fragment)) fragment {
		fr := first
		edit(&fr)
		return fr
	}
	for _, c := range []struct {
		name   string
		bind   Bind
		frags  []fragment
		want   Fault
		callID uint32
		ctxID  uint16
	}{
		{"no first", Bind{}, []fragment{{callID: 50}}, FaultProto, 50, 0},
		{"only last", Bind{}, []fragment{{flags: flagLast, callID: 50}}, FaultProto, 50, 0},
		{"no first, multiplexed", mpx, []fragment{{callID: 50, ctxID: 1}}, FaultProto, 50, 1},
		{"two first", Bind{}, []fragment{first, first}, FaultProto, 50, 1},
		{"two first, multiplexed", mpx, []fragment{first, first}, FaultProto, 50, 1},
		{"between fragments", Bind{}, []fragment{first, with(func(f *fragment) { f.callID = 51 })}, FaultProto, 50, 1},
		{"between fragments, multiplexed", mpx, []fragment{first, with(func(f *fragment) { f.callID = 51 })}, FaultProto, 51, 0},
		{"other call's last", Bind{}, []fragment{first, {flags: flagLast, callID: 51}}, FaultProto, 50, 1},
		{"long old", Bind{}, []fragment{with(func(f *fragment) { f.callID, f.flags = 500, 3 }), {flags: flagLast, callID: 300}}, FaultProto, 300, 0},
		{"cancelled from the start", Bind{}, []fragment{with(func(f *fragment) { f.flags |= flagPendingCancel })}, faultNoCallActive, 50, 0},
		{"announces too much", Bind{}, []fragment{with(func(f *fragment) { f.hint = 20001 })}, FaultAccessDenied, 50, 1},
		{"grows too much", Bind{}, []fragment{
			with(func(f *fragment) { f.stub = make([]byte, 5000) }),
			{callID: 50, stub: make([]byte, 5000)},
			{callID: 50, stub: make([]byte, 5000)},
			{callID: 50, stub: make([]byte, 5000)},
			{callID: 50, stub: make([]byte, 1)},
		}, FaultAccessDenied, 50, 1},
		{"fragment too long", Bind{}, []fragment{with(func(f *fragment) { f.stub = make([]byte, maxFragSize-requestSize+1) })}, FaultProto, 50, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.bind.Contexts = []Context{testContext(1, SyntaxNDR)}
			cl := f.bound(c.bind)
			for i, fr := range c.frags {
				if i == 0 || fr.flags&flagFirst != 0 {
					fr.ctxID = 1
				}
				cl.Send(fr.pdu(cl))
			}
			wantFaultOf(t, cl, c.want, c.callID, c.ctxID)
			wantClosed(t, cl)
		})
	}
}

// wantFaultOf skips responses and fails the test unless the next PDU is the given fault for the
// given call and context.
func wantFaultOf(t *testing.T, c *Client, want Fault, callID uint32, ctxID uint16) {
	t.Helper()
	pdu, err := c.Receive()
	for err == nil && pduType(pdu[2]) == ptResponse {
		pdu, err = c.Receive()
	}
	if err != nil {
		t.Fatal(err)
	}
	if fault := appendFault(nil, callID, ctxID, want, pdu[3]&flagDidNotExecute == 0); !bytes.Equal(pdu, fault) {
		t.Errorf("answer %x, want %x", pdu, fault)
	}
}

// All fragments of a request must use the same security context.
func TestProtectedFragmentMisuse(t *testing.T) {
	f := overTCP(t)
	two := func() (*Client, *secContext, *secContext) {
		c := f.bound(Bind{})
		for id := range uint32(2) {
			b := ntlm(auth.LevelIntegrity)
			b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, id
			if _, err := c.Alter(&b); err != nil {
				t.Fatal(err)
			}
		}
		other := *c.sec
		b := ntlm(auth.LevelIntegrity)
		b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, 2
		if _, err := c.Alter(&b); err != nil {
			t.Fatal(err)
		}
		return c, c.sec, &other
	}
	first, last := fragment{flags: flagFirst, callID: 50}, fragment{flags: flagLast, callID: 50}
	for _, c := range []struct {
		name string
		use  func(a, b *secContext) (*secContext, *secContext)
		want Fault
	}{
		{"two security contexts", func(a, b *secContext) (*secContext, *secContext) { return a, b }, FaultSecPackage},
		{"last unprotected", func(a, b *secContext) (*secContext, *secContext) { return a, nil }, FaultProto},
		{"first unprotected", func(a, b *secContext) (*secContext, *secContext) { return nil, a }, FaultAccessDenied},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl, a, b := two()
			s1, s2 := c.use(a, b)
			cl.sec = s1
			cl.Send(first.pdu(cl))
			cl.sec = s2
			cl.Send(last.pdu(cl))
			_, _, err := cl.ReceiveResponse()
			wantFault(t, err, c.want)
			wantClosed(t, cl)
		})
	}
}

// Fragments of a rejected call are dropped but still advance the sequence number. So do fragments
// of old calls ([MS-RPCE] 3.3.3.5.6).
func TestLateFragments(t *testing.T) {
	f := overTCP(t)
	for name, b := range map[string]Bind{"plain": {}, "signed": ntlm(auth.LevelIntegrity)} {
		t.Run(name, func(t *testing.T) {
			c := f.bound(b)
			c.CallID = 200
			wantEcho(t, c)
			c.Send((&fragment{flags: flagLast, callID: 100}).pdu(c))
			wantEcho(t, c)
			c.CallID++
			for _, flags := range []uint8{flagFirst, 0, 0, flagLast} {
				c.Send((&fragment{flags: flags, callID: c.CallID, opnum: 999}).pdu(c))
			}
			_, _, err := c.ReceiveResponse()
			wantFault(t, err, FaultOpRange)
			wantEcho(t, c)
		})
	}
}

// Input that is not a valid client PDU ends the connection, with a fault if it is recognizable as a
// PDU.
func TestMalformed(t *testing.T) {
	f := overTCP(t)
	request := (&fragment{flags: flagFirst | flagLast, callID: 50}).pdu(&Client{maxXmit: maxFragSize})
	edited := func(at int, v ...byte) []byte {
		pdu := bytes.Clone(request)
		copy(pdu[at:], v)
		return pdu
	}
	for _, c := range []struct {
		name  string
		pdu   []byte
		fault bool
	}{
		{"response", edited(2, byte(ptResponse)), true},
		{"bind_ack", edited(2, byte(ptBindAck)), true},
		{"shutdown", edited(2, byte(ptShutdown)), true},
		{"unknown type", edited(2, 77), true},
		{"version 4", edited(0, 4), true},
		{"version 5.1", edited(1, 1), true},
		{"auth_length of the whole PDU", edited(10, 24), true},
		{"short request", edited(8, 20), true},
		{"object UUID missing", edited(3, flagFirst|flagLast|flagObjectUUID), true},
		{"frag_length of 0", edited(8, 0, 0), false},
		{"frag_length of 15", edited(8, 15), false},
		{"HTTP", []byte("GET / HTTP/1.1\r\nHost: node1\r\n\r\n"), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, cl := range []*Client{f.bound(Bind{}), f.dial()} {
				cl.Send(c.pdu)
				if c.fault {
					_, _, err := cl.ReceiveResponse()
					wantFault(t, err, FaultProto)
				}
				wantClosed(t, cl)
			}
		})
	}
}

// PDUs are parsed the same way however they are split across reads.
func TestManyPDUsAtOnce(t *testing.T) {
	f := overTCP(t)
	c := f.bound(ntlm(auth.LevelPrivacy))
	var all []byte
	const n = 200
	for id := range uint32(n) {
		all = append(all, (&fragment{flags: flagFirst | flagLast, callID: 1000 + id, stub: pattern(int(id) * 13)}).pdu(c)...)
	}
	go func() {
		for len(all) > 0 {
			k := min(len(all), 1+len(all)%977)
			c.Send(all[:k])
			all = all[k:]
		}
	}()
	for id := range uint32(n) {
		if got, stub, err := c.ReceiveResponse(); err != nil || got != 1000+id || !bytes.Equal(stub, pattern(int(id)*13)) {
			t.Fatalf("call %d: answer to %d of %d bytes, %v", 1000+id, got, len(stub), err)
		}
	}
}
