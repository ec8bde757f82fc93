package auth

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const testCIFS = ClassCIFS + "/node1.corp.example"

func cifsRequest(tb testing.TB, k *testKDC, o ticketOptions) []byte {
	tb.Helper()
	return (&gssClient{ticket: k.ticket(tb, testCIFS, o), flags: krbClientFlags &^ gssDCEStyle}).request()
}

func TestHandover(t *testing.T) {
	for _, etype := range []int32{etypeAES256, etypeAES128, etypeRC4} {
		k := newTestKDC(etype, testCIFS)
		h := NewHandover(testKerberos(t, k), ClassCIFS)
		path := filepath.Join(t.TempDir(), "keytab")
		writeKeytab(t, path, h.Keytab())
		var helper krbKey
		for _, e := range checked(OpenKeytab(path)).Entries() {
			if e.EType == etype {
				helper = e.key
			}
		}
		for name, frame := range map[string]func([]byte) []byte{
			"bare":         func(b []byte) []byte { return b },
			"first token":  func(b []byte) []byte { return checked(marshalInit(checked(mechList(oidMSKrb5)), b)) },
			"second token": func(b []byte) []byte { return checked((&negTokenResp{state: stateAbsent, token: b}).marshal()) },
		} {
			token := frame(cifsRequest(t, k, ticketOptions{pac: domainPAC(t, 512)}))
			sent := bytes.Clone(token)
			id, handed, err := h.Accept(token)
			if err != nil || !id.Member(SIDAdministrators) || len(handed) != len(token) || !bytes.Equal(token, sent) {
				t.Fatalf("%s: %+v, %d bytes for %d, %v", name, id, len(handed), len(token), err)
			}
			if _, err = helper.decrypt(checked(parseAPReq(apRequestIn(token))).ticket, usageTicket); err == nil {
				t.Errorf("%s: the helper can decrypt a ticket that was not checked", name)
			}
			r := checked(parseAPReq(apRequestIn(handed)))
			ticket := checked(parseEncTicket(checked(helper.decrypt(r.ticket, usageTicket))))
			if _, err = ticket.key.decrypt(r.authenticator, usageAuthenticator); err != nil || len(ticket.authData) > 0 || ticket.client.String() != "alice" {
				t.Errorf("%s: the helper got %+v, %v", name, ticket, err)
			}
			if _, _, err = h.Accept(token); !errors.Is(err, ErrLogonFailed) {
				t.Errorf("%s: a replay: %v", name, err)
			}
		}
	}
}

func TestHandoverRefuses(t *testing.T) {
	k := newTestKDC(etypeAES256, testCIFS)
	rpc, stranger := testKerberos(t, k), testKey(etypeAES256)
	h := NewHandover(rpc, ClassCIFS)
	for want, o := range map[string]ticketOptions{
		"another key":          {pac: domainPAC(t), key: &stranger},
		"it expired":           {pac: domainPAC(t), start: -time.Hour, end: -6 * time.Minute},
		"no logon information": {},
		"signature of the PAC": {pac: func(e *encTicket, _ krbKey) []byte { return makePAC(t, testLogon(512), "alice", e, stranger) }},
	} {
		if id, handed, err := h.Accept(cifsRequest(t, k, o)); id != nil || handed != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %+v, %v; want %q", id, err, want)
		}
	}
	ntlm, _, _ := NewNTLMClient("ann", "", "secret").Init(nil)
	if id, _, err := h.Accept(checked(marshalInit(checked(mechList(oidNTLM)), ntlm))); id != nil || err != nil {
		t.Errorf("NTLM: %+v, %v", id, err)
	}
	if rpc.serves([]string{ClassCIFS, "node1"}) {
		t.Error("the class was added to the original mechanism")
	}
}

// impacket 0.10 sends no checksum over SMB. Protocols that rely on its flags or on channel bindings
// must still refuse that.
func TestOnlyHandoverDoesWithoutChecksum(t *testing.T) {
	k := newTestKDC(etypeAES256, testService)
	m := testKerberos(t, k)
	request := func() []byte {
		ticket := k.ticket(t, testService, ticketOptions{pac: domainPAC(t)})
		key := krbKey{ticket.EType, ticket.Key}
		a := authenticator{realm: ticket.ClientRealm, client: principal{1, ticket.Client}, time: ticket.Now().UTC().Truncate(time.Second), subkey: key}
		return checked(marshalAPReq(ticket.Ticket, checked(key.encrypt(checked(a.marshal()), usageAuthenticator))))
	}
	if id, _, err := NewHandover(m, ClassCIFS).Accept(request()); id == nil || err != nil {
		t.Errorf("handover: %+v, %v", id, err)
	}
	for _, a := range []Acceptor{m.New(), NewMessageAcceptor(m, MessageOptions{}), NewMessageAcceptor(m, MessageOptions{Channel: []byte("tls")})} {
		_, _, err := a.Accept(request())
		wantReason(t, err, "the client does not use GSS-API")
	}
}

func FuzzHandover(f *testing.F) {
	k := newTestKDC(etypeAES256, testCIFS)
	h := NewHandover(testKerberos(f, k), ClassCIFS)
	request := cifsRequest(f, k, ticketOptions{pac: domainPAC(f)})
	f.Add(checked(marshalInit(checked(mechList(oidKrb5)), request)))
	f.Add(checked(k.services[testCIFS].decrypt(checked(parseAPReq(apRequestIn(request))).ticket, usageTicket)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if id, handed, _ := h.Accept(b); id != nil && len(handed) != len(b) {
			t.Errorf("a token of %d bytes became one of %d", len(b), len(handed))
		}
		if out, err := withoutAuthData(b); err == nil && len(out) != len(b) {
			t.Errorf("a ticket of %d bytes became one of %d", len(b), len(out))
		}
	})
}
