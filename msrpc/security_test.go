package msrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc/auth"
)

// TestLayouts checks that a response has a 24-byte header and that a fault has no sec_trailer,
// because clients would read the ciphertext as the status.
func TestLayouts(t *testing.T) {
	f := overTCP(t)
	c := f.bound(ntlm(auth.LevelPrivacy))
	c.SendRequest(5, 0, opFault, nil, u32(0xdeadbeef))
	got, err := c.Receive()
	want := unhex(t, "05000303 10000000 2000 0000 05000000 20000000 0000 00 00 efbeadde 00000000")
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("fault %x, %v, want %x", got, err, want)
	}
	c.SendRequest(6, 0, 999, nil, nil)
	got, err = c.Receive()
	want = unhex(t, "05000323 10000000 2000 0000 06000000 20000000 0000 00 00 0200011c 00000000") // not executed
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("fault %x, %v, want %x", got, err, want)
	}
	wantEcho(t, c)

	c = f.bound(Bind{Contexts: []Context{testContext(0x0201, SyntaxNDR)}})
	c.SendRequest(7, 0x0201, opEcho, nil, []byte("abc"))
	got, err = c.Receive()
	want = unhex(t, "05000203 10000000 1b00 0000 07000000 03000000 0100 00 00 616263") // the low byte of p_cont_id
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("response %x, %v, want %x", got, err, want)
	}
}

// TestPadding: the stub of protected PDUs is padded to 16, the last fragment included, control PDUs
// to 4.
func TestPadding(t *testing.T) {
	f := overTCP(t)
	for _, level := range []auth.Level{auth.LevelIntegrity, auth.LevelPrivacy} {
		c := f.bound(ntlm(level))
		for _, n := range []int{0, 1, 16, 17, 20001} {
			c.CallID++
			c.SendRequest(c.CallID, 0, opLarge, nil, u32(uint32(n)))
			left := n
			for first := true; ; first = false {
				pdu, err := c.Receive()
				if err != nil {
					t.Fatal(err)
				}
				h, _ := parseHeader(pdu)
				tr, err := h.parseTrailer(pdu, requestSize)
				if err != nil || !tr.present || (tr.off-requestSize)%16 != 0 || tr.pad > 15 || tr.level != level || tr.ctxID != 7 || tr.typ != auth.TypeNTLM {
					t.Fatalf("%d bytes: trailer %+v, %v", n, tr, err)
				}
				if h.has(flagFirst) != first {
					t.Errorf("%d bytes: flags %x", n, h.flags)
				}
				if hint := int(binary.LittleEndian.Uint32(pdu[16:])); hint != left {
					t.Errorf("%d bytes: alloc_hint %d, want %d", n, hint, left)
				}
				part, err := c.unprotect(&h, pdu)
				if err != nil {
					t.Fatal(err)
				}
				if left -= len(part); h.has(flagLast) {
					break
				}
				if tr.pad != 0 || len(pdu) > maxFragSize {
					t.Errorf("fragment of %d bytes with padding %d before the last", len(pdu), tr.pad)
				}
			}
			if left != 0 {
				t.Errorf("%d bytes are missing", left)
			}
		}
	}

	b := ntlm(auth.LevelPrivacy)
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	token, _, _ := b.Auth.Init(nil)
	c := f.dial()
	c.Send(makeBind(ptBind, 1, &b, &secContext{typ: auth.TypeNTLM, level: auth.LevelPrivacy}, token))
	pdu, err := c.Receive()
	if err != nil {
		t.Fatal(err)
	}
	h, _ := parseHeader(pdu)
	if tr, err := h.parseTrailer(pdu, 26); err != nil || tr.off%4 != 0 || tr.pad > 3 {
		t.Errorf("bind_ack: trailer %+v, %v", tr, err)
	}
}

// A failed auth3 is reported in the response to the first request. A failed alter_context is
// reported at once.
func TestFailedLogon(t *testing.T) {
	f := overTCP(t)
	b := ntlm(auth.LevelPrivacy)
	b.Auth = auth.NewNTLMClient(testUser, "", "wrong")
	c := f.dial()
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	if _, err := c.Bind(&b); err != nil {
		t.Fatalf("bind: %v", err)
	}
	_, err := c.Call(0, opEcho, nil)
	wantFault(t, err, FaultAccessDenied)
	wantClosed(t, c)

	b = spnego(auth.LevelPrivacy)
	b.Auth = auth.NewSPNEGOClient("nobody", "", testPassword)
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	c = f.dial()
	_, err = c.Bind(&b)
	wantFault(t, err, FaultAccessDenied)
	wantClosed(t, c)
}

