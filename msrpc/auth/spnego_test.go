package auth

import (
	"bytes"
	"encoding/asn1"
	"errors"
	"testing"
)

func spnegoAcceptorOf(mech *NTLM) *spnegoAcceptor { return NewSPNEGO(mech).New().(*spnegoAcceptor) }

func initToken(tb testing.TB, token []byte, oids ...string) []byte {
	tb.Helper()
	list, err := mechList(oids...)
	if err != nil {
		tb.Fatal(err)
	}
	b, err := marshalInit(list, token)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func negotiateToken(tb testing.TB) []byte {
	tb.Helper()
	b, _, err := NewNTLMClient("admin", "", "Passw0rd!").Init(nil)
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func accept(t *testing.T, a Acceptor, token []byte) *negTokenResp {
	t.Helper()
	reply, _, err := a.Accept(token)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := parseResp(reply)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// negState is present even when it is 0, and supportedMech is a bare OID. The test decodes with a
// different library than the encoder uses.
func TestRespAsClientsReadIt(t *testing.T) {
	type resp struct {
		State asn1.Enumerated       `asn1:"explicit,tag:0"`
		Mech  asn1.ObjectIdentifier `asn1:"optional,explicit,tag:1"`
		Token []byte                `asn1:"optional,explicit,tag:2"`
		MIC   []byte                `asn1:"optional,explicit,tag:3"`
	}
	decode := func(b []byte) (r resp) {
		t.Helper()
		if rest, err := asn1.UnmarshalWithParams(b, &r, "explicit,tag:1"); err != nil || len(rest) != 0 {
			t.Fatalf("%x: %v, %d bytes more", b, err, len(rest))
		}
		return r
	}
	a, c := spnegoAcceptorOf(testNTLM()), NewSPNEGOClient("admin", "", "Passw0rd!")
	first, _, err := c.Init(nil)
	if err != nil {
		t.Fatal(err)
	}
	challenge, _, err := a.Accept(first)
	if err != nil {
		t.Fatal(err)
	}
	r := decode(challenge)
	if r.State != stateIncomplete || r.Mech.String() != "1.3.6.1.4.1.311.2.2.10" || r.MIC != nil ||
		!bytes.HasPrefix(r.Token, []byte(ntlmSignature)) {
		t.Errorf("first answer %+v", r)
	}
	last, _, err := c.Init(challenge)
	if err != nil {
		t.Fatal(err)
	}
	final, done, err := a.Accept(last)
	if err != nil || !done {
		t.Fatalf("done %v, %v", done, err)
	}
	if r = decode(final); r.State != stateCompleted || r.Mech != nil || r.Token != nil || len(r.MIC) != 16 {
		t.Errorf("last answer %+v", r)
	}
}

// Tokens that arrive out of sequence are errors.
func TestTokensOutOfPlace(t *testing.T) {
	resp, err := (&negTokenResp{state: stateIncomplete, token: negotiateToken(t)}).marshal()
	if err != nil {
		t.Fatal(err)
	}
	for name, token := range map[string][]byte{
		"negTokenResp first": resp,
		"empty":              {},
		"nil":                nil,
		"bare authenticate":  append([]byte(ntlmSignature), 3, 0, 0, 0),
		"other GSS OID":      {0x60, 4, 6, 2, 0x2b, 6},
	} {
		a := spnegoAcceptorOf(testNTLM())
		if _, _, err = a.Accept(token); !errors.Is(err, ErrToken) {
			t.Errorf("%s: %v", name, err)
		}
		if _, _, err = a.Accept(initToken(t, negotiateToken(t), oidNTLM)); !errors.Is(err, ErrToken) {
			t.Errorf("%s: acceptor lives on: %v", name, err)
		}
	}
	a := spnegoAcceptorOf(testNTLM())
	accept(t, a, initToken(t, negotiateToken(t), oidNTLM))
	if _, _, err = a.Accept(initToken(t, negotiateToken(t), oidNTLM)); !errors.Is(err, ErrToken) {
		t.Errorf("second negTokenInit: %v", err)
	}
	a, last := chosen(t, testNTLM(), NewSPNEGOClient("admin", "", "Passw0rd!"))
	last.state = stateReject
	if err := last.acceptedBy(a); !errors.Is(err, ErrToken) {
		t.Errorf("reject by the client: %v", err)
	}
}

// An optimistic token is only passed to the mechanism that it was created for.
func TestOptimisticTokenOfAnotherMechanism(t *testing.T) {
	for _, first := range []string{oidKrb5, oidMSKrb5, "\x2a\x03\x04"} {
		a := spnegoAcceptorOf(testNTLM())
		// The token is valid for NTLM, but it was sent for the other mechanism.
		resp := accept(t, a, initToken(t, negotiateToken(t), first, oidNTLM))
		if resp.state != stateRequestMIC || string(resp.mech) != oidNTLM || resp.token != nil {
			t.Errorf("answer %+v", resp)
		}
	}
}

func TestNoCommonMechanism(t *testing.T) {
	_, _, err := spnegoAcceptorOf(testNTLM()).Accept(initToken(t, []byte("ticket"), oidMSKrb5, oidKrb5))
	wantReason(t, err, ReasonMechanism)
	_, _, err = spnegoAcceptorOf(testNTLM()).Accept(initToken(t, nil))
	wantReason(t, err, ReasonMechanism)
	_, _, err = NewSPNEGO().New().Accept(negotiateToken(t))
	wantReason(t, err, ReasonMechanism)
}

// chosen runs a SPNEGO handshake up to the client's last token.
func chosen(t *testing.T, mech *NTLM, c Initiator) (*spnegoAcceptor, *negTokenResp) {
	t.Helper()
	a := spnegoAcceptorOf(mech)
	var toClient []byte
	for range 4 {
		toServer, _, err := c.Init(toClient)
		if err != nil {
			t.Fatal(err)
		}
		if resp, bad := parseResp(toServer); bad == nil && bytes.HasPrefix(resp.token, []byte(ntlmSignature+"\x03")) {
			return a, resp
		}
		if toClient, _, err = a.Accept(toServer); err != nil {
			t.Fatal(err)
		}
	}
	t.Fatal("client never authenticates")
	return nil, nil
}

func (t *negTokenResp) acceptedBy(a Acceptor) error {
	b, err := t.marshal()
	if err != nil {
		return err
	}
	_, _, err = a.Accept(b)
	return err
}

// A modified mechanism list or a removed MIC is detected.
func TestListMIC(t *testing.T) {
	a, last := chosen(t, testNTLM(), NewSPNEGOClient("admin", "", "Passw0rd!"))
	a.list[len(a.list)-1] ^= 1
	wantReason(t, last.acceptedBy(a), ReasonMIC)

	a, last = chosen(t, testNTLM(), preferring(oidKrb5))
	a.list = []byte("\x30\x0c\x06\x0a" + oidNTLM) // as if an attacker had taken Kerberos out
	wantReason(t, last.acceptedBy(a), ReasonMIC)

	for _, c := range []Initiator{NewSPNEGOClient("admin", "", "Passw0rd!"), preferring(oidKrb5)} {
		a, last = chosen(t, testNTLM(), c)
		last.mic = nil
		wantReason(t, last.acceptedBy(a), ReasonNoMIC)
	}
	for _, mic := range [][]byte{{}, {1}, make([]byte, 16)} {
		a, last = chosen(t, testNTLM(), NewSPNEGOClient("admin", "", "Passw0rd!"))
		last.mic = mic
		wantReason(t, last.acceptedBy(a), ReasonMIC)
	}
}

// plainLast is the last token of a client that sends neither an NTLM MIC nor a mechListMIC.
func plainLast(t *testing.T, challenge []byte, sessionKey [16]byte) (token []byte, flags uint32) {
	t.Helper()
	ch, err := parseChallenge(challenge)
	if err != nil {
		t.Fatal(err)
	}
	user := utf16le("admin")
	nt, base := ntlmv2Response(ntHash("Passw0rd!"), user, nil, ch.challenge, [8]byte{}, 0, ch.info)
	key := rc4Key(base, sessionKey)
	msg := authenticate{nt: nt, user: user, key: key[:], flags: ch.flags}
	b, err := (&negTokenResp{state: stateAbsent, token: msg.marshal()}).marshal()
	if err != nil {
		t.Fatal(err)
	}
	return b, ch.flags
}

// Clients that sign nothing in the handshake need no MIC, as long as NTLM was their first choice.
func TestNoListMICWithoutNTLMMIC(t *testing.T) {
	a := spnegoAcceptorOf(testNTLM())
	challenge := accept(t, a, initToken(t, negotiateToken(t), oidNTLM, oidKrb5))
	b, flags := plainLast(t, challenge.token, [16]byte{1, 2, 3})
	reply, done, err := a.Accept(b)
	if err != nil || !done {
		t.Fatalf("done %v, %v", done, err)
	}
	wantHex(t, "answer", reply, "a1073005a0030a0100")
	// And the sequence numbers begin at 0.
	exchange(t, newNTLMContext(Identity{}, flags, [16]byte{1, 2, 3}, true, false), a.Context())

	a = spnegoAcceptorOf(testNTLM())
	accept(t, a, initToken(t, nil, oidKrb5, oidNTLM))
	inner, err := (&negTokenResp{state: stateAbsent, token: negotiateToken(t)}).marshal()
	if err != nil {
		t.Fatal(err)
	}
	b, _ = plainLast(t, accept(t, a, inner).token, [16]byte{})
	_, _, err = a.Accept(b)
	wantReason(t, err, ReasonNoMIC)
}

// The buffer of a token belongs to the caller, who reads the next PDU into it.
func TestTokensAreNotKept(t *testing.T) {
	for name, pair := range map[string]struct {
		client Initiator
		server Acceptor
	}{
		"ntlm":   {NewNTLMClient("admin", "", "Passw0rd!"), testNTLM().New()},
		"spnego": {preferring(oidKrb5), spnegoAcceptorOf(testNTLM())},
	} {
		if err := handshake(pair.client, overwriting{pair.server}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type overwriting struct{ Acceptor }

func (a overwriting) Accept(token []byte) (reply []byte, done bool, err error) {
	token = bytes.Clone(token)
	reply, done, err = a.Acceptor.Accept(token)
	clear(token)
	return reply, done, err
}

// A mechListMIC uses up a sequence number and leaves the RC4 state unchanged.
func TestStateAfterListMIC(t *testing.T) {
	key := [16]byte{5}
	flags := flagSign | flagSeal | flag128 | flagKeyExchange
	used, fresh := newNTLMContext(Identity{}, flags, key, false, true), newNTLMContext(Identity{}, flags, key, false, true)
	used.listMIC([]byte("list"))
	if used.send.seq != 1 {
		t.Errorf("sequence number %d after the MIC, want 1", used.send.seq)
	}
	a, b := make([]byte, 48), make([]byte, 48)
	used.Seal(nil, a, 0, 48)
	fresh.Seal(nil, b, 0, 48)
	if !bytes.Equal(a, b) {
		t.Error("the MIC has moved the RC4 state")
	}
}

func TestSPNEGOSyntax(t *testing.T) {
	good := initToken(t, []byte("token"), oidNTLM)
	if _, err := parseInit(good); err != nil {
		t.Fatal(err)
	}
	for n := range good {
		if _, err := parseInit(good[:n]); !errors.Is(err, ErrToken) {
			t.Errorf("init cut to %d bytes: %v", n, err)
		}
	}
	if _, err := parseInit(append(bytes.Clone(good), 0)); !errors.Is(err, ErrToken) {
		t.Errorf("init with a byte more: %v", err)
	}
	// reqFlags, hints and a MIC are skipped; [MS-SPNG] 2.2.1 NegTokenInit2.
	withFlags := []byte("\x60\x53\x06\x06" + oidSPNEGO + "\xa0\x49\x30\x47\xa0\x0e\x30\x0c\x06\x0a" + oidNTLM +
		"\xa1\x04\x03\x02\x01\x02\xa2\x03\x04\x01A\xa3\x2a\x30\x28\xa0\x26\x1b\x24not_defined_in_RFC4178@please_ignore")
	if init, err := parseInit(withFlags); err != nil || string(init.token) != "A" {
		t.Errorf("NegTokenInit2: %v", err)
	}
	many := make([]string, maxMechs+1)
	for i := range many {
		many[i] = "\x2a\x03"
	}
	for name, token := range map[string][]byte{
		"too many mechanisms": initToken(t, nil, many...),
		"long list":           initToken(t, nil, string(make([]byte, maxMechList))),
		"length of 4 GiB":     {0x60, 0x84, 0xff, 0xff, 0xff, 0xff, 6, 6},
		"indefinite length":   append([]byte{0x60, 0x80}, good[2:]...),
	} {
		if _, err := parseInit(token); !errors.Is(err, ErrToken) {
			t.Errorf("%s: %v", name, err)
		}
	}
	resp, err := (&negTokenResp{state: stateIncomplete, mech: []byte(oidNTLM), token: []byte("t"), mic: []byte("m")}).marshal()
	if err != nil {
		t.Fatal(err)
	}
	for n := range resp {
		if _, err := parseResp(resp[:n]); !errors.Is(err, ErrToken) {
			t.Errorf("resp cut to %d bytes: %v", n, err)
		}
	}
	if _, err := parseResp(unhex(t, "a1073005a0030a0104")); !errors.Is(err, ErrToken) {
		t.Errorf("unknown negState: %v", err)
	}
}

// The SPNEGO client verifies the server's responses too.
func TestSPNEGOClientChecksTheServer(t *testing.T) {
	for name, final := range map[string]negTokenResp{
		"no MIC":     {state: stateCompleted},
		"wrong MIC":  {state: stateCompleted, mic: make([]byte, 16)},
		"incomplete": {state: stateIncomplete},
		"reject":     {state: stateReject},
	} {
		c := NewSPNEGOClient("admin", "", "Passw0rd!")
		chosen(t, testNTLM(), c)
		b, err := final.marshal()
		if err != nil {
			t.Fatal(err)
		}
		if _, done, err := c.Init(b); err == nil || done || c.Context() != nil {
			t.Errorf("%s: done %v, %v", name, done, err)
		}
	}
}
