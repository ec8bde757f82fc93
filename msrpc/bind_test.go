package msrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// features returns the transfer syntax that requests bind-time feature negotiation.
func features(mask byte) SyntaxID {
	id := *uuid.MustParse("6cb71c2c-9812-4540-0000-000000000000")
	id.ClockSeqHiAndReserved = mask
	return SyntaxID{ID: id, Major: 1}
}

var unknownSyntax = SyntaxID{ID: *uuid.MustParse("99999999-0000-0000-0000-000000000000"), Major: 1}

func rejected(reason uint16) Result { return Result{Result: resultReject, Reason: reason} }
func accepted(s SyntaxID) Result    { return Result{Transfer: s} }

// TestBindResults checks the result for each proposed context. Rejections carry a zero transfer
// syntax. Feature negotiation is recognized by its UUID prefix and answered with negotiate_ack.
func TestBindResults(t *testing.T) {
	f := overTCP(t)
	newer := testContext(3, SyntaxNDR)
	newer.Abstract.Minor = 9
	other := Context{ID: 4, Abstract: SyntaxID{ID: testID, Major: 7}, Transfer: []SyntaxID{SyntaxNDR}}
	ack := func(mask uint16) Result { return Result{Result: resultNegotiate, Reason: mask} }
	for _, c := range []struct {
		name     string
		contexts []Context
		want     []Result
	}{
		{"NDR", []Context{testContext(0, SyntaxNDR)}, []Result{accepted(SyntaxNDR)}},
		{"NDR64", []Context{testContext(0, SyntaxNDR64)}, []Result{accepted(SyntaxNDR64)}},
		{"NDR64 is preferred", []Context{testContext(0, SyntaxNDR, SyntaxNDR64)}, []Result{accepted(SyntaxNDR64)}},
		{
			"Windows' three contexts",
			[]Context{testContext(0, SyntaxNDR), testContext(1, SyntaxNDR64), testContext(2, features(3))},
			[]Result{rejected(reasonTransfer), accepted(SyntaxNDR64), ack(3)},
		},
		{"unknown features are cleared", []Context{testContext(2, features(0xf2))}, []Result{ack(2)}},
		{"features only in the first place", []Context{testContext(0, unknownSyntax, features(3))}, []Result{rejected(reasonTransfer)}},
		{
			"abstract syntax not supported",
			[]Context{other, newer, {ID: 9, Abstract: unknownSyntax, Transfer: []SyntaxID{SyntaxNDR}}},
			[]Result{rejected(reasonAbstract), rejected(reasonAbstract), rejected(reasonAbstract)},
		},
		{
			"one of two syntaxes known",
			[]Context{testContext(5, unknownSyntax, SyntaxNDR), testContext(6, unknownSyntax)},
			[]Result{accepted(SyntaxNDR), rejected(reasonTransfer)},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := f.dial().Bind(&Bind{Contexts: c.contexts})
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("results %v, %v, want %v", got, err, c.want)
			}
		})
	}
}

func TestBindLimitOfContexts(t *testing.T) {
	f := overTCP(t, withLimits(Limits{Contexts: 2}))
	got, err := f.dial().Bind(&Bind{Contexts: []Context{testContext(0, SyntaxNDR), testContext(1, SyntaxNDR), testContext(2, SyntaxNDR)}})
	want := []Result{accepted(SyntaxNDR), accepted(SyntaxNDR), rejected(reasonLocalLimit)}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("results %v, %v, want %v", got, err, want)
	}
}

