package auth

import (
	"bytes"
	"errors"
	"path/filepath"
	"runtime"
	"testing"
)

// typed fails the test for an error that wraps none of the sentinel errors.
func typed(t *testing.T, err error) {
	t.Helper()
	if err != nil && !errors.Is(err, ErrToken) && !errors.Is(err, ErrLogonFailed) {
		t.Fatalf("error of no kind: %v", err)
	}
}

// recorded calls add for each recorded session.
func recorded(f *testing.F, add func(s session)) {
	f.Helper()
	paths, err := filepath.Glob("testdata/sessions/*.txt")
	if err != nil {
		f.Fatal(err)
	}
	for _, p := range paths {
		add(readSession(f, p))
	}
}

func FuzzNTLMNegotiate(f *testing.F) {
	recorded(f, func(s session) { f.Add(s.client[0]) })
	f.Fuzz(func(t *testing.T, token []byte) {
		a := testNTLM().New().(*ntlmAcceptor)
		reply, done, err := a.Accept(token)
		typed(t, err)
		if done || (err == nil) != (len(reply) > 0) || len(a.negotiateMsg) > maxNegotiate {
			t.Fatalf("done %v, error %v, reply of %d bytes", done, err, len(reply))
		}
		if err == nil {
			if _, err = parseChallenge(reply); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func FuzzNTLMAuthenticate(f *testing.F) {
	negotiate, challenge := unhex(f, "4e544c4d5353500001000000358288e0"), unhex(f, vectorChallenge)
	f.Add(unhex(f, vectorAuthenticate))
	recorded(f, func(s session) { f.Add(s.client[1]) })
	f.Fuzz(func(t *testing.T, token []byte) {
		mech := testNTLM()
		mech.AllowAnonymous = true
		a := resume(t, mech, negotiate, challenge)
		reply, done, err := a.Accept(token)
		typed(t, err)
		if done != (err == nil) || reply != nil || done != (a.Context() != nil) {
			t.Fatalf("done %v, error %v, reply of %d bytes", done, err, len(reply))
		}
	})
}

func FuzzNTLMChallenge(f *testing.F) {
	f.Add(unhex(f, vectorChallenge))
	f.Fuzz(func(t *testing.T, token []byte) {
		c := NewNTLMClient("admin", "", "Passw0rd!")
		if _, _, err := c.Init(nil); err != nil {
			t.Fatal(err)
		}
		reply, done, err := c.Init(token)
		typed(t, err)
		if done != (err == nil) {
			t.Fatalf("done %v, error %v", done, err)
		}
		if err == nil {
			if _, err = parseAuthenticate(reply); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func FuzzSPNEGOInit(f *testing.F) {
	recorded(f, func(s session) { f.Add(s.client[0]) })
	f.Add(initToken(f, nil, oidMSKrb5, oidKrb5, oidNTLM))
	f.Fuzz(func(t *testing.T, token []byte) {
		a := spnegoAcceptorOf(testNTLM())
		reply, done, err := a.Accept(token)
		typed(t, err)
		if done || (err == nil) != (len(reply) > 0) || len(a.list) > maxMechList {
			t.Fatalf("done %v, error %v, reply of %d bytes", done, err, len(reply))
		}
		if init, err := parseInit(token); err == nil {
			again, err := marshalInit(init.list, init.token)
			if err != nil {
				t.Fatal(err)
			}
			if second, err := parseInit(again); err != nil || !bytes.Equal(second.list, init.list) || !bytes.Equal(second.token, init.token) {
				t.Fatalf("does not survive a round trip: %v", err)
			}
		}
	})
}

func FuzzSPNEGOResp(f *testing.F) {
	recorded(f, func(s session) { f.Add(s.client[1]) })
	negotiate := negotiateToken(f)
	f.Fuzz(func(t *testing.T, token []byte) {
		a := spnegoAcceptorOf(testNTLM())
		if _, _, err := a.Accept(initToken(t, negotiate, oidNTLM)); err != nil {
			t.Fatal(err)
		}
		_, done, err := a.Accept(token)
		typed(t, err)
		if done {
			t.Fatal("logged on without a password")
		}
		if resp, err := parseResp(token); err == nil {
			again, err := resp.marshal()
			if err != nil || !bytes.Equal(again, token) {
				t.Fatalf("%x becomes %x, %v", token, again, err)
			}
		}
	})
}

func FuzzUsersFile(f *testing.F) {
	f.Add([]byte(`{"version":1,"machine_sid":"S-1-5-21-1-2-3","next_rid":1001,"users":[{"name":"a","rid":1000,` +
		`"nt_hash":"00112233445566778899aabbccddeeff","groups":["S-1-5-32-544"],"disabled":true}]}`))
	f.Add([]byte("{}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := parseUsers(data)
		if err != nil {
			return
		}
		accounts, err := file.accounts()
		if err == nil && len(accounts) != len(file.Users) {
			t.Fatalf("%d users become %d accounts", len(file.Users), len(accounts))
		}
	})
}

// The memory that an unauthenticated client can make the server hold or allocate is bounded,
// whatever lengths it claims.
func TestMemoryBeforeAuthentication(t *testing.T) {
	mech := NewSPNEGO(testNTLM())
	many := make([]string, maxMechs)
	for i := range many {
		many[i] = oidNTLM
	}
	long := append(negotiateToken(t), make([]byte, maxNegotiate-40)...)
	pdu := make([]byte, 65000)
	for name, c := range map[string]struct {
		token []byte
		bound uint64
	}{
		"many mechanisms, long token": {initToken(t, long, many...), 16 << 10},
		"long bare token":             {long, 8 << 10},
		"NTLM of 64 KiB":              {append(negotiateToken(t), pdu...), 1 << 10},
		"SPNEGO of 64 KiB":            {initToken(t, pdu, many...), 4 << 10},
		"NUL of 64 KiB":               {pdu, 1 << 10},
	} {
		const n = 100
		keep := make([]Acceptor, n)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range keep {
			keep[i] = mech.New()
			keep[i].Accept(c.token)
		}
		runtime.ReadMemStats(&after)
		if per := (after.TotalAlloc - before.TotalAlloc) / n; per > c.bound {
			t.Errorf("%s: %d bytes for each connection, bound %d", name, per, c.bound)
		}
		runtime.KeepAlive(keep)
	}
}