func TestUnfinishedLogon(t *testing.T) {
	f := overTCP(t)
	b := ntlm(auth.LevelPrivacy)
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	token, _, _ := b.Auth.Init(nil)
	c := f.dial()
	c.Send(makeBind(ptBind, 1, &b, &secContext{typ: auth.TypeNTLM, level: auth.LevelPrivacy}, token))
	if _, _, err := c.bindAnswer(); err != nil {
		t.Fatal(err)
	}
	_, err := c.Call(0, opEcho, nil)
	wantFault(t, err, FaultProto)
	wantClosed(t, c)
}

// TestEnforcement: the server enforces the level itself.
func TestEnforcement(t *testing.T) {
	f := overTCP(t)
	plain := func(c *Client) []byte {
		bare := Client{maxXmit: maxFragSize}
		return bare.appendRequest(nil, flagFirst|flagLast, 50, 0, opEcho, 0, nil, []byte("x"))
	}
	edited := func(at int, v byte) func(c *Client) []byte {
		return func(c *Client) []byte {
			pdu := c.appendRequest(nil, flagFirst|flagLast, 50, 0, opEcho, 0, nil, []byte("x"))
			pdu[len(pdu)-int(pdu[10])-trailerSize+at] = v
			return pdu
		}
	}
	for _, c := range []struct {
		name string
		bind Bind
		pdu  func(c *Client) []byte
		want Fault
	}{
		{"unprotected request, privacy", ntlm(auth.LevelPrivacy), plain, FaultAccessDenied},
		{"unprotected request, integrity", spnego(auth.LevelIntegrity), plain, FaultAccessDenied},
		{"lower level in the request", ntlm(auth.LevelPrivacy), edited(1, byte(auth.LevelIntegrity)), FaultAccessDenied},
		{"connect in the request", ntlm(auth.LevelPrivacy), edited(1, byte(auth.LevelConnect)), FaultAccessDenied},
		{"higher level in the request", ntlm(auth.LevelConnect), func(*Client) []byte {
			bare := Client{maxXmit: maxFragSize}
			pdu := bare.appendRequest(nil, flagFirst|flagLast, 50, 0, opEcho, 0, nil, make([]byte, 16))
			pdu = append(appendTrailer(pdu, 0, requestSize, 16, &secContext{id: 7, typ: auth.TypeNTLM, level: auth.LevelIntegrity}), make([]byte, 16)...)
			finishPDU(pdu, 16)
			return pdu
		}, FaultAccessDenied},
		{"other type in the request", ntlm(auth.LevelPrivacy), edited(0, auth.TypeSPNEGO), FaultAccessDenied},
		{"unknown security context", ntlm(auth.LevelPrivacy), edited(4, 8), FaultAccessDenied},
		{"changed padding length", ntlm(auth.LevelPrivacy), edited(2, 3), FaultSecPackage},
		{"changed reserved byte", ntlm(auth.LevelPrivacy), edited(3, 1), FaultSecPackage},
		{"changed signature", ntlm(auth.LevelIntegrity), func(c *Client) []byte {
			pdu := c.appendRequest(nil, flagFirst|flagLast, 50, 0, opEcho, 0, nil, []byte("x"))
			pdu[len(pdu)-int(pdu[10])+5] ^= 1 // the signature is random, so a fixed value may be no change
			return pdu
		}, FaultSecPackage},
		{"changed stub", ntlm(auth.LevelIntegrity), edited(-16, 'y'), FaultSecPackage},
		{"changed header", ntlm(auth.LevelIntegrity), func(c *Client) []byte {
			pdu := c.appendRequest(nil, flagFirst|flagLast, 50, 0, opEcho, 0, nil, []byte("x"))
			pdu[22] = opEchoWork
			return pdu
		}, FaultSecPackage},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := f.bound(c.bind)
			wantEcho(t, cl)
			cl.Send(c.pdu(cl))
			_, _, err := cl.ReceiveResponse()
			wantFault(t, err, c.want)
			wantClosed(t, cl)
		})
	}
}

