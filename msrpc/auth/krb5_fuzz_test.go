package auth

import (
	"testing"
	"time"
)

// FuzzKerberosAccept checks that no input crashes the acceptor or authenticates a client. The input
// goes to the outer parser or, encrypted with the right keys, to the inner ones.
func FuzzKerberosAccept(f *testing.F) {
	k := newTestKDC(etypeAES256, testService)
	k.now = time.Unix(1_700_000_000, 0)
	cfg := KerberosConfig{Keytab: k.keytab(f), Now: func() time.Time { return k.now }}
	client := NewKerberosClient(k.ticket(f, testService, ticketOptions{pac: domainPAC(f, 512)}))
	request, _, _ := client.Init(nil)
	f.Add(request, []byte{})
	f.Add([]byte("\x60\x0d\x06\x09"+oidKrb5+"\x01\x00"), []byte{})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		a := NewKerberos(cfg).New() // with a replay cache of its own
		if _, done, err := a.Accept(first); err != nil || done {
			return
		}
		if _, done, err := a.Accept(second); err == nil && done {
			t.Fatal("let in without the key of the ticket")
		}
	})
}

func FuzzKerberosParts(f *testing.F) {
	k := newTestKDC(etypeAES256, testService)
	key := k.services[testService]
	ticket := &encTicket{authTime: time.Unix(1_700_000_000, 0), client: principal{1, []string{"alice"}}}
	f.Add(makePAC(f, testLogon(512), "alice", ticket, key))
	f.Add(testLogon(512, 513))
	f.Add(k.marshalKeytab(1))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseEncTicket(b)
		_, _ = parseAuthenticator(b)
		_, _ = parseEncAPRep(b)
		_, _ = parseKeytab(b)
		_, _ = authEntry(b, adWin2kPAC, 0)
		if info, err := parseLogonInfo(b); err == nil && !sidPattern.MatchString(info.sid) {
			t.Errorf("SID %q", info.sid)
		}
		if buffers, err := parsePAC(b); err == nil {
			_ = verifyPAC(b, buffers, key)
			_ = checkClientInfo(buffers[pacClientInfo], ticket)
		}
	})
}