// TestBindRefused checks the reason of each bind_nak, the versions in it, and that it ends the
// connection.
func TestBindRefused(t *testing.T) {
	f := overTCP(t)
	one := Bind{Contexts: []Context{testContext(0, SyntaxNDR)}}
	bind := func(b Bind) []byte { return makeBind(ptBind, 1, &b, nil, nil) }
	withAuth := func(typ uint8, level auth.Level) []byte {
		return makeBind(ptBind, 1, &one, &secContext{typ: typ, level: level}, []byte("token"))
	}
	edit := func(pdu []byte, at int, v byte) []byte { pdu[at] = v; return pdu }
	authPad := withAuth(auth.TypeNTLM, auth.LevelPrivacy)
	authPad = edit(authPad, len(authPad)-len("token")-trailerSize+2, byte(len(authPad)-len("token")-trailerSize-requestSize+1))
	for _, c := range []struct {
		name   string
		pdu    []byte
		reason uint16
	}{
		{"no contexts", bind(Bind{}), nakUnspecified},
		{"no transfer syntaxes", bind(Bind{Contexts: []Context{testContext(0)}}), nakUnspecified},
		{"contexts cut off", edit(bind(one), 24, 9), nakUnspecified},
		{"features twice", bind(Bind{Contexts: []Context{testContext(0, features(1)), testContext(1, features(2))}}), nakUnspecified},
		{"context changes its meaning", bind(Bind{Contexts: []Context{testContext(0, SyntaxNDR), mgmtContext(0)}}), nakUnspecified},
		{"no such group", bind(Bind{Contexts: one.Contexts, Group: 12345}), nakUnspecified},
		{"version 4", edit(bind(one), 0, 4), nakVersion},
		{"version 5.1", edit(bind(one), 1, 1), nakVersion},
		{"auth_length exceeds the PDU", edit(bind(one), 10, 200), nakVersion},
		{"auth_pad_length exceeds the PDU", authPad, nakVersion},
		{"authentication of unknown type", withAuth(0x44, auth.LevelPrivacy), nakUnknownAuth},
		{"authentication of no type", withAuth(auth.TypeNone, auth.LevelConnect), nakUnknownAuth},
		{"authentication level none", withAuth(auth.TypeNTLM, auth.LevelNone), nakUnspecified},
		{"authentication level 7", withAuth(auth.TypeNTLM, 7), nakUnspecified},
		{"not a token", withAuth(auth.TypeNTLM, auth.LevelPrivacy), nakInvalidToken},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := f.dial()
			if err := cl.Send(c.pdu); err != nil {
				t.Fatal(err)
			}
			got, err := cl.Receive()
			if err != nil {
				t.Fatal(err)
			}
			want := appendBindNak(nil, 1, c.reason)
			if !slices.Equal(got, want) {
				t.Errorf("answer %x, want %x", got, want)
			}
			wantClosed(t, cl)
		})
	}
	if want := unhex(t, "05000d03 10000000 1800 0000 01000000 0400 01 0500 000000"); !slices.Equal(appendBindNak(nil, 1, nakVersion), want) {
		t.Errorf("bind_nak %x, want %x", appendBindNak(nil, 1, nakVersion), want)
	}
}

func TestSecondBind(t *testing.T) {
	c := overTCP(t).bound(Bind{})
	_, err := c.Bind(&Bind{Contexts: []Context{testContext(1, SyntaxNDR)}})
	var nak *BindNak
	if !errors.As(err, &nak) || nak.Reason != nakUnspecified {
		t.Errorf("second bind: %v", err)
	}
	wantClosed(t, c)
}

// TestBindAck checks sizes, group, address and flags.
func TestBindAck(t *testing.T) {
	f := overTCP(t)
	for _, c := range []struct {
		xmit, recv uint16
		want       uint16
	}{
		{5840, 5840, 5840},
		{0xffff, 0xffff, 5840},
		{4280, 4280, 4280},
		{3199, 0xffff, 3192},
		{0xffff, 1432, 1432}, // the minimum of the protocol
		{1500, 1500, 1496},
		{0, 0xffff, 2048}, // below the minimum: same as Windows
		{1431, 0, 2048},
	} {
		t.Run(fmt.Sprint(c.xmit, c.recv), func(t *testing.T) {
			pdu := makeBind(ptBind, 77, &Bind{Contexts: []Context{testContext(0, SyntaxNDR)}, Flags: PFCConcMpx | PFCHeaderSign}, nil, nil)
			binary.LittleEndian.PutUint16(pdu[16:], c.xmit)
			binary.LittleEndian.PutUint16(pdu[18:], c.recv)
			cl := f.dial()
			cl.Send(pdu)
			got, err := cl.Receive()
			if err != nil {
				t.Fatal(err)
			}
			group := binary.LittleEndian.Uint32(got[20:])
			want := appendHeader(nil, ptBindAck, flagFirst|flagLast|flagConcMpx|flagHeaderSign, 77)
			want = binary.LittleEndian.AppendUint16(want, c.want)
			want = binary.LittleEndian.AppendUint16(want, c.want)
			want = binary.LittleEndian.AppendUint32(want, group)
			_, port, _ := cutPort(f.addr)
			want = binary.LittleEndian.AppendUint16(want, uint16(len(port)+1))
			want = append(append(want, port...), 0)
			for len(want)%4 != 0 {
				want = append(want, 0)
			}
			want = append(want, 1, 0, 0, 0, 0, 0, 0, 0)
			want = appendSyntax(want, &SyntaxNDR)
			finishPDU(want, 0)
			if group == 0 || !slices.Equal(got, want) {
				t.Errorf("bind_ack %x, want %x", got, want)
			}
		})
	}
}

