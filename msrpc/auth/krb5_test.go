package auth

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

const testService = ClassCluster + "/NODE1.corp.example"

func testKerberos(tb testing.TB, k *testKDC) *Kerberos {
	tb.Helper()
	return NewKerberos(KerberosConfig{Keytab: k.keytab(tb), Now: func() time.Time { return k.now }})
}

func TestKerberosHandshake(t *testing.T) {
	for _, service := range []int32{etypeAES256, etypeAES128, etypeRC4} {
		for _, session := range []int32{etypeAES256, etypeAES128, etypeRC4} {
			for _, headers := range []bool{true, false} {
				for _, spnego := range []bool{false, true} {
					t.Run(fmt.Sprint(etypeName(service), etypeName(session), headers, spnego), func(t *testing.T) {
						k := newTestKDC(service, testService, "host/node1")
						krb := testKerberos(t, k)
						ticket := k.ticket(t, testService, ticketOptions{session: session, pac: domainPAC(t, 512, 1109), kvno: 2})
						client, server := NewKerberosClient(ticket), krb.New()
						if spnego {
							client, server = NewSPNEGOKerberosClient(ticket), NewSPNEGO(testNTLM(), krb).New()
						}
						if err := handshake(client, server); err != nil {
							t.Fatal(err)
						}
						a, b := client.Context(), server.Context()
						a.SignHeaders(headers)
						b.SignHeaders(headers)
						exchange(t, a, b)
						id := b.Identity()
						want := []string{
							SIDEveryone, SIDNetwork, SIDAuthenticatedUsers, "S-1-5-21-1-2-3-512", "S-1-5-21-1-2-3-1109", "S-1-5-21-1-2-3-513",
							"S-1-5-21-7-8-9-519", "S-1-5-21-4-5-6-1110", SIDAdministrators,
						}
						if id.User != "alice" || id.Domain != testRealm || id.SID != "S-1-5-21-1-2-3-1105" || !slices.Equal(id.Groups, want) {
							t.Errorf("identity %+v", id)
						}
					})
				}
			}
		}
	}
}

// A stub of any length is encrypted in place, whether or not it fills the cipher's blocks, and even
// if appending the token reallocates the PDU.
func TestKerberosLengths(t *testing.T) {
	for _, session := range []int32{etypeAES256, etypeAES128, etypeRC4} {
		k := newTestKDC(etypeAES256, testService)
		client, server := NewKerberosClient(k.ticket(t, testService, ticketOptions{session: session, pac: domainPAC(t)})), testKerberos(t, k).New()
		if err := handshake(client, server); err != nil {
			t.Fatal(err)
		}
		for n := range 100 {
			pdu := bytes.Repeat([]byte{byte(n)}, 24+n+8)
			plain := bytes.Clone(pdu)
			sealed := client.Context().Seal(slices.Clip(pdu), pdu, 24, 24+n)
			pdu, sig := sealed[:len(plain)], sealed[len(plain):]
			if err := server.Context().Unseal(pdu, 24, 24+n, sig); err != nil || !bytes.Equal(pdu, plain) {
				t.Fatalf("%s, %d bytes: %v", etypeName(session), n, err)
			}
		}
	}
}

