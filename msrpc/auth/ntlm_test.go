package auth

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"strings"
	"sync"
	"testing"
)

func unhex(tb testing.TB, s string) []byte {
	tb.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func wantHex(t *testing.T, what string, got []byte, want string) {
	t.Helper()
	if !bytes.Equal(got, unhex(t, want)) {
		t.Errorf("%s is %x, want %s", what, got, want)
	}
}

// The messages of [MS-NLMP] 4.2.4.3.
const (
	vectorChallenge = `4e544c4d53535000020000000c000c003800000033828ae20123456789abcdef
		00000000000000002400240044000000060070170000000f53006500720076006500720002000c0044006f006d0061006900
		6e0001000c0053006500720076006500720000000000`
	vectorAuthenticate = `4e544c4d535350000300000018001800 6c00000054005400840000000c000c00
		48000000080008005400000010001000 5c00000010001000d8000000358288e2
		0501280a0000000f44006f006d006100 69006e00550073006500720043004f00
		4d005000550054004500520086c35097 ac9cec102554764a57cccc19aaaaaaaa
		aaaaaaaa68cd0ab851e51c96aabc927b ebef6a1c010100000000000000000000
		00000000aaaaaaaaaaaaaaaa00000000 02000c0044006f006d00610069006e00
		01000c00530065007200760065007200 0000000000000000c5dad2544fc97990
		94ce1ce90bc9d03e`
)

// [MS-NLMP] 4.2.4: key derivation, response, messages and a sealed message.
func TestSpecificationVectors(t *testing.T) {
	hash := ntHash("Password")
	user, domain := utf16le("User"), utf16le("Domain")
	key := ntowfv2(hash, user, domain)
	wantHex(t, "NTOWFv2", key[:], "0c868a403bfd7a93a3001ef22ef02e3f")

	server := [8]byte{0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef}
	client := [8]byte(bytes.Repeat([]byte{0xaa}, 8))
	info := appendAV(nil, avNetBIOSDom, domain)
	info = appendAV(info, avNetBIOSName, utf16le("Server"))
	info = appendAV(info, avEnd, nil)
	nt, base := ntlmv2Response(hash, user, domain, server, client, 0, info)
	wantHex(t, "NTProofStr", nt[:16], "68cd0ab851e51c96aabc927bebef6a1c")
	wantHex(t, "SessionBaseKey", base[:], "8de40ccadbc14a82f15cb0ad0de95ca3")
	random := [16]byte(bytes.Repeat([]byte{0x55}, 16))
	encrypted := rc4Key(base, random)
	wantHex(t, "EncryptedRandomSessionKey", encrypted[:], "c5dad2544fc9799094ce1ce90bc9d03e")

	challenge := appendChallenge(nil, 0xe28a8233, server, utf16le("Server"), info)
	copy(challenge[48:], []byte{6, 0, 0x70, 0x17}) // the example's version
	wantHex(t, "CHALLENGE_MESSAGE", challenge, vectorChallenge)
	sent := unhex(t, vectorAuthenticate)
	if !bytes.Equal(sent[0x84:0x84+0x54], nt) {
		t.Error("response in the AUTHENTICATE_MESSAGE differs")
	}

	a := resume(t, testNTLM(), nil, challenge)
	if _, done, err := a.Accept(sent); err != nil || !done {
		t.Fatalf("the example's AUTHENTICATE_MESSAGE: done %v, %v", done, err)
	}
	c := newNTLMContext(Identity{}, 0xe2888235, random, true, false)
	plain := unhex(t, "50006c00610069006e007400650078007400")
	pdu := bytes.Clone(plain)
	sig := c.Seal(nil, pdu, 0, len(pdu))
	wantHex(t, "sealed data", pdu, "54e50165bf1936dc996020c1811b0f06fb5f")
	wantHex(t, "signature", sig, "010000007fb38ec5c55d497600000000")
	if err := a.Context().Unseal(pdu, 0, len(pdu), sig); err != nil || !bytes.Equal(pdu, plain) {
		t.Errorf("unseal: %v, %q", err, pdu)
	}
}

// Without key exchange the checksum is not encrypted, [MS-NLMP] 3.4.4.2.
func TestSignatureWithoutKeyExchange(t *testing.T) {
	key := [16]byte(bytes.Repeat([]byte{0x55}, 16))
	c := newNTLMContext(Identity{}, flagSign|flagSeal|flag128, key, true, false)
	sig := c.Seal(nil, unhex(t, "50006c00610069006e007400650078007400"), 0, 18)
	wantHex(t, "signature", sig, "0100000070352851f256430900000000")
}

func pair(t *testing.T) (client, server Context) {
	t.Helper()
	c, a := NewNTLMClient("admin", "", "Passw0rd!"), testNTLM().New()
	if err := handshake(c, a); err != nil {
		t.Fatal(err)
	}
	return c.Context(), a.Context()
}

// Every changed bit is noticed, in the signature, the header, the stub and the trailer.
func TestTamperedMessage(t *testing.T) {
	for _, seal := range []bool{true, false} {
		for bit := 0; bit < 8*(24+40+8+16); bit++ {
			client, server := pair(t)
			pdu := bytes.Repeat([]byte{0x41}, 24+40+8)
			protect, open := client.Sign, server.Verify
			if seal {
				protect, open = client.Seal, server.Unseal
			}
			pdu = protect(pdu, pdu, 24, 64) // the signature follows the PDU
			pdu[bit/8] ^= 1 << (bit % 8)
			if err := open(pdu[:72], 24, 64, pdu[72:]); !errors.Is(err, ErrSignature) {
				t.Fatalf("seal %v: bit %d changed: %v", seal, bit, err)
			}
		}
	}
}

func TestSignatureOfWrongLength(t *testing.T) {
	client, server := pair(t)
	pdu := make([]byte, 40)
	sig := client.Sign(nil, pdu, 24, 32)
	for _, bad := range [][]byte{nil, sig[:15], append(bytes.Clone(sig), 0), make([]byte, 16)} {
		if err := server.Verify(pdu, 24, 32, bad); !errors.Is(err, ErrSignature) {
			t.Errorf("signature of %d bytes: %v", len(bad), err)
		}
	}
}

func TestReplayAndReorder(t *testing.T) {
	type message struct{ pdu, sig []byte }
	send := func(c Context, n int) (list []message) {
		for range n {
			pdu := make([]byte, 64)
			sig := c.Seal(nil, pdu, 24, 56)
			list = append(list, message{pdu, sig})
		}
		return list
	}
	open := func(c Context, m message) error { return c.Unseal(bytes.Clone(m.pdu), 24, 56, m.sig) }

	client, server := pair(t)
	m := send(client, 3)
	if err := open(server, m[0]); err != nil {
		t.Fatal(err)
	}
	if err := open(server, m[0]); !errors.Is(err, ErrSignature) {
		t.Errorf("replay: %v", err)
	}
	client, server = pair(t)
	m = send(client, 3)
	if err := open(server, m[1]); !errors.Is(err, ErrSignature) {
		t.Errorf("first message left out: %v", err)
	}
	client, _ = pair(t)
	m = send(client, 1)
	if err := open(client, m[0]); !errors.Is(err, ErrSignature) {
		t.Errorf("message reflected to its sender: %v", err)
	}
	client, server = pair(t)
	signed := make([]byte, 64)
	sig := client.Sign(nil, signed, 24, 56)
	if err := server.Unseal(signed, 24, 56, sig); !errors.Is(err, ErrSignature) {
		t.Errorf("signed message taken for a sealed one: %v", err)
	}
}

// The header is always signed, whether or not header signing was negotiated.
func TestEmptyStubIsSealed(t *testing.T) {
	client, server := pair(t)
	for range 3 {
		pdu := make([]byte, 32)
		sig := client.Seal(nil, pdu, 24, 24)
		if err := server.Unseal(pdu, 24, 24, sig); err != nil {
			t.Fatal(err)
		}
	}
}

// tokens runs a handshake up to the client's last token.
func tokens(tb testing.TB, mech *NTLM, user, domain, password string) (a *ntlmAcceptor, last []byte) {
	tb.Helper()
	a = mech.New().(*ntlmAcceptor)
	c := NewNTLMClient(user, domain, password)
	first, _, err := c.Init(nil)
	if err != nil {
		tb.Fatal(err)
	}
	challenge, _, err := a.Accept(first)
	if err != nil {
		tb.Fatal(err)
	}
	if last, _, err = c.Init(challenge); err != nil {
		tb.Fatal(err)
	}
	return a, last
}

// Names are used as the client spelled them, in any letter case and with any domain.
func TestNamesAsTheClientSentThem(t *testing.T) {
	for _, user := range []string{"admin", "ADMIN", "aDmIn"} {
		for _, domain := range []string{"", "WORKGROUP", "demo", "NODE1", "ünbekannt"} {
			a, last := tokens(t, testNTLM(), user, domain, "Passw0rd!")
			if _, _, err := a.Accept(last); err != nil {
				t.Fatalf(`%s\%s: %v`, domain, user, err)
			}
			if id := a.Context().Identity(); id.User != user || id.Domain != domain {
				t.Errorf("identity %+v", id)
			}
		}
	}
}

// A client that names a domain but leaves it out of the key is accepted, [MS-NLMP] 3.2.5.1.2.
func TestDomainLeftOutOfTheKey(t *testing.T) {
	a, _ := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
	user := utf16le("admin")
	info := appendAV(nil, avEnd, nil)
	nt, base := ntlmv2Response(ntHash("Passw0rd!"), user, nil, a.challenge, [8]byte{1}, 0, info)
	key := rc4Key(base, [16]byte{2})
	msg := authenticate{nt: nt, user: user, domain: utf16le("OTHER"), key: key[:], flags: a.flags}
	if _, done, err := a.Accept(msg.marshal()); err != nil || !done {
		t.Errorf("done %v, %v", done, err)
	}
}

// Arbitrary offsets and lengths do no harm.
func TestOffsetsAreChecked(t *testing.T) {
	for field := 12; field <= 52; field += 8 {
		for _, v := range []struct {
			n   uint16
			off uint32
		}{{16, 0xffffffff}, {0xffff, 64}, {1, 0x7fffffff}, {16, 0}, {16, 63}, {0xffff, 0xfffffff0}} {
			a, last := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
			binary.LittleEndian.PutUint16(last[field:], v.n)
			binary.LittleEndian.PutUint32(last[field+4:], v.off)
			if _, _, err := a.Accept(last); !errors.Is(err, ErrToken) {
				t.Errorf("field at %d: %d bytes at %#x: %v", field, v.n, v.off, err)
			}
		}
	}
	for n := range 88 {
		a, last := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
		if _, _, err := a.Accept(last[:n]); !errors.Is(err, ErrToken) {
			t.Errorf("cut to %d bytes: %v", n, err)
		}
	}
}

// An announced MIC is checked, but a MIC is not required: impacket sends none.
func TestMIC(t *testing.T) {
	a, last := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
	last[micOffset] ^= 1
	_, _, err := a.Accept(last)
	wantReason(t, err, ReasonMIC)

	a, last = tokens(t, testNTLM(), "admin", "", "Passw0rd!")
	a.negotiateMsg[13] ^= 0x20 // as if a flag of the first message was changed in transit
	_, _, err = a.Accept(last)
	wantReason(t, err, ReasonMIC)

	a, last = tokens(t, testNTLM(), "admin", "", "Passw0rd!")
	at := bytes.Index(last, []byte{6, 0, 4, 0, 2, 0, 0, 0})
	last[at+4] = 0 // the response covers the MIC flag
	_, _, err = a.Accept(last)
	wantReason(t, err, ReasonWrongPassword)
}

// AllowUnsealedAnonymous accepts an anonymous client below packet privacy only. Without extended
// session security its context protects nothing.
func TestUnsealedAnonymous(t *testing.T) {
	mech := testNTLM()
	mech.AllowUnsealedAnonymous = true
	for _, level := range []Level{0, LevelConnect, LevelPkt, LevelIntegrity, LevelPrivacy} {
		for _, without := range []uint32{0, flagExtended, flag128} {
			a, last := tokens(t, mech, "", "", "")
			a.demand(level)
			binary.LittleEndian.PutUint32(last[60:], clientFlags&^without)
			_, _, err := a.Accept(last)
			if level == 0 || level == LevelPrivacy {
				wantReason(t, err, ReasonAnonymous)
			} else if err != nil || a.Context().Allows(LevelPkt) != (without == 0) {
				t.Errorf("level %d without flags %#x: wrong protection, or error %v", level, without, err)
			}
		}
	}
}

func TestWeakSecurityRefused(t *testing.T) {
	negotiate := func(flags uint32) []byte {
		msg := binary.LittleEndian.AppendUint32([]byte(ntlmSignature), typeNegotiate)
		return append(binary.LittleEndian.AppendUint32(msg, flags), make([]byte, 16)...)
	}
	for _, without := range []uint32{flagUnicode, flagExtended, flag128} {
		_, _, err := testNTLM().New().Accept(negotiate(clientFlags &^ without))
		wantReason(t, err, ReasonWeak)
	}
	for _, without := range []uint32{flagExtended, flag128} { // withdrawn in the last message
		a, last := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
		binary.LittleEndian.PutUint32(last[60:], clientFlags&^without)
		_, _, err := a.Accept(last)
		wantReason(t, err, ReasonWeak)
	}
	// Only the features that both sides request are allowed.
	a, last := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
	a.flags &^= flagSeal
	if _, _, err := a.Accept(last); err != nil || a.Context().Allows(LevelPrivacy) {
		t.Errorf("privacy without NTLMSSP_NEGOTIATE_SEAL of both sides, %v", err)
	}
}

func TestResponsesThatAreNotV2(t *testing.T) {
	for name, c := range map[string]struct {
		lm, nt []byte
		reason Reason
	}{
		"NTLMv1":            {make([]byte, 24), make([]byte, 24), ReasonNTLMv1},
		"LM only":           {make([]byte, 24), nil, ReasonNTLMv1},
		"LMv2 only":         {bytes.Repeat([]byte{7}, 24), nil, ReasonNTLMv1},
		"nothing":           {nil, nil, ReasonNTLMv1},
		"one byte":          {nil, []byte{1}, ReasonNTLMv1},
		"short v2":          {nil, append(make([]byte, 16), 1, 1, 0, 0, 0, 0, 0, 0, 0), ""},
		"v2 of version 2":   {nil, append(append(make([]byte, 16), 2, 1), make([]byte, 60)...), ""},
		"v2 without an end": {nil, append(append(make([]byte, 16), 1, 1), bytes.Repeat([]byte{1}, 60)...), ""},
	} {
		a, _ := tokens(t, testNTLM(), "admin", "", "Passw0rd!")
		msg := authenticate{lm: c.lm, nt: c.nt, user: utf16le("admin"), key: make([]byte, 16), flags: a.flags}
		_, _, err := a.Accept(msg.marshal())
		if c.reason != "" {
			wantReason(t, err, c.reason)
		} else if !errors.Is(err, ErrToken) {
			t.Errorf("%s: %v", name, err)
		}
	}
	// An empty user name with a response is not anonymous.
	mech := testNTLM()
	mech.AllowAnonymous = true
	a, last := tokens(t, mech, "", "", "guess")
	_, _, err := a.Accept(last)
	wantReason(t, err, ReasonUnknownUser)
	a, _ = tokens(t, mech, "", "", "guess")
	nt, _ := ntlmv2Response(ntHash("guess"), nil, nil, a.challenge, [8]byte{}, 0, appendAV(nil, avEnd, nil))
	_, _, err = a.Accept((&authenticate{nt: nt, key: make([]byte, 16), flags: a.flags}).marshal())
	wantReason(t, err, ReasonUnknownUser)
}

func TestSessionKeyOfWrongLength(t *testing.T) {
	for _, password := range []string{"Passw0rd!", "wrong"} { // the result must be the same for both
		for _, n := range []int{0, 8, 15, 17} {
			a, _ := tokens(t, testNTLM(), "admin", "", password)
			user := utf16le("admin")
			nt, _ := ntlmv2Response(ntHash(password), user, nil, a.challenge, [8]byte{}, 0, appendAV(nil, avEnd, nil))
			msg := authenticate{nt: nt, user: user, key: make([]byte, n), flags: a.flags}
			if _, _, err := a.Accept(msg.marshal()); !errors.Is(err, ErrToken) {
				t.Errorf("key of %d bytes, password %s: %v", n, password, err)
			}
		}
	}
}

func TestLongTokensRefused(t *testing.T) {
	first := append(binary.LittleEndian.AppendUint32([]byte(ntlmSignature), typeNegotiate), 0xff, 0xff, 0xff, 0xff)
	if _, _, err := testNTLM().New().Accept(append(first, make([]byte, maxNegotiate)...)); !errors.Is(err, ErrToken) {
		t.Errorf("long negotiate message: %v", err)
	}
	a, last := tokens(t, testNTLM(), strings.Repeat("x", maxName+1), "", "p")
	if _, _, err := a.Accept(last); !errors.Is(err, ErrToken) {
		t.Errorf("long name: %v", err)
	}
	a, last = tokens(t, testNTLM(), "admin", "", "Passw0rd!")
	last[36]-- // half a character less
	if _, _, err := a.Accept(last); !errors.Is(err, ErrToken) {
		t.Errorf("name of odd length: %v", err)
	}
}

// The client validates the server's challenge just as strictly.
func TestClientChecksTheChallenge(t *testing.T) {
	good := unhex(t, vectorChallenge)
	for name, change := range map[string]func([]byte) []byte{
		"short":      func(b []byte) []byte { return b[:47] },
		"type":       func(b []byte) []byte { b[8] = 3; return b },
		"no 128 bit": func(b []byte) []byte { b[23] &^= 0x20; return b },
		"offset":     func(b []byte) []byte { b[47] = 0xff; return b },
		"no end":     func(b []byte) []byte { b[40] -= 4; return b },
	} {
		c := NewNTLMClient("User", "Domain", "Password")
		if _, _, err := c.Init(nil); err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.Init(change(bytes.Clone(good))); !errors.Is(err, ErrToken) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUpperRune(t *testing.T) {
	for in, want := range map[rune]rune{
		'a': 'A', 'Z': 'Z', '1': '1', 'ä': 'Ä', 'ß': 'ß', 'ÿ': 'Ÿ', 'я': 'Я',
		'µ': 'µ', 'ı': 'ı', 'ſ': 'ſ', 0x10428: 0x10428, 0xd801: 0xd801,
	} {
		if got := upperRune(in); got != want {
			t.Errorf("%q becomes %q, want %q", in, got, want)
		}
	}
}

func TestSealAllocatesNothing(t *testing.T) {
	client, server := pair(t)
	pdu := make([]byte, 256+32, 512)
	if n := testing.AllocsPerRun(200, func() {
		sig := client.Seal(pdu, pdu, 24, len(pdu)-8)[len(pdu):]
		if err := server.Unseal(pdu, 24, len(pdu)-8, sig); err != nil {
			panic(err)
		}
		sig = server.Sign(pdu, pdu, 24, len(pdu)-8)[len(pdu):]
		if err := client.Verify(pdu, 24, len(pdu)-8, sig); err != nil {
			panic(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations for two messages", n)
	}
}

// An unknown user costs the same work as a known one. The test counts allocations, because timing
// is noisy.
func TestUnknownUserCostsTheSame(t *testing.T) {
	cost := func(user string) float64 {
		a, last := tokens(t, testNTLM(), user, "DEMO", "wrong")
		return testing.AllocsPerRun(50, func() {
			again := *a
			if _, _, err := again.Accept(last); !errors.Is(err, ErrLogonFailed) {
				panic(err)
			}
		})
	}
	if known, unknown := cost("admin"), cost("adnim"); known != unknown {
		t.Errorf("%v allocations for a known user, %v for an unknown one", known, unknown)
	}
}

// One goroutine sends while another receives; meant for the race detector.
func TestBothDirectionsAtOnce(t *testing.T) {
	client, server := pair(t)
	type message struct{ pdu, sig []byte }
	send := func(c Context) <-chan message {
		out := make(chan message)
		go func() {
			defer close(out)
			for range 50 {
				pdu := make([]byte, 64)
				sig := c.Seal(nil, pdu, 24, 56)
				out <- message{pdu, sig}
			}
		}()
		return out
	}
	toServer, toClient := send(client), send(server)
	var wg sync.WaitGroup
	for c, in := range map[Context]<-chan message{client: toClient, server: toServer} {
		wg.Go(func() {
			for m := range in {
				if err := c.Unseal(m.pdu, 24, 56, m.sig); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
}

// askedFor is a domain that knows alice and records the users it is asked about.
type askedFor []string

func (a *askedFor) Logon(l *NetworkLogon) (*Identity, [16]byte, error) {
	*a = append(*a, l.User)
	if l.User != "alice" {
		return nil, [16]byte{}, ReasonUnknownUser
	}
	key := ntowfv2(ntHash("old"), utf16le(l.User), utf16le(l.Domain))
	return &Identity{SID: "S-1-5-21-7-8-9-1105"}, hmacMD5(key[:], l.NT[:16]), nil
}

// A wrong password for a local account does not count against the domain account of the same name,
// but takes as long as any other.
func TestWhomTheDomainIsAskedFor(t *testing.T) {
	for _, tt := range []struct{ user, domain, password, asked string }{
		{"admin", "", "old", impossibleUser},
		{"admin", "WORKGROUP", "old", impossibleUser},
		{"admin", "NODE1", "old", ""},
		{"admin", ".", "old", ""},
		{"admin", "demo", "old", "admin"},
		{"admin", "demo.test", "old", "admin"},
		{"admin", "DEMO", "Passw0rd!", ""},
		{"gone", "DEMO", "Passw0rd!", ""},
		{"stranger", "", "old", "stranger"},
		{"alice", "OTHER", "old", "alice"},
	} {
		var asked askedFor
		mech := testNTLM()
		mech.Authority = &asked
		a, last := tokens(t, mech, tt.user, tt.domain, tt.password)
		_, _, err := a.Accept(last)
		if ok := tt.password == "Passw0rd!" && tt.user == "admin" || tt.user == "alice"; ok != (err == nil) {
			t.Errorf(`%s\%s: %v`, tt.domain, tt.user, err)
		}
		if got := strings.Join(asked, " "); got != tt.asked {
			t.Errorf(`%s\%s: the domain is asked for %q, want %q`, tt.domain, tt.user, got, tt.asked)
		}
		if err == nil && tt.user == "alice" && a.Context().Identity().Ended == nil {
			t.Error("the word of the domain counts for ever")
		}
	}
}

// If no domain is configured, the logged reason explains what domain users need.
func TestUserOfNoDomain(t *testing.T) {
	for domain, want := range map[string]Reason{"CORP": ReasonNoDomain, "": ReasonUnknownUser, "node1": ReasonUnknownUser} {
		a, last := tokens(t, testNTLM(), "alice", domain, "secret")
		var logon *LogonError
		if _, _, err := a.Accept(last); !errors.As(err, &logon) || logon.Reason != want {
			t.Errorf(`%s\alice: %v`, domain, err)
		}
	}
}
