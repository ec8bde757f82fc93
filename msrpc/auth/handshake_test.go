package auth

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// userMap is a directory for tests: users by name as spelled here.
type userMap map[string]*Account

func (m userMap) Lookup(user, _ string) (*Account, bool) {
	a, ok := m[foldName(user)]
	return a, ok
}

const testSID = "S-1-5-21-1-2-3-1000"

func testUsers() userMap {
	account := func(password string, disabled bool) *Account {
		return &Account{NTHash: ntHash(password), SID: testSID, Groups: []string{SIDAdministrators}, Disabled: disabled}
	}
	return userMap{
		"ADMIN":          account("Passw0rd!", false),
		"USER":           account("Password", false),
		"GONE":           account("Passw0rd!", true),
		foldName("jörg"): account("grün€", false),
	}
}

var testTarget = Target{NetBIOSName: "NODE1", NetBIOSDomain: "DEMO", DNSDomain: "demo.test", DNSName: "node1.demo.test"}

func testNTLM() *NTLM { return NewNTLM(testUsers(), testTarget) }

// handshake runs client and acceptor until both are done or one fails.
func handshake(c Initiator, a Acceptor) error {
	var toServer, toClient []byte
	var clientDone, serverDone bool
	var err error
	for leg := 0; leg < 6; leg++ {
		if !clientDone {
			if toServer, clientDone, err = c.Init(toClient); err != nil {
				return fmt.Errorf("client: %w", err)
			}
		}
		if clientDone && serverDone {
			return nil
		}
		if toClient, serverDone, err = a.Accept(toServer); err != nil {
			return fmt.Errorf("server: %w", err)
		}
		if clientDone && serverDone {
			return nil
		}
	}
	return errors.New("handshake does not end")
}

// exchange sends sealed and signed messages both ways.
func exchange(t *testing.T, a, b Context) {
	t.Helper()
	for i := range 4 {
		from, to := a, b
		if i%2 == 1 {
			from, to = b, a
		}
		plain := bytes.Repeat([]byte{byte(i), 0x5a}, 40+i)
		pdu := bytes.Clone(plain)
		sig := from.Seal(nil, pdu, 24, len(pdu)-8)
		if bytes.Equal(pdu[24:len(pdu)-8], plain[24:len(pdu)-8]) || !bytes.Equal(pdu[:24], plain[:24]) {
			t.Fatal("Seal must encrypt the stub and nothing else")
		}
		if len(sig) != from.SignatureSize(LevelPrivacy) {
			t.Fatalf("signature of %d bytes, want %d", len(sig), from.SignatureSize(LevelPrivacy))
		}
		if err := to.Unseal(pdu, 24, len(pdu)-8, sig); err != nil || !bytes.Equal(pdu, plain) {
			t.Fatalf("message %d: unseal: %v, equal %v", i, err, bytes.Equal(pdu, plain))
		}
		sig = from.Sign([]byte("before"), pdu, 24, len(pdu)-8)
		if err := to.Verify(pdu, 24, len(pdu)-8, sig[len("before"):]); err != nil {
			t.Fatalf("message %d: verify: %v", i, err)
		}
	}
}

func TestHandshakeOfOurOwnClient(t *testing.T) {
	ntlm := testNTLM()
	spnego := NewSPNEGO(ntlm)
	for name, pair := range map[string]struct {
		client Initiator
		server Acceptor
	}{
		"raw":                       {NewNTLMClient("Admin", "WORKGROUP", "Passw0rd!"), ntlm.New()},
		"raw, not ASCII":            {NewNTLMClient("JöRG", "", "grün€"), ntlm.New()},
		"spnego":                    {NewSPNEGOClient("Admin", "WORKGROUP", "Passw0rd!"), spnego.New()},
		"bare token under spnego":   {NewNTLMClient("Admin", "WORKGROUP", "Passw0rd!"), spnego.New()},
		"spnego, NTLM second":       {preferring(oidMSKrb5, oidKrb5), spnego.New()},
		"spnego, NTLM before other": {preferring(oidNTLM, oidKrb5), spnego.New()},
	} {
		t.Run(name, func(t *testing.T) {
			if err := handshake(pair.client, pair.server); err != nil {
				t.Fatal(err)
			}
			id := pair.server.Context().Identity()
			if id.SID != testSID || id.Anonymous || !id.Member(SIDAdministrators) || !id.Member(SIDAuthenticatedUsers) {
				t.Errorf("identity %+v", id)
			}
			exchange(t, pair.client.Context(), pair.server.Context())
		})
	}
}