func TestKerberosRefuses(t *testing.T) {
	const other = "cifs/node1.corp.example"
	k := newTestKDC(etypeAES256, testService, other, "host/node1")
	stranger := testKey(etypeAES256)
	rc4 := testKey(etypeRC4)
	pac := domainPAC(t)
	for name, tt := range map[string]struct {
		service string
		o       ticketOptions
		want    string
	}{
		"another service":        {other, ticketOptions{pac: pac}, "it is for another service"},
		"unknown name":           {testService, ticketOptions{pac: pac, key: &stranger, named: "host/node9"}, "no key for host/node9@CORP.EXAMPLE"},
		"key of another class":   {other, ticketOptions{pac: pac, named: "host/node9"}, "no key for host/node9@CORP.EXAMPLE"},
		"renamed":                {other, ticketOptions{pac: pac, named: testService}, "another key than the keytab has"},
		"another key":            {testService, ticketOptions{pac: pac, key: &stranger}, "another key than the keytab has"},
		"another type of key":    {testService, ticketOptions{pac: pac, key: &rc4}, "no key of rc4-hmac"},
		"another version of key": {testService, ticketOptions{pac: pac, kvno: 3}, "no key of version 3"},
		"key before the last":    {testService, ticketOptions{pac: pac, kvno: 1}, "older than the last change of the password"},
		"expired":                {testService, ticketOptions{pac: pac, start: -time.Hour, end: -6 * time.Minute}, "it expired"},
		"not yet valid":          {testService, ticketOptions{pac: pac, start: 6 * time.Minute}, "compare the clocks"},
		"marked invalid":         {testService, ticketOptions{pac: pac, flags: 1}, "marked as not valid"},
		"clock 10 minutes fast":  {testService, ticketOptions{pac: pac, clientOffset: 10 * time.Minute}, "the clock of the client is -10m0s off"},
		"clock 10 minutes slow":  {testService, ticketOptions{pac: pac, clientOffset: -10 * time.Minute}, "the clock of the client is 10m0s off"},
		"no logon information":   {testService, ticketOptions{}, "has no logon information"},
		"PAC of another": {testService, ticketOptions{pac: func(e *encTicket, key krbKey) []byte {
			return makePAC(t, testLogon(512), "mallory", e, key)
		}}, `the PAC belongs to "mallory"`},
		"PAC signed by a stranger": {testService, ticketOptions{pac: func(e *encTicket, _ krbKey) []byte {
			return makePAC(t, testLogon(512), "alice", e, stranger)
		}}, "signature of the PAC is wrong"},
		"PAC changed": {testService, ticketOptions{pac: func(e *encTicket, key krbKey) []byte {
			p := makePAC(t, testLogon(512), "alice", e, key)
			p[200] ^= 1
			return p
		}}, "signature of the PAC is wrong"},
	} {
		t.Run(name, func(t *testing.T) {
			err := handshake(NewKerberosClient(k.ticket(t, tt.service, tt.o)), testKerberos(t, k).New())
			var logon *LogonError
			if !errors.As(err, &logon) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
		})
	}
}

