package peer

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"
)

// A second process on a node can make calls with that node's certificate. The test also checks the
// refusals.
func TestCall(t *testing.T) {
	ca := testAuthority()
	var from Identity
	a := newNode(t, ca, 1, func(c *Config) {
		c.Revoked = func(id ID) bool { return id == 9 }
		c.CallHandler = func(_ context.Context, who Identity, req []byte) ([]byte, error) {
			from = who
			switch string(req) {
			case "refuse":
				return nil, refuse(ErrBusy, "later")
			case "long":
				return make([]byte, MaxCall+1), nil
			}
			return append([]byte("re: "), req...), nil
		}
	})
	silent := newNode(t, ca, 3, nil)
	addr, other := tcpNode(t, a), tcpNode(t, silent)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cred := testCredentials(ca, testIdentity(2))
	for range 2 {
		if reply, err := Call(ctx, cred, 1, addr, []byte("hello")); err != nil || string(reply) != "re: hello" || from != testIdentity(2) {
			t.Fatalf("reply %q to %v: %v", reply, from, err)
		}
	}
	for name, c := range map[string]struct {
		cred  *Credentials
		epoch uint64
		addr  string
		req   string
		want  error
	}{
		"handler refuses": {cred, 1, addr, "refuse", ErrBusy},
		"handler fails":   {cred, 1, addr, "long", ErrInternal},
		"no handler":      {cred, 1, other, "hello", ErrBadRequest},
		"other epoch":     {cred, 2, addr, "hello", ErrOtherEpoch},
		"revoked":         {testCredentials(ca, testIdentity(9)), 1, addr, "hello", ErrRevoked},
		"other authority": {testCredentials(testAuthority(), testIdentity(2)), 1, addr, "hello", ErrCertificate},
		"too long":        {cred, 1, addr, string(bytes.Repeat([]byte("x"), MaxCall+1)), ErrTooLarge},
	} {
		if _, err := Call(ctx, c.cred, c.epoch, c.addr, []byte(c.req)); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A node learns of a later epoch from any peer that connects, except a revoked one.
func TestNewEpoch(t *testing.T) {
	for name, c := range map[string]struct{ dials, revoked bool }{
		"it is connected to": {}, "it connects": {dials: true}, "revoked": {revoked: true}, "revoked, connects": {dials: true, revoked: true},
	} {
		t.Run(name, func(t *testing.T) {
			ca, heard := testAuthority(), make(chan uint64, 100)
			refused := make(chan struct{}, 100)
			old := newNode(t, ca, 1, func(cfg *Config) {
				cfg.OnNewEpoch = func(e uint64) { heard <- e }
				cfg.OnRefused = func(Refusal) { refused <- struct{}{} }
				cfg.Revoked = func(ID) bool { return c.revoked }
			})
			young := newNode(t, ca, 2, func(cfg *Config) {
				cfg.Epoch = 7
				cfg.OnNewEpoch = func(e uint64) { t.Errorf("epoch %d is not newer", e) }
			})
			from, to := young, old
			if c.dials {
				from, to = old, young
			}
			addr := tcpNode(t, to)
			from.SetPeers(map[ID]Addrs{to.id: {addr}})
			defer from.stop()
			select {
			case e := <-heard:
				if c.revoked || e != 7 {
					t.Errorf("learned of epoch %d", e)
				}
			case <-refused:
				if !c.revoked {
					if e := <-heard; e != 7 {
						t.Errorf("learned of epoch %d", e)
					}
				}
			case <-time.After(time.Minute):
				t.Error("nothing heard")
			}
		})
	}
}