// A replayed, reordered, modified or reflected PDU ends the connection, with every mechanism at
// every level.
func TestReplay(t *testing.T) {
	ticket, withKerberos := testTicket(t)
	f := overTCP(t, withKerberos)
	kerberos := func(typ uint8, client func(auth.ServiceTicket) auth.Initiator) func(auth.Level) Bind {
		return func(level auth.Level) Bind {
			return Bind{Auth: client(ticket), AuthType: typ, Level: level, AuthID: 7, Flags: PFCHeaderSign}
		}
	}
	request := func(c *Client, id uint32) []byte {
		return c.appendRequest(nil, flagFirst|flagLast, id, 0, opEcho, 0, nil, []byte("a stub that is long enough"))
	}
	for name, bind := range map[string]func(auth.Level) Bind{
		"NTLM": ntlm, "NTLM in SPNEGO": spnego,
		"Kerberos":           kerberos(auth.TypeKerberos, auth.NewKerberosClient),
		"Kerberos in SPNEGO": kerberos(auth.TypeSPNEGO, auth.NewSPNEGOKerberosClient),
	} {
		for _, level := range []auth.Level{auth.LevelPkt, auth.LevelIntegrity, auth.LevelPrivacy} {
			for what, hostile := range map[string]func(c *Client) []byte{
				"replayed": func(c *Client) []byte {
					pdu := request(c, 50)
					c.Send(pdu)
					if _, _, err := c.ReceiveResponse(); err != nil {
						t.Errorf("first: %v", err)
					}
					return pdu
				},
				"reordered": func(c *Client) []byte {
					request(c, 50)
					return request(c, 51)
				},
				"tampered": func(c *Client) []byte {
					pdu := request(c, 50)
					pdu[requestSize+3] ^= 4
					return pdu
				},
				"reflected": func(c *Client) []byte {
					c.Send(request(c, 50))
					pdu, err := c.Receive()
					if err != nil {
						t.Error(err)
						return nil
					}
					pdu[2] = byte(ptRequest)
					return pdu
				},
			} {
				t.Run(fmt.Sprint(name, " level ", level, " ", what), func(t *testing.T) {
					c := f.bound(bind(level))
					wantEcho(t, c)
					c.Send(hostile(c))
					_, _, err := c.ReceiveResponse()
					wantFault(t, err, FaultSecPackage)
					wantClosed(t, c)
				})
			}
		}
	}
}

// Calls below the interface's minimum level are denied. The connection stays usable for other
// interfaces.
func TestMinLevel(t *testing.T) {
	f := overTCP(t, func(c *Config) { c.Interfaces[0].MinLevel = auth.LevelPrivacy })
	both := []Context{testContext(0, SyntaxNDR), mgmtContext(1)}
	for name, b := range map[string]Bind{"none": {}, "connect": ntlm(auth.LevelConnect), "sign": ntlm(auth.LevelIntegrity), "spnego sign": spnego(auth.LevelIntegrity)} {
		t.Run(name, func(t *testing.T) {
			b.Contexts = both
			c := f.bound(b)
			for _, n := range []int{0, 20000} {
				_, err := c.Call(0, opEcho, make([]byte, n))
				wantFault(t, err, FaultAccessDenied)
			}
			_, err := c.Call(0, 999, nil) // does not reveal which opnums exist
			wantFault(t, err, FaultAccessDenied)
			if _, err = c.Call(1, mgmtIsListening, nil); err != nil {
				t.Errorf("mgmt: %v", err)
			}
		})
	}
	wantEcho(t, f.bound(ntlm(auth.LevelPrivacy)))
}

func TestAnonymous(t *testing.T) {
	b := ntlm(auth.LevelPrivacy)
	b.Auth = auth.NewNTLMClient("", "", "")
	c := overTCP(t).bound(b)
	_, err := c.Call(0, opEcho, nil)
	wantFault(t, err, FaultAccessDenied)

	b.Auth = auth.NewNTLMClient("", "", "")
	c = overTCP(t, func(c *Config) { c.Interfaces[0].AllowAnonymous = true }).bound(b)
	got, err := c.Call(0, opWho, nil)
	if want := "user= anonymous=true level=6 object=00000000-0000-0000-0000-000000000000"; err != nil || string(got) != want {
		t.Errorf("%q, %v, want %q", got, err, want)
	}
}