// A clock skew of four minutes is accepted, names are case-insensitive, and a key under one name of
// an account serves all its names.
func TestKerberosAccepts(t *testing.T) {
	for name, o := range map[string]ticketOptions{
		"clock fast":    {clientOffset: 4 * time.Minute},
		"clock slow":    {clientOffset: -4 * time.Minute},
		"just expired":  {start: -time.Hour, end: -4 * time.Minute},
		"case of names": {named: "MSSERVERCLUSTERMGMTAPI/node1.CORP.example"},
		"another name":  {named: ClassCluster + "/clus1"},
	} {
		k := newTestKDC(etypeAES256, testService)
		o.pac = domainPAC(t)
		if err := handshake(NewKerberosClient(k.ticket(t, testService, o)), testKerberos(t, k).New()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The cluster account's key, stored under one of its names, decrypts tickets for its other names
// even if the keytab also has the machine's own keys.
func TestKerberosBesideMachine(t *testing.T) {
	k := newTestKDC(etypeAES256, testService)
	for _, version := range []byte{1, 2, 3} {
		path := filepath.Join(t.TempDir(), "krb5.keytab")
		writeKeytab(t, path, append(newTestKDC(etypeAES256, "NODE1$").marshalKeytab(version), k.marshalKeytab(2)[2:]...))
		tab, err := OpenKeytab(path)
		if err != nil {
			t.Fatal(err)
		}
		krb := NewKerberos(KerberosConfig{Keytab: tab, Now: func() time.Time { return k.now }})
		ticket := k.ticket(t, testService, ticketOptions{named: ClassCluster + "/clus1", pac: domainPAC(t), kvno: 2})
		if err := handshake(NewKerberosClient(ticket), krb.New()); err != nil {
			t.Errorf("the machine's key has version %d: %v", version, err)
		}
	}
}

// An AP-REQ is accepted only once. A third leg that does not answer the server's AP-REP ends the
// handshake.
func TestKerberosReplay(t *testing.T) {
	k := newTestKDC(etypeAES256, testService)
	krb := testKerberos(t, k)
	client := NewKerberosClient(k.ticket(t, testService, ticketOptions{pac: domainPAC(t)}))
	request, _, _ := client.Init(nil)
	first := krb.New()
	reply, _, err := first.Accept(request)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err = krb.New().Accept(request); err == nil || !strings.Contains(err.Error(), "replay") {
		t.Errorf("replayed: %v", err)
	}
	if _, done, thirdErr := first.Accept(reply); thirdErr == nil || done { // the server's own token, reflected
		t.Error("our AP-REP was taken for the client's")
	}
	if first.Context() != nil {
		t.Error("a context after a failed third leg")
	}
	if _, _, err = first.Accept(reply); err == nil {
		t.Error("a dead acceptor goes on")
	}
}

func TestKerberosPrincipals(t *testing.T) {
	k := newTestKDC(etypeAES256, testService)
	var list []PrincipalSID
	for _, s := range []string{"*@CORP.EXAMPLE=S-1-5-32-545", "alice@CORP.EXAMPLE = S-1-5-32-544"} {
		p, err := ParsePrincipalSID(s)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	krb := NewKerberos(KerberosConfig{Keytab: k.keytab(t), Principals: list, Now: func() time.Time { return k.now }})
	accounts := map[string]bool{} // quota keys
	for _, tt := range []struct{ client, realm, sid string }{
		{"alice", testRealm, SIDAdministrators}, {"bob", testRealm, "S-1-5-32-545"}, {"alice", "OTHER.EXAMPLE", ""}, {"alice/admin", testRealm, "S-1-5-32-545"},
	} {
		server := krb.New()
		err := handshake(NewKerberosClient(k.ticket(t, testService, ticketOptions{client: tt.client, clientRealm: tt.realm})), server)
		if (err == nil) != (tt.sid != "") {
			t.Errorf("%s@%s: %v", tt.client, tt.realm, err)
		}
		if err == nil && server.Context().Identity().SID != tt.sid {
			t.Errorf("%s@%s is %+v", tt.client, tt.realm, server.Context().Identity())
		}
		if err == nil {
			accounts[server.Context().Identity().Account()] = true
		}
	}
	if len(accounts) != 3 {
		t.Errorf("three clients are the accounts %v", accounts)
	}
	for _, bad := range []string{"", "alice", "alice=S-1-5-32-544", "@X=S-1-1-0", "alice@X=admin", "alice@=S-1-1-0"} {
		if _, err := ParsePrincipalSID(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

// Without a keytab, a client that prefers Kerberos is asked to use NTLM. A keytab that appears
// later takes effect at once.
func TestKeytabReload(t *testing.T) {
	k := newTestKDC(etypeAES256, testService)
	path := t.TempDir() + "/krb5.keytab"
	tab, err := OpenKeytab(path)
	if err != nil {
		t.Fatal(err)
	}
	var complaints []string
	tab.OnReloadError = func(err error) { complaints = append(complaints, err.Error()) }
	krb := NewKerberos(KerberosConfig{Keytab: tab, Now: func() time.Time { return k.now }})
	logon := func() error {
		return handshake(NewKerberosClient(k.ticket(t, testService, ticketOptions{pac: domainPAC(t)})), krb.New())
	}
	if krb.available() || logon() == nil {
		t.Error("Kerberos without a keytab")
	}
	if err := handshake(preferring(oidMSKrb5, oidKrb5), NewSPNEGO(testNTLM(), krb).New()); err != nil {
		t.Errorf("fall back to NTLM: %v", err)
	}
	writeKeytab(t, path, k.marshalKeytab(2))
	if err := logon(); err != nil || !krb.available() {
		t.Errorf("after the keytab came: %v", err)
	}
	writeKeytab(t, path, []byte("rubbish"))
	if err := logon(); err != nil || len(complaints) != 1 {
		t.Errorf("with a damaged keytab the last good one counts: %v, %q", err, complaints)
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenKeytab(path); err == nil || !strings.Contains(err.Error(), "chmod 600") {
		t.Errorf("a keytab that others can read: %v", err)
	}
}

// establishedPairs returns constructors of established context pairs, one per mechanism and key
// type.
func establishedPairs(tb testing.TB) map[string]func() (client, server Context) {
	tb.Helper()
	pairs := map[string]func() (client, server Context){"ntlm": func() (Context, Context) {
		c, s := NewNTLMClient("Admin", "", "Passw0rd!"), testNTLM().New()
		if err := handshake(c, s); err != nil {
			tb.Fatal(err)
		}
		return c.Context(), s.Context()
	}}
	for _, session := range []int32{etypeAES256, etypeAES128, etypeRC4} {
		k := newTestKDC(etypeAES256, testService)
		krb := testKerberos(tb, k)
		for _, headers := range []bool{true, false} {
			pairs[fmt.Sprint(etypeName(session), " headers ", headers)] = func() (Context, Context) {
				c, s := NewKerberosClient(k.ticket(tb, testService, ticketOptions{session: session, pac: domainPAC(tb)})), krb.New()
				if err := handshake(c, s); err != nil {
					tb.Fatal(err)
				}
				c.Context().SignHeaders(headers)
				s.Context().SignHeaders(headers)
				return c.Context(), s.Context()
			}
		}
	}
	return pairs
}

// Tampered, replayed, reordered and reflected PDUs are refused by every mechanism at every level.
func TestContextsRefuse(t *testing.T) {
	const off, end = 24, 24 + 48
	for name, pair := range establishedPairs(t) {
		for _, level := range []Level{LevelIntegrity, LevelPrivacy} {
			protect := func(c Context, text byte) (pdu, sig []byte) {
				pdu = bytes.Repeat([]byte{text}, end+8)
				if level == LevelPrivacy {
					return pdu, c.Seal(nil, pdu, off, end)
				}
				return pdu, c.Sign(nil, pdu, off, end)
			}
			check := func(c Context, pdu, sig []byte) error {
				pdu, sig = bytes.Clone(pdu), bytes.Clone(sig)
				if level == LevelPrivacy {
					return c.Unseal(pdu, off, end, sig)
				}
				return c.Verify(pdu, off, end, sig)
			}
			t.Run(fmt.Sprint(name, " level ", level), func(t *testing.T) {
				headers := !strings.HasSuffix(name, "headers false")
				rapid.Check(t, func(t *rapid.T) {
					client, server := pair()
					pdu, sig := protect(client, 1)
					whole := len(pdu) + len(sig)
					at := rapid.IntRange(0, whole-1).Draw(t, "at")
					bit := byte(1) << rapid.IntRange(0, 7).Draw(t, "bit")
					if at < len(pdu) {
						pdu[at] ^= bit
					} else {
						sig[at-len(pdu)] ^= bit
					}
					covered := headers || at >= off && at < end || at >= len(pdu)
					if err := check(server, pdu, sig); (err == nil) == covered || err != nil && !errors.Is(err, ErrSignature) {
						t.Fatalf("byte %d of %d changed: %v", at, whole, err)
					}
				})
				client, server := pair()
				protect(client, 1)
				if p2, s2 := protect(client, 2); check(server, p2, s2) == nil {
					t.Error("reordered")
				}
				client, server = pair()
				p1, s1 := protect(client, 1)
				if err := check(server, p1, s1); err != nil {
					t.Fatal(err)
				}
				if check(server, p1, s1) == nil {
					t.Error("replayed")
				}
				client, server = pair()
				if p1, s1 = protect(client, 1); check(client, p1, s1) == nil {
					t.Error("reflected to the client")
				}
				if p1, s1 = protect(server, 1); check(server, p1, s1) == nil {
					t.Error("reflected to the server")
				}
				if check(server, p1, s1[:len(s1)-1]) == nil || check(server, p1, nil) == nil || check(server, p1, append(s1, 0)) == nil {
					t.Error("a signature of another size")
				}
				other, _ := pair()
				_, server = pair()
				if p1, s1 = protect(other, 1); check(server, p1, s1) == nil {
					t.Error("of another connection")
				}
			})
		}
	}
}

func TestReplayCacheForgets(t *testing.T) {
	var c replayCache
	now := time.Unix(1000, 0)
	if !c.first([]byte("a"), now, now.Add(time.Minute)) || c.first([]byte("a"), now, now.Add(time.Minute)) {
		t.Error("seen twice")
	}
	later := now.Add(2 * time.Minute)
	if !c.first([]byte("b"), later, later.Add(time.Minute)) || len(c.seen) != 1 {
		t.Errorf("%d entries, want 1: what could not be replayed any more is forgotten", len(c.seen))
	}
}

// The configuration adds domain users and groups to local groups, which domain controllers do not
// know about.
func TestLocalGroups(t *testing.T) {
	var groups LocalGroups
	for _, s := range []string{"S-1-5-21-1-2-3-1105=S-1-5-32-545", " S-1-5-21-4-5-6-1110 = S-1-5-32-551", "S-1-5-21-1-2-3-1106=S-1-5-32-544"} {
		g, err := ParseLocalGroup(s)
		if err != nil {
			t.Fatal(err)
		}
		groups = append(groups, g)
	}
	k := newTestKDC(etypeAES256, testService)
	server := NewKerberos(KerberosConfig{Keytab: k.keytab(t), Groups: groups, Now: func() time.Time { return k.now }}).New()
	if err := handshake(NewKerberosClient(k.ticket(t, testService, ticketOptions{pac: domainPAC(t)})), server); err != nil {
		t.Fatal(err)
	}
	id := server.Context().Identity()
	if !id.Member("S-1-5-32-545") || !id.Member("S-1-5-32-551") || id.Member(SIDAdministrators) {
		t.Errorf("identity %+v", id)
	}
	for _, bad := range []string{"", "S-1-5-32-551", "S-1-5-21-1-2-3-1110=", "=S-1-5-32-551", "alice=S-1-5-32-551", "S-1-5-21-1-2-3-1110=Backup Operators"} {
		if _, err := ParseLocalGroup(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}
