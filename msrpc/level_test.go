package msrpc

import (
	"errors"
	"testing"

	"clusd/msrpc/auth"
)

// An anonymous logon does not raise the limits of an unauthenticated client.
func TestAnonymousLogonKeepsLimits(t *testing.T) {
	limits := Limits{AnonStubSize: 10_000, HandlesTotal: 16, AnonHandles: 4}
	f := overTCP(t, withLimits(limits), func(c *Config) { c.Interfaces[0].AllowAnonymous = true })
	for _, b := range []Bind{{}, ntlmAs("", "", auth.LevelIntegrity)} { // they share the address's two handles
		if _, err := f.bound(b).Call(0, opOpen, []byte("h")); err != nil {
			t.Fatal(err)
		}
	}
	c := f.bound(ntlmAs("", "", auth.LevelConnect))
	_, err := c.Call(0, opOpen, []byte("h"))
	wantFault(t, err, FaultNoMemory)
	_, err = c.Call(0, opEcho, make([]byte, limits.AnonStubSize+1))
	wantFault(t, err, FaultAccessDenied)

	f.srv.mu.Lock()
	defer f.srv.mu.Unlock()
	for conn := range f.srv.conns {
		if conn.authed.Load() {
			t.Error("the connection counts as authenticated, so it could idle indefinitely")
		}
	}
}

// unkeyedMech authenticates every client, but cannot protect PDUs.
type unkeyedMech struct{ openMech }

func (m unkeyedMech) New() auth.Acceptor         { return m }
func (m unkeyedMech) Context() auth.Context      { return m }
func (unkeyedMech) Allows(level auth.Level) bool { return level < auth.LevelPkt }

// A logon without keys for its level completes, but no request is served.
func TestLogonWithoutKeys(t *testing.T) {
	f := overTCP(t, func(c *Config) { c.Mechanisms[typeOpen] = unkeyedMech{} })
	for _, level := range []auth.Level{auth.LevelPkt, auth.LevelIntegrity} {
		for signed, want := range map[bool]Fault{true: FaultSecPackage, false: FaultAccessDenied} {
			c := f.dial()
			sec := &secContext{typ: typeOpen, level: level, ctx: openMech{}}
			c.Send(makeBind(ptBind, 1, &Bind{Contexts: contextsOfTest}, sec, []byte("token")))
			if _, _, err := c.bindAnswer(); err != nil {
				t.Fatal(err)
			}
			if signed {
				c.sec = sec
			}
			_, err := c.Call(0, opEcho, nil)
			wantFault(t, err, want)
			wantClosed(t, c)
		}
	}
}

func TestLevelCallIsRefused(t *testing.T) {
	b := ntlm(auth.LevelCall)
	b.Contexts = contextsOfTest
	_, err := overTCP(t).dial().Bind(&b)
	if nak := (*BindNak)(nil); !errors.As(err, &nak) || nak.Reason != nakInvalidToken {
		t.Errorf("bind: %v", err)
	}
}