// A connection can have several security contexts, selected by auth_context_id.
func TestSecurityContexts(t *testing.T) {
	f := overTCP(t)
	c := f.bound(Bind{})
	contexts := []Context{testContext(0, SyntaxNDR)}
	bare, signed, sealed := c.sec, (*secContext)(nil), (*secContext)(nil)
	for id, b := range []Bind{ntlm(auth.LevelIntegrity), spnego(auth.LevelPrivacy)} {
		b.Contexts, b.AuthID = contexts, uint32(id)
		if _, err := c.Alter(&b); err != nil {
			t.Fatal(err)
		}
		signed, sealed = sealed, c.sec
	}
	for _, use := range []struct {
		sec  *secContext
		want string
	}{
		{sealed, "user=admin anonymous=false level=6"},
		{signed, "user=admin anonymous=false level=5"},
		{bare, "user= anonymous=true level=1"}, // unauthenticated, like the bind
		{sealed, "user=admin anonymous=false level=6"},
	} {
		c.sec = use.sec
		if got, err := c.Call(0, opWho, nil); err != nil || !bytes.HasPrefix(got, []byte(use.want)) {
			t.Errorf("%q, %v, want %q", got, err, use.want)
		}
	}
	c.sec = sealed
	b := ntlm(auth.LevelIntegrity)
	b.Contexts, b.AuthID = contexts, 1
	_, err := c.Alter(&b) // a second handshake
	wantFault(t, err, FaultAccessDenied)
	wantClosed(t, c)
}

func TestLimitOfSecurityContexts(t *testing.T) {
	f := overTCP(t, withLimits(Limits{Security: 3}))
	c := f.bound(ntlm(auth.LevelIntegrity))
	for id := range uint32(3) {
		b := ntlm(auth.LevelIntegrity)
		b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, id
		_, err := c.Alter(&b)
		if id < 2 && err != nil {
			t.Fatal(err)
		}
		if id == 2 {
			wantFault(t, err, FaultProto)
		}
	}
	if n := f.srv.memory.used.Load(); n != 2*secCost {
		t.Errorf("%d bytes are charged for security contexts, want %d", n, 2*secCost)
	}
}

// TestManySecurityContexts: clients make up to 1,000 ([MS-RPCE] 3.3.1.5.4).
func TestManySecurityContexts(t *testing.T) {
	c := overTCP(t).bound(ntlm(auth.LevelIntegrity))
	for id := range uint32(1000) {
		b := ntlm(auth.LevelIntegrity)
		b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, 100+id
		if _, err := c.Alter(&b); err != nil {
			t.Fatalf("context %d: %v", id, err)
		}
	}
	wantEcho(t, c)
}

// At connect level, a token in a request is ignored. With two security contexts, a request must
// have one ([MS-RPCE] 3.3.1.5.4).
func TestConnectLevel(t *testing.T) {
	f := overTCP(t)
	c := f.bound(ntlm(auth.LevelConnect))
	const who = "user=admin anonymous=false level=2"
	if got, err := c.Call(0, opWho, nil); err != nil || !bytes.HasPrefix(got, []byte(who)) {
		t.Errorf("%q, %v", got, err)
	}
	with := func() []byte {
		pdu := c.appendRequest(nil, flagFirst|flagLast, 50, 0, opWho, 0, nil, nil)
		pdu = append(appendTrailer(pdu, 0, requestSize, 16, &secContext{id: 7, typ: auth.TypeNTLM, level: auth.LevelConnect}), make([]byte, 16)...)
		finishPDU(pdu, 16)
		return pdu
	}
	c.Send(with())
	if _, got, err := c.ReceiveResponse(); err != nil || !bytes.HasPrefix(got, []byte(who)) {
		t.Errorf("with a token: %q, %v", got, err)
	}
	b := ntlm(auth.LevelConnect)
	b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, 8
	if _, err := c.Alter(&b); err != nil {
		t.Fatal(err)
	}
	c.Send(with())
	if _, got, err := c.ReceiveResponse(); err != nil || !bytes.HasPrefix(got, []byte(who)) {
		t.Errorf("with two security contexts: %q, %v", got, err)
	}
	_, err := c.Call(0, opWho, nil)
	wantFault(t, err, FaultAccessDenied)
	wantClosed(t, c)
}

// TestAuth3Refused checks the answers to misplaced auth3 PDUs.
func TestAuth3Refused(t *testing.T) {
	f := overTCP(t)
	sec := &secContext{id: 7, typ: auth.TypeNTLM, level: auth.LevelPrivacy}
	padded := makeAuth3(9, sec, []byte("token"))
	padded[len(padded)-len("token")-trailerSize+2] = 1
	empty := appendHeader(nil, ptAuth3, flagFirst|flagLast, 9)
	finishPDU(empty, 0)
	for _, c := range []struct {
		name string
		pdu  []byte
		want Fault
	}{
		{"no handshake", makeAuth3(9, sec, []byte("token")), FaultProto},
		{"no token", empty, FaultProto},
		{"too much padding", padded, FaultNoMemory},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := f.bound(Bind{})
			cl.Send(c.pdu)
			_, _, err := cl.ReceiveResponse()
			wantFault(t, err, c.want)
			wantClosed(t, cl)
		})
	}
}

