package msrpc

import (
	"errors"
	"net"
	"strings"
	"testing"

	"clusd/msrpc/auth"
)

func (f *fixture) dialLocal() *Client {
	ours, theirs := net.Pipe()
	f.srv.ServeLocal(theirs, &auth.Identity{User: "root", SID: "S-1-5-18"})
	f.t.Cleanup(func() { _ = ours.Close() })
	return NewClient(ours)
}

// A local client is who the server was told, and cannot log on as anybody else.
func TestLocalIdentity(t *testing.T) {
	f := overTCP(t)
	c := f.dialLocal()
	bindTest(t, c, Bind{Flags: PFCHeaderSign})
	if who, err := c.Call(0, opWho, nil); err != nil || !strings.HasPrefix(string(who), "user=root anonymous=false level=6") {
		t.Errorf("%s, %v", who, err)
	}
	if got, err := c.Call(0, opEchoWork, pattern(50_000)); err != nil || len(got) != 50_000 {
		t.Errorf("echo of several fragments: %d bytes, %v", len(got), err)
	}
	b := ntlm(auth.LevelPrivacy)
	b.Contexts = []Context{testContext(0, SyntaxNDR)}
	if _, err := f.dialLocal().Bind(&b); !errors.As(err, new(*BindNak)) {
		t.Errorf("bind with a token: %v", err)
	}
}

func TestLocalConnectionsAreBounded(t *testing.T) {
	f := overTCP(t, withLimits(Limits{ConnsPerAddr: 1}))
	bindTest(t, f.dialLocal(), Bind{})
	wantClosed(t, f.dialLocal())
	wantEcho(t, f.bound(Bind{}))
}
