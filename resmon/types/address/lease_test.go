//go:build system || long

package address

import (
	"bufio"
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

func TestMain(m *testing.M) { typetest.Main(m, registry) }

func registry() (*types.Registry, error) { return types.NewRegistry(Kinds()) }

func shell(t *testing.T, text string, args ...any) {
	t.Helper()
	out, err := exec.Command("sh", "-ec", fmt.Sprintf(text, args...)).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", fmt.Sprintf(text, args...), err, out)
	}
}

// serveDHCP starts the ISC DHCP server in its own network namespace, on the link of eth7. It leases
// two addresses for a few seconds. The server syncs each lease before it replies, so its files are
// in /run, which is in memory.
func serveDHCP(t *testing.T) (server *exec.Cmd, leases string) {
	t.Helper()
	dir, err := os.MkdirTemp("/run", "dhcpd") //nolint:usetesting // which is on a disk
	if err != nil {
		t.Fatal(err)
	}
	leases = filepath.Join(dir, "leases")
	server = exec.Command("unshare", "--net", "sh", "-ec", fmt.Sprintf(`echo there; read plugged
ip addr add 198.51.100.1/24 dev server && ip link set server up; touch %[1]s/leases
printf 'authoritative; default-lease-time 12; min-lease-time 12; max-lease-time 12;
subnet 198.51.100.0 netmask 255.255.255.0 { range 198.51.100.50 198.51.100.51; }' >%[1]s/conf
exec dhcpd -f -q -cf %[1]s/conf -lf %[1]s/leases -pf %[1]s/pid server`, dir))
	log := &strings.Builder{}
	server.Stderr = log
	in, err := server.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := server.StdoutPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait() // it was killed
		if t.Failed() {
			t.Logf("dhcpd says:\n%s", log)
		}
	})
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	shell(t, `ip link add eth7 type veth peer name server netns %d && ip addr add 198.51.100.2/24 dev eth7 && ip link set eth7 up`, server.Process.Pid)
	if _, err := in.Write([]byte("plugged\n")); err != nil {
		t.Fatal(err)
	}
	typetest.Until(t, "eth7 has a carrier", func() (string, bool) {
		b, err := os.ReadFile("/sys/class/net/eth7/carrier")
		return string(b), err == nil && string(b) == "1\n"
	})
	return server, leases
}

// An address from a real DHCP server exists while its resource is online, also as seen by a fresh
// host. The lease is renewed while the server answers, and the resource fails when it does not.
func TestDHCP(t *testing.T) {
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	server, leases := serveDHCP(t)
	ip := types.Resource{
		ID: "0f0e0d0c-0b0a-0908-0706-050403020100", Name: "IP", Type: typeIPv4, Node: "n1", Properties: types.Properties{"EnableDhcp": uint32(1), "Network": "Front"},
		Networks: []types.Network{{ID: "1", Name: "Front", Prefix: "198.51.100.0/24", Role: 3, Adapter: "eth7"}},
	}
	here := func() []netip.Addr {
		t.Helper()
		list, err := labelled(labelOf(ip.ID))
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	n.Run(resmon.Check, ip, resmon.Stopped)
	n.Run(resmon.Online, ip, resmon.Onlined)
	first := here()
	if len(first) != 1 || first[0].String() != "198.51.100.50" && first[0].String() != "198.51.100.51" {
		t.Fatalf("it has %v", first)
	}
	shown := n.Wait("the lease to be shown", func(e resmon.Event) bool { return e.Published["DhcpAddress"] == first[0].String() }).Published
	if shown["DhcpServer"] != "198.51.100.1" || shown["DhcpSubnetMask"] != "255.255.255.0" ||
		shown["LeaseExpiresTime"].(uint64)-shown["LeaseObtainedTime"].(uint64) != 12*uint64(time.Second/100) {
		t.Errorf("shown: %v", shown)
	}
	n.Run(resmon.Check, ip, resmon.Active)
	n.Wait("a renewal", func(e resmon.Event) bool {
		expires, ok := e.Published["LeaseExpiresTime"].(uint64)
		return ok && expires > shown["LeaseExpiresTime"].(uint64)
	})

	// The resource gets the same address again, on any node.
	for _, end := range []resmon.Kind{resmon.Offline, resmon.Terminate} {
		n.Run(end, ip, resmon.Stopped)
		if left := here(); len(left) != 0 {
			t.Errorf("offline, it has %v", left)
		}
		n.Run(resmon.Check, ip, resmon.Stopped)
		shell(t, "ip link set eth7 down && ip link set eth7 address 02:00:00:00:00:%02x && ip link set eth7 up", end)
		n.Run(resmon.Online, ip, resmon.Onlined)
		if again := here(); !slices.Equal(again, first) {
			t.Errorf("it has %v, and had %v", again, first)
		}
	}
	if b, err := os.ReadFile(leases); err != nil || !strings.Contains(string(b), `uid "\377`) {
		t.Errorf("the server knows the resource by something else: %v: %s", err, b)
	}

	// Control codes renew and release the lease.
	control := func(code uint32) {
		t.Helper()
		if _, status, err := n.Control(t.Context(), resmon.ControlRequest{Resource: ip, Code: code}); err != nil || status != 0 {
			t.Errorf("control code %#x: %d %v", code, status, err)
		}
	}
	control(0x014001be)
	control(0x014001c2)
	if e := n.Failure(ip); !strings.Contains(e.Reason, "released") {
		t.Errorf("%+v", e)
	}
	typetest.Until(t, "the server has the address back", func() (string, bool) {
		b, err := os.ReadFile(leases)
		last := string(b[max(0, bytes.LastIndex(b, []byte("lease "))):])
		return last, err == nil && strings.Contains(last, "  binding state free")
	})

	// An address that another machine has is declined.
	shell(t, "nsenter -t %d -n ip addr add %s/32 dev server", server.Process.Pid, first[0])
	if e := n.Run(resmon.Online, ip, resmon.OnlineFailed); !strings.Contains(e.Reason, "in use by another machine") {
		t.Errorf("%+v", e)
	}
	n.Run(resmon.Online, ip, resmon.Onlined)
	if second := here(); len(second) != 1 || second[0] == first[0] {
		t.Errorf("it has %v, and another machine %v", second, first)
	}
	// Killing it would remove the link.
	if err := server.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if e := n.Failure(ip); !strings.Contains(e.Reason, "no DHCP server answers") {
		t.Errorf("%+v", e)
	}
	if left := here(); len(left) != 0 {
		t.Errorf("it has failed, and has %v", left)
	}
}