func cutPort(addr string) (host, port string, ok bool) {
	for i := len(addr) - 1; i >= 0; i-- {
		if addr[i] == ':' {
			return addr[:i], addr[i+1:], true
		}
	}
	return addr, "", false
}

// TestAlterContext checks that contexts can be added and repeated but not changed, and that
// fragment sizes and the group stay the same.
func TestAlterContext(t *testing.T) {
	f := overTCP(t)
	c := f.bound(Bind{MaxFrag: 4280})
	group := c.Group
	res, err := c.Alter(&Bind{Contexts: []Context{testContext(0, SyntaxNDR), testContext(900, SyntaxNDR64), {ID: 3, Abstract: unknownSyntax, Transfer: []SyntaxID{SyntaxNDR}}}, Group: 4711})
	if want := []Result{accepted(SyntaxNDR), accepted(SyntaxNDR64), rejected(reasonAbstract)}; err != nil || !slices.Equal(res, want) {
		t.Fatalf("alter_context: %v, %v, want %v", res, err, want)
	}
	if c.Group != group || c.maxXmit != 4280 {
		t.Errorf("group %d, size %d, want %d and 4280", c.Group, c.maxXmit, group)
	}
	if got, failed := c.Call(900, opEcho, []byte("x")); failed != nil || string(got) != "x" {
		t.Errorf("call in the new context: %q, %v", got, failed)
	}
	if _, err = c.Call(3, opEcho, nil); err == nil {
		t.Error("call in a rejected context succeeds")
	}
	wantFault(t, err, FaultUnkIf)
	wantEcho(t, c)
	_, err = c.Alter(&Bind{Contexts: []Context{testContext(0, SyntaxNDR64)}})
	wantFault(t, err, FaultProto)
	wantClosed(t, c)
}

func TestAlterContextRefused(t *testing.T) {
	f := overTCP(t)
	c := f.dial()
	_, err := c.Alter(&Bind{Contexts: []Context{testContext(0, SyntaxNDR)}})
	wantFault(t, err, FaultProto)
	wantClosed(t, c)

	c = f.bound(Bind{})
	_, err = c.Alter(&Bind{})
	wantFault(t, err, FaultProto)
	wantClosed(t, c)
}

// TestTransferSyntax checks that the handler learns the syntax of the context that is called.
func TestTransferSyntax(t *testing.T) {
	f := overTCP(t)
	got := make(chan ndr.Format, 1)
	f2 := overTCP(t, func(c *Config) {
		c.Interfaces = []*Interface{{Name: "probe", ID: testID, Major: 1, NumOps: 1, Handler: handlerFunc(func(c *Call) error {
			got <- c.Format
			return nil
		})}}
	})
	f.addr = f2.addr
	c := f.bound(Bind{Contexts: []Context{testContext(0, SyntaxNDR)}})
	if _, err := c.Alter(&Bind{Contexts: []Context{testContext(1, SyntaxNDR64)}}); err != nil {
		t.Fatal(err)
	}
	for id, want := range []ndr.Format{{Syntax: ndr.NDR20, Version: 1}, {Syntax: ndr.NDR64, Version: 1}} {
		if _, err := c.Call(uint16(id), 0, nil); err != nil {
			t.Fatal(err)
		}
		if format := <-got; format != want {
			t.Errorf("context %d: format %+v, want %+v", id, format, want)
		}
	}
}

