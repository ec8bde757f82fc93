package msrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc/auth"
)

func TestThrottleCounts(t *testing.T) {
	var tr throttle
	now := time.Unix(1000, 0)
	for range freeFailures {
		tr.failed("a", now)
	}
	if d := tr.delay("a", now); d != 0 {
		t.Errorf("%s after %d failures", d, freeFailures)
	}
	tr.failed("a", now)
	if d := tr.delay("a", now); d != failureDelay {
		t.Errorf("delay %s, want %s", d, failureDelay)
	}
	for range 100 {
		tr.failed("a", now)
	}
	if d := tr.delay("a", now); d != maxDelay {
		t.Errorf("delay %s, want %s", d, maxDelay)
	}
	if d := tr.delay("b", now); d != 0 {
		t.Errorf("another waits %s", d)
	}
	later := now.Add(failureExpiry + time.Second)
	if d := tr.delay("a", later); d != 0 {
		t.Errorf("delay %s after a quiet time", d)
	}
	if tr.failed("a", later); tr.delay("a", later) != 0 {
		t.Error("old failures still count")
	}
	for range 1000 { // as if on 1,000 parallel connections
		tr.failed("b", now)
		tr.queue("b", now)
	}
	if d := tr.queue("b", now); d != never {
		t.Errorf("behind a thousand guesses the answer comes after %s", d)
	}
	soon := now.Add(maxQueueWait)
	if tr.failed("b", soon); tr.queue("b", soon) > 2*maxDelay {
		t.Error("the queue outlives the guesses")
	}
	for i := range maxThrottled {
		tr.failed(fmt.Sprint(i), later)
	}
	if len(tr.seen) != maxThrottled || len(tr.order) != maxThrottled || tr.seen["a"] != nil {
		t.Errorf("%d and %d entries, want %d", len(tr.seen), len(tr.order), maxThrottled)
	}
}

// logon logs on and returns how long it took.
func (f *fixture) logon(password string) (time.Duration, error) {
	b := spnego(auth.LevelPrivacy)
	b.Auth = auth.NewSPNEGOClient(testUser, "", password)
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	c := f.dial()
	defer c.Close()
	began := time.Now()
	_, err := c.Bind(&b)
	return time.Since(began), err
}

// The right password is accepted after any number of wrong ones, but with a delay.
func TestFailedLogonsAreSlowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		for i := range freeFailures {
			if took, err := f.logon("wrong"); err == nil || took != 0 {
				t.Fatalf("failure %d took %s: %v", i, took, err)
			}
		}
		if took, err := f.logon("wrong"); err == nil || took < failureDelay {
			t.Errorf("a further failure took %s: %v", took, err)
		}
		if took, err := f.logon(testPassword); err != nil || took < failureDelay {
			t.Errorf("the right password took %s: %v", took, err)
		}
		time.Sleep(failureExpiry + time.Second)
		if took, err := f.logon(testPassword); err != nil || took != 0 {
			t.Errorf("after a quiet time the right password took %s: %v", took, err)
		}
	})
}

// A second port gives no further free guesses.
func TestSharedThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := overPipes(t)
		second := overPipes(t, func(c *Config) { c.Throttle = first.srv.Throttle() })
		for range freeFailures {
			if _, err := first.logon("wrong"); err == nil {
				t.Fatal("a wrong password was accepted")
			}
		}
		if took, err := second.logon("wrong"); err == nil || took < failureDelay {
			t.Errorf("a failure on the second server took %s: %v", took, err)
		}
	})
}

// Behind a long queue of guesses, no logon gets a response, even on an authenticated connection.
// Each such connection is eventually closed.
func TestLongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		b := ntlm(auth.LevelPrivacy)
		b.Contexts = []Context{testContext(0, SyntaxNDR)}
		client := f.bound(b)
		synctest.Wait() // the last message of this logon has no response, so the server may lag
		f.srv.mu.Lock()
		for c := range f.srv.conns {
			for range 1000 {
				f.srv.throttle.failed(c.at(accountKey(testUser)), time.Now())
				f.srv.throttle.queue(c.at(accountKey(testUser)), time.Now())
			}
		}
		f.srv.mu.Unlock()
		began := time.Now()
		b = ntlm(auth.LevelPrivacy)
		b.Contexts, b.AuthID = []Context{testContext(0, SyntaxNDR)}, 99
		_, err := client.Alter(&b)
		if err == nil {
			_, err = client.Call(0, opEcho, nil)
		}
		if took := time.Since(began); err == nil || took > f.srv.limits.Handshake {
			t.Errorf("another logon took %s: %v", took, err)
		}
		time.Sleep(failureExpiry)
		if took, err := f.logon(testPassword); err != nil || took != 0 {
			t.Errorf("a minute later the right password took %s: %v", took, err)
		}
	})
}

// Wrong passwords for an account are delayed from any address. The right password is not.
func TestGuessesAtAccountAreSlowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		const account = "account " + testUser
		for range freeFailures { // from elsewhere
			f.srv.throttle.failed(account, time.Now())
		}
		if took, err := f.logon("wrong"); err == nil || took < failureDelay {
			t.Errorf("a guess from a new address took %s: %v", took, err)
		}
		if took, err := f.logon(testPassword); err != nil || took != 0 {
			t.Errorf("the right password took %s: %v", took, err)
		}
	})
}

