package netlogon

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// controller is a Netlogon server named DC1 that checks its name as [MS-NRPC] requires. It refuses
// every logon with status.
type controller struct {
	grants, status uint32
	level          atomic.Uint32 // of the last logon
	challenge      atomic.Value  // the client's
}

func (*controller) Blocks(uint16) bool { return false }

func (dc *controller) Serve(c *msrpc.Call) (err error) {
	theirs := [8]byte{1, 2, 3, 4, 5, 6, 7, 8}
	switch c.Opnum {
	case netrServerReqChallenge:
		var in challengeIn
		if _, err = ndr.Decode(c.Stub, c.Format, &in); err != nil {
			return err
		}
		dc.challenge.Store(in.Challenge)
		out := challengeOut{Challenge: theirs}
		if *in.Server != `\\DC1` {
			out.Status = statusInvalidComputerName
		}
		c.Reply, err = ndr.Append(c.Reply, c.Format, &out)
	case netrServerAuthenticate3:
		var in authenticateIn
		if _, err = ndr.Decode(c.Stub, c.Format, &in); err != nil {
			return err
		}
		key := auth.NewNetlogonKey([16]byte{}, dc.challenge.Load().([8]byte), theirs)
		c.Reply, err = ndr.Append(c.Reply, c.Format, &authenticateOut{Credential: key.Credential(theirs), Options: in.Options & dc.grants})
	default:
		var in logonIn
		_, err = ndr.Decode(c.Stub, c.Format, &in)
		dc.level.Store(uint32(in.Level))
		c.Reply = binary.LittleEndian.AppendUint32(append(c.Reply, make([]byte, 16)...), dc.status)
	}
	return err
}

// open starts the controller, with or without NTLM, and negotiates a key with it by its address.
func (dc *controller) open(t *testing.T, ntlm bool) (*channel, error) {
	t.Helper()
	cfg := msrpc.Config{Interfaces: []*msrpc.Interface{{Name: "netlogon", ID: logonInterface.ID, Major: 1, NumOps: 40, Handler: dc}}}
	if ntlm {
		cfg.Mechanisms = map[uint8]auth.Mechanism{auth.TypeNTLM: auth.NewNTLM(nil, auth.Target{NetBIOSName: "DC1"})}
	}
	server, err := msrpc.NewServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(t.Context(), l)
	t.Cleanup(func() { server.Shutdown(context.Background()) })
	c := &channel{cfg: &Config{Domain: "CORP", Computer: "CLUS1"}, server: serverName(t.Context(), "127.0.0.1", l.Addr().String())}
	if c.Client, err = msrpc.Dial(t.Context(), l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_, err = c.authenticate(t.Context(), [16]byte{})
	return c, err
}

// A controller that is given by address is called by its name. If it does not reveal the name, the
// error does not blame the machine account's password.
func TestControllerByAddress(t *testing.T) {
	dc := &controller{grants: requiredOptions}
	if _, err := dc.open(t, true); err != nil {
		t.Error(err)
	}
	if _, err := dc.open(t, false); err == nil || !strings.Contains(err.Error(), "does not accept 127.0.0.1 as its name") {
		t.Errorf("got %v", err)
	}
}

// Logons are transitive if the controller grants option P. NTLM that a policy blocks is a refusal
// of the user, which keeps the channel open.
func TestLogonLevel(t *testing.T) {
	for grants, want := range map[uint32]uint32{requiredOptions: 2, requiredOptions | 0x8000: 6} {
		dc := &controller{grants: grants, status: 0xc0000418}
		c, err := dc.open(t, true)
		if err != nil {
			t.Fatal(err)
		}
		var reason auth.Reason
		_, _, err = c.logon(t.Context(), &auth.NetworkLogon{User: "alice", Domain: "SIBLING"})
		if !errors.As(err, &reason) || !strings.Contains(string(reason), "blocks NTLM") || dc.level.Load() != want {
			t.Errorf("options %#x: level %d, want %d; %v", grants, dc.level.Load(), want, err)
		}
	}
}