func mgmtContext(id uint16) Context {
	return Context{ID: id, Abstract: SyntaxID{ID: *uuid.MustParse("afa8bd80-7d8a-11c9-bef4-08002b102989"), Major: 1}, Transfer: []SyntaxID{SyntaxNDR}}
}

// handlerFunc is a Handler that never blocks.
type handlerFunc func(*Call) error

func (h handlerFunc) Serve(c *Call) error { return h(c) }
func (h handlerFunc) Blocks(uint16) bool  { return false }

// TestLargeBind checks that a bind with a large ticket is accepted and its memory released.
func TestLargeBind(t *testing.T) {
	f := overTCP(t)
	c := f.dial()
	token := make([]byte, 65000)
	one := Bind{Contexts: []Context{testContext(0, SyntaxNDR)}}
	c.Send(makeBind(ptBind, 1, &one, &secContext{typ: auth.TypeNTLM, level: auth.LevelPrivacy}, token))
	pdu, err := c.Receive()
	if err != nil || !slices.Equal(pdu, appendBindNak(nil, 1, nakInvalidToken)) {
		t.Errorf("large bind: %x, %v", pdu, err)
	}
	f = overTCP(t)
	c = f.bound(Bind{})
	c.Send(makeBind(ptAlter, 2, &Bind{Contexts: slices.Repeat([]Context{testContext(0, slices.Repeat([]SyntaxID{SyntaxNDR}, 200)...)}, 16)}, nil, nil))
	if _, _, err = c.bindAnswer(); err != nil {
		t.Fatal(err)
	}
	wantEcho(t, c)
	if n := f.srv.memory.used.Load(); n != 0 {
		t.Errorf("%d bytes are charged after a large alter_context", n)
	}
	f = overTCP(t, withLimits(Limits{Memory: 10000}))
	c = f.dial()
	c.Send(makeBind(ptBind, 1, &one, &secContext{typ: auth.TypeNTLM, level: auth.LevelPrivacy}, token))
	pdu, err = c.Receive()
	if err != nil || !slices.Equal(pdu, appendBindNak(nil, 1, nakLocalLimit)) {
		t.Errorf("large bind without memory: %x, %v", pdu, err)
	}
}

// TestBigEndian sends big-endian PDUs. The server responds in little endian.
func TestBigEndian(t *testing.T) {
	f := overTCP(t)
	c := f.dial()
	swap := func(pdu []byte, sizes ...int) []byte {
		pdu[4] = 0
		at := 8
		for _, size := range append([]int{2, 2, 4}, sizes...) {
			slices.Reverse(pdu[at : at+size])
			at += size
		}
		return pdu
	}
	syn := []int{4, 2, 2, 1, 1, 1, 1, 1, 1, 1, 1, 4}
	sizes := append([]int{2, 2, 4, 1, 1, 1, 1, 2, 1, 1}, append(syn, syn...)...)
	c.Send(swap(makeBind(ptBind, 0x01020304, &Bind{Contexts: []Context{testContext(0x0506, SyntaxNDR)}}, nil, nil), sizes...))
	res, _, err := c.bindAnswer()
	if err != nil || !slices.Equal(res, []Result{accepted(SyntaxNDR)}) {
		t.Fatalf("bind: %v, %v", res, err)
	}
	object := uuid.MustParse("01020304-0506-0708-090a-0b0c0d0e0f10")
	c.Send(swap(c.appendRequest(nil, flagFirst|flagLast, 0x0a0b0c0d, 0x0506, opWho, 0, object, nil), 4, 2, 2, 4, 2, 2))
	id, stub, err := c.ReceiveResponse()
	if want := "user= anonymous=true level=1 object=" + object.String(); err != nil || id != 0x0a0b0c0d || string(stub) != want {
		t.Errorf("call %x: %q, %v, want %q", id, stub, err, want)
	}
}