// preferring returns a SPNEGO client that offers the given mechanisms in order.
func preferring(oids ...string) Initiator {
	c := NewSPNEGOClient("Admin", "WORKGROUP", "Passw0rd!").(*spnegoInitiator)
	c.mechs = oids
	if oids[0] != oidNTLM {
		c.mechs = append(oids, oidNTLM)
	}
	return c
}

func TestAnyNameAndPassword(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		user := rapid.StringN(1, 60, -1).Draw(t, "user")
		domain := rapid.StringN(0, 60, -1).Draw(t, "domain")
		password := rapid.StringN(1, 60, -1).Draw(t, "password")
		users := userMap{foldName(user): {NTHash: ntHash(password), SID: testSID}}
		a := NewNTLM(users, testTarget).New()
		c := NewNTLMClient(user, domain, password)
		if err := handshake(c, a); err != nil {
			t.Fatal(err)
		}
		if id := a.Context().Identity(); id.User != user || id.Domain != domain {
			t.Fatalf("identity %+v", id)
		}
	})
}

func TestAnonymous(t *testing.T) {
	for _, allowed := range []bool{true, false} {
		ntlm := testNTLM()
		ntlm.AllowAnonymous = allowed
		for name, pair := range map[string]struct {
			client Initiator
			server Acceptor
		}{
			"raw":    {NewNTLMClient("", "", ""), ntlm.New()},
			"spnego": {NewSPNEGOClient("", "", ""), NewSPNEGO(ntlm).New()},
		} {
			err := handshake(pair.client, pair.server)
			if !allowed {
				wantReason(t, err, ReasonAnonymous)
				continue
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			id := pair.server.Context().Identity()
			if !id.Anonymous || id.SID != SIDAnonymous || id.User != "" || id.Member(SIDEveryone) || id.Member(SIDAuthenticatedUsers) {
				t.Errorf("%s: identity %+v", name, id)
			}
			exchange(t, pair.client.Context(), pair.server.Context())
		}
	}
}

func wantReason(t *testing.T, err error, reason Reason) {
	t.Helper()
	var logon *LogonError
	if !errors.As(err, &logon) || logon.Reason != reason || !errors.Is(err, ErrLogonFailed) {
		t.Errorf("error %v, want reason %q", err, reason)
	}
}

func TestRefusedLogons(t *testing.T) {
	for _, c := range []struct {
		user, password string
		reason         Reason
	}{
		{"admin", "passw0rd!", ReasonWrongPassword},
		{"admin", "", ReasonWrongPassword},
		{"nobody", "Passw0rd!", ReasonUnknownUser},
		{"admin\x00", "Passw0rd!", ReasonUnknownUser},
		{"gone", "Passw0rd!", ReasonDisabled},
		{"gone", "other", ReasonWrongPassword},
	} {
		a := testNTLM().New()
		err := handshake(NewNTLMClient(c.user, "DEMO", c.password), a)
		wantReason(t, err, c.reason)
		if a.Context() != nil {
			t.Errorf("%s has a context", c.user)
		}
		if _, _, err = a.Accept([]byte(ntlmSignature)); !errors.Is(err, ErrToken) {
			t.Errorf("a failed acceptor continues: %v", err)
		}
		wantReason(t, handshake(NewSPNEGOClient(c.user, "DEMO", c.password), NewSPNEGO(testNTLM()).New()), c.reason)
	}
}

func TestLevelsAllowed(t *testing.T) {
	c := ntlmContext{}
	for flags, highest := range map[uint32]Level{0: LevelConnect, flagSign: LevelIntegrity, flagSign | flagSeal: LevelPrivacy} {
		c.flags = flags
		for level := LevelNone; level <= LevelPrivacy+1; level++ {
			if got, want := c.Allows(level), level <= highest; got != want {
				t.Errorf("flags %#x: level %d allowed %v", flags, level, got)
			}
		}
	}
}
