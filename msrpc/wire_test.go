//go:build system || long

// These tests run Samba's and impacket's clients against a server on port 135 of a loopback
// address. They need root and the Debian packages samba-testsuite and python3-impacket.

package msrpc

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/rs/zerolog"

	"clusd/internal/testkit/need"
	"clusd/msrpc/ndr"
)

const wireHost = "127.77.1.35"

// policies implements the part of lsarpc that smbtorture's rpc.bind uses: OpenPolicy2 and Close.
type policies struct{ iface *Interface }

type policyOut struct {
	Handle ndr.Handle
	Status uint32
}

func (policies) Blocks(uint16) bool { return false }

func (p *policies) Serve(c *Call) error {
	switch c.Opnum {
	case 44:
		h, err := c.Assoc.NewHandle(p.iface, p, nil)
		if err != nil {
			return err
		}
		return c.encode(&policyOut{Handle: h})
	case 0:
		var in eptHandleFree
		if err := c.decode(&in); err != nil {
			return err
		}
		if _, ok := c.Assoc.CloseHandle(in.Handle, p.iface); !ok {
			return FaultContextMismatch
		}
		return c.encode(&policyOut{})
	}
	return FaultOpRange
}

// wireServer serves an endpoint mapper and some interfaces that clients know.
func wireServer(t *testing.T, host string) {
	t.Helper()
	need.Root(t, "to listen on port 135")
	serve := func(addr string, cfg Config) uint16 {
		cfg.Mechanisms, cfg.Principal = testMechanisms(), "host/node1"
		cfg.Logger = zerolog.New(zerolog.NewTestWriter(t)).Level(zerolog.ErrorLevel)
		s, err := NewServer(cfg)
		if err != nil {
			t.Fatal(err)
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatalf("%v: run as root", err)
		}
		served := make(chan error, 1)
		go func() { served <- s.Serve(context.Background(), l) }()
		t.Cleanup(func() {
			if err := s.Shutdown(context.Background()); err != nil {
				t.Error(err)
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
		})
		return uint16(l.Addr().(*net.TCPAddr).Port)
	}
	lsa := &policies{}
	lsa.iface = &Interface{Name: "lsarpc", ID: *uuid.MustParse("12345778-1234-abcd-ef00-0123456789ab"), NumOps: 80, Handler: lsa}
	clusapi := &Interface{
		Name: "clusapi", ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: 3, NumOps: 188,
		Handler: handlerFunc(func(*Call) error { return FaultBadStub }),
	}
	netlogon := &Interface{
		Name: "netlogon", ID: *uuid.MustParse("12345678-1234-abcd-ef00-01234567cffb"), Major: 1, NumOps: 50,
		Handler: handlerFunc(func(c *Call) error { c.Reply = append(c.Reply, make([]byte, 12)...); return nil }),
	}
	all := []*Interface{lsa.iface, clusapi, netlogon}
	port := serve(host+":0", Config{Interfaces: all, Limits: Limits{AnonStubSize: 4 << 20}})
	var r Registry
	for _, i := range all {
		r.Add(Endpoint{Interface: i.ID, Major: i.Major, Minor: i.Minor, Annotation: i.Name, Port: port})
	}
	serve(host+":135", Config{Interfaces: []*Interface{NewEndpointMapper(&r)}})
}

func run(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	need.Programs(t, name)
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

func TestSMBTorture(t *testing.T) {
	wireServer(t, wireHost)
	for _, suite := range []string{
		"rpc.epmapper.epmapper.Map_simple", "rpc.epmapper.epmapper.Lookup_simple", "rpc.epmapper.epmapper.Lookup_terminate_search",
		"rpc.mgmt", "rpc.scanner", "rpc.bind.assoc_group_handles_external",
		"rpc.bind.ntlm,sign", "rpc.bind.ntlm,sign,seal", "rpc.bind.spnego,sign", "rpc.bind.spnego,sign,seal",
		"rpc.bind.bigendian,ntlm,sign", "rpc.bind.bigendian,ntlm,sign,seal",
		"rpc.bind.bigendian,spnego,sign", "rpc.bind.bigendian,spnego,sign,seal",
	} {
		t.Run(suite, func(t *testing.T) {
			out := run(t, nil, "smbtorture", "ncacn_ip_tcp:"+wireHost, "-U", testUser+"%"+testPassword, suite)
			if !strings.Contains(out, "\nsuccess: ") {
				t.Errorf("%s", out)
			}
			if suite == "rpc.scanner" && !regexp.MustCompile(`'clusapi'\n\s*188 calls available`).MatchString(out) {
				t.Errorf("clusapi has not 188 calls:\n%s", out)
			}
		})
	}
}

func TestImpacketDump(t *testing.T) {
	wireServer(t, wireHost)
	const script = "from impacket.dcerpc.v5 import epm\nfor e in epm.hept_lookup('" + wireHost + "'): print(epm.PrintStringBinding(e['tower']['Floors']))"
	out := run(t, nil, "/usr/bin/python3", "-c", script)
	if n := strings.Count(out, "ncacn_ip_tcp:"+wireHost+"["); n != 3 {
		t.Errorf("%d endpoints, want 3:\n%s", n, out)
	}
}

// TestSambaRawFragments runs the cases of Samba's raw protocol suite that send fragments to the
// netlogon interface, which clusd does not serve. conformance/clients runs the others.
//
// Four cases wait 10 ms after each of 700 or more fragments. So the cases run in groups at the same
// time, each group with a server of its own.
func TestSambaRawFragments(t *testing.T) {
	const python = "/usr/bin/python3"
	need.Programs(t, python)
	var groups sync.WaitGroup
	defer groups.Wait()
	for i, group := range []struct {
		patterns string
		cases    int
	}{
		{"-k _requests01", 1},
		{"-k _requests02", 1},
		{"-k _requests03", 1},
		{"-k _requests05", 1},
		{"-k _requests04 -k *_requests", 12},
	} {
		host := fmt.Sprint("127.77.1.", 40+i)
		wireServer(t, host)
		env := []string{"SMB_CONF_PATH=/dev/null", "SERVER=" + host, "PYTHONDONTWRITEBYTECODE=1"}
		args := strings.Fields("-m unittest " + group.patterns + " samba.tests.dcerpc.raw_protocol")
		groups.Go(func() {
			if out := run(t, env, python, args...); !strings.Contains(out, fmt.Sprintf("\nRan %d test", group.cases)) {
				t.Errorf("%s: want %d cases:\n%s", group.patterns, group.cases, out)
			}
		})
	}
}