// Guessing over many connections is no faster than over one, and does not delay other accounts at
// the same address.
func TestGuessesAtOnceQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		for range freeFailures {
			if _, err := f.logon("wrong"); err == nil {
				t.Fatal("a wrong password is taken")
			}
		}
		const many = 15
		began := time.Now()
		var guesses sync.WaitGroup
		for range many {
			guesses.Go(func() {
				if _, err := f.logon("wrong"); err == nil {
					t.Error("a wrong password is taken")
				}
			})
		}
		time.Sleep(time.Second)
		b := spnego(auth.LevelPrivacy)
		b.Auth, b.Contexts = auth.NewSPNEGOClient("other", "", "wrong"), []Context{testContext(0, SyntaxNDR)}
		c, asked := f.dial(), time.Now()
		defer c.Close()
		if _, err := c.Bind(&b); err == nil || time.Since(asked) > 2*maxDelay {
			t.Errorf("another account waited %s: %v", time.Since(asked), err)
		}
		guesses.Wait()
		if took, least := time.Since(began), many*(many+1)/2*failureDelay; took < least {
			t.Errorf("%d guesses took %s, want %s", many, took, least)
		}
	})
}

// unprotected is an NTLM client that requests neither signing nor sealing at any level, and asks
// for a response to its last token.
type unprotected struct{ auth.Initiator }

func (u unprotected) Init(token []byte) ([]byte, bool, error) {
	reply, _, err := u.Initiator.Init(token)
	if token == nil {
		const sign, seal, keyExchange = 0x10, 0x20, 0x40000000
		binary.LittleEndian.PutUint32(reply[12:], binary.LittleEndian.Uint32(reply[12:])&^(sign|seal|keyExchange))
	}
	return reply, false, err
}

// If a logon would fail even with the right password, neither the response nor its timing reveals
// whether the password was right.
func TestUselessLogonsTellNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := overPipes(t)
		for range freeFailures + 1 {
			if _, err := f.logon("wrong"); err == nil {
				t.Fatal("a wrong password is taken")
			}
		}
		for _, password := range []string{"wrong", testPassword} {
			b := ntlm(auth.LevelPrivacy)
			b.Auth, b.Contexts = unprotected{auth.NewNTLMClient(testUser, "", password)}, contextsOfTest
			c, began := f.dial(), time.Now()
			_, err := c.Bind(&b)
			wantFault(t, err, FaultSecPackage)
			if took := time.Since(began); took < 3*failureDelay { // one for the address, two for the account
				t.Errorf("%s took %s", password, took)
			}
		}
	})
}

// unreachableDomain is a domain whose controllers cannot be reached.
type unreachableDomain struct{}

func (unreachableDomain) Logon(*auth.NetworkLogon) (*auth.Identity, [16]byte, error) {
	return nil, [16]byte{}, errors.New("no controller answers")
}

// While no domain controller answers, guesses take equally long for local and unknown names, and do
// not delay domain users.
func TestGuessesWithoutDomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		took := map[string]time.Duration{}
		for _, user := range []string{testUser, "stranger"} {
			f := overPipes(t, func(c *Config) {
				mech := auth.NewNTLM(newTestUsers(), auth.Target{NetBIOSName: "NODE1"})
				mech.Authority = unreachableDomain{}
				c.Mechanisms[auth.TypeSPNEGO] = auth.NewSPNEGO(mech)
			})
			began := time.Now()
			for range freeFailures + 5 {
				b := spnego(auth.LevelPrivacy)
				b.Auth, b.Contexts = auth.NewSPNEGOClient(user, "CORP", "wrong"), contextsOfTest
				if _, err := f.dial().Bind(&b); err == nil {
					t.Fatal("a wrong password is taken")
				}
			}
			took[user] = time.Since(began)
			key := accountKey(user)
			if held := f.srv.throttle.delay(key, time.Now()) > 0; held != (user == testUser) {
				t.Errorf("logons of %s are held up: %v", user, held)
			}
		}
		if took[testUser] != took["stranger"] || took[testUser] == 0 {
			t.Errorf("guesses took %v", took)
		}
	})
}

// Machines in one IPv6 network share quotas and the delays for one account, but not the delays for
// other failed logons.
func TestNeighbours(t *testing.T) {
	var conns []*conn
	for _, addr := range []string{"2001:db8::1", "2001:db8::2"} {
		a := &net.TCPAddr{IP: net.ParseIP(addr), Port: 49152}
		conns = append(conns, &conn{remote: a, addr: SiteOf(a)})
	}
	a, b := conns[0], conns[1]
	if a.addr != b.addr || a.at("x") != b.at("x") || a.host() == b.host() {
		t.Errorf("%v %q %q, %v %q %q", a.addr, a.at("x"), a.host(), b.addr, b.at("x"), b.host())
	}
}