// A faulted call does not end the connection, with or without protection.
func TestSurvivesFaults(t *testing.T) {
	f := overTCP(t)
	for name, b := range map[string]Bind{"plain": {}, "sealed": ntlm(auth.LevelPrivacy)} {
		t.Run(name, func(t *testing.T) {
			c := f.bound(b)
			for _, fault := range []struct {
				ctx, op uint16
				stub    []byte
				want    Fault
			}{
				{0, opFault, u32(uint32(FaultBadStub)), FaultBadStub},
				{0, opFault, u32(uint32(FaultInvalidTag)), FaultInvalidTag},
				{0, opFault, u32(0), FaultUnspec}, // 0 is not a valid fault ([MS-RPCE] 3.3.3.5.1)
				{0, opPanic, nil, FaultUnspec},
				{0, opFail, nil, FaultUnspec},
				{0, numTestOps, nil, FaultOpRange},
				{0, 0xffff, nil, FaultOpRange},
				{0, numTestOps, make([]byte, 20000), FaultOpRange},
				{5, opEcho, nil, FaultUnkIf},
				{5, opEcho, make([]byte, 20000), FaultUnkIf},
				{0, opUse, make([]byte, 20), FaultContextMismatch},
			} {
				_, err := c.Call(fault.ctx, fault.op, fault.stub)
				wantFault(t, err, fault.want)
				wantEcho(t, c)
			}
		})
	}
}

func TestErrorsOfFault(t *testing.T) {
	if err := error(FaultBadStub); err.Error() != "rpc fault 0x000006f7 (bad stub data)" || !errors.Is(err, FaultBadStub) {
		t.Error(err)
	}
	if err := Fault(1); err.Error() != "rpc fault 0x00000001" {
		t.Error(err)
	}
}

// A logon ends when its ticket or account does, even if a handle keeps the connection open. The
// next call is refused without being executed.
func TestLogonEnds(t *testing.T) {
	const long = 3 * time.Second // more than a tick of the server's clock
	for name, tt := range map[string]struct {
		change func(*auth.Users) error
		after  time.Duration
		ticket bool
		ends   bool
	}{
		"removed":          {change: func(u *auth.Users) error { return u.Remove(testUser) }, after: long, ends: true},
		"another password": {change: func(u *auth.Users) error { return u.SetPassword(testUser, "other") }, after: long, ends: true},
		"another account":  {change: func(u *auth.Users) error { return u.Remove("other") }, after: long},
		"days later":       {after: 48 * time.Hour},
		"ticket":           {ticket: true, after: 50 * time.Minute},
		"expired ticket":   {ticket: true, after: 70 * time.Minute, ends: true},
	} {
		t.Run(name, func(t *testing.T) {
			users, err := auth.CreateUsers(filepath.Join(t.TempDir(), "users.json"))
			if err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{testUser, "other"} {
				if _, err := users.Add(name, testPassword, []string{auth.SIDAdministrators}); err != nil {
					t.Fatal(err)
				}
			}
			synctest.Test(t, func(t *testing.T) {
				b := ntlm(auth.LevelPrivacy)
				opt := func(c *Config) { c.Mechanisms[auth.TypeNTLM] = auth.NewNTLM(users, auth.Target{NetBIOSName: "NODE1"}) }
				if tt.ticket {
					var ticket auth.ServiceTicket
					ticket, opt = testTicket(t)
					b.Auth, b.AuthType = auth.NewKerberosClient(ticket), auth.TypeKerberos
				}
				c := overPipes(t, opt).bound(b)
				if _, err := c.Call(0, opOpen, []byte("h")); err != nil {
					t.Fatal(err)
				}
				if tt.change != nil {
					if err := tt.change(users); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(tt.after)
				if !tt.ends {
					wantEcho(t, c)
					return
				}
				_, err := c.Call(0, opEcho, nil)
				wantFault(t, err, FaultSecPackage)
				wantClosed(t, c)
			})
		})
	}
}
