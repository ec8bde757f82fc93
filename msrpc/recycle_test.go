package msrpc

import (
	"errors"
	"testing"

	"clusd/msrpc/auth"
)

// A client that takes a new context and logon for each call never reaches the limits of a DCOM
// interface.
func TestContextsOfDCOMAreRecycled(t *testing.T) {
	f := overTCP(t, withLimits(Limits{Contexts: 2, Security: 4}), func(c *Config) { c.Interfaces[0].DCOM = true })
	c := f.bound(ntlm(auth.LevelPrivacy))
	for id := uint16(1); id < 10; id++ {
		b := ntlm(auth.LevelPrivacy)
		b.Contexts, b.AuthID = []Context{testContext(id, SyntaxNDR64, SyntaxNDR)}, 100+uint32(id)
		res, err := c.Alter(&b)
		if err != nil || res[0].Result != resultAccept || res[0].Transfer != SyntaxNDR {
			t.Fatalf("context %d: %+v, %v", id, res, err)
		}
		if _, err = c.Call(id, opEchoWork, nil); err != nil {
			t.Fatalf("context %d: %v", id, err)
		}
	}
	if _, err := c.Call(1, opEcho, nil); !errors.Is(err, FaultUnkIf) {
		t.Errorf("a call on a dropped context: %v", err)
	}
}

func TestPublicOpnums(t *testing.T) {
	f := overTCP(t, func(c *Config) {
		c.Interfaces[0].MinLevel, c.Interfaces[0].Public = auth.LevelPrivacy, []uint16{opEcho}
	})
	for _, b := range []Bind{{}, ntlmAs("", "", auth.LevelConnect), ntlm(auth.LevelIntegrity)} {
		c := f.bound(b)
		if _, err := c.Call(0, opEcho, nil); err != nil {
			t.Errorf("level %d, the public opnum: %v", b.Level, err)
		}
		if _, err := c.Call(0, opEchoWork, nil); !errors.Is(err, FaultAccessDenied) {
			t.Errorf("level %d, another opnum: %v", b.Level, err)
		}
	}
}
