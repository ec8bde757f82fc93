//go:build system || long

package address

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// anyLink makes an interface that has a carrier, and no address of its own.
func anyLink(t *testing.T, name string) *link {
	t.Helper()
	shell(t, "ip link add %s type veth peer name other && ip link set %[1]s up && ip link set other up", name)
	t.Cleanup(func() { shell(t, "ip link del %s", name) })
	l, err := findLink(name)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func on(l *link, prefix string) wanted {
	return wanted{prefix: netip.MustParsePrefix(prefix), adapter: l.name}
}

// Each of several addresses in a subnet can be removed without the others, even the primary, which
// may be the node's own.
func TestOthersStay(t *testing.T) {
	l := anyLink(t, "eth8")
	all := []wanted{on(l, "203.0.113.80/24"), on(l, "203.0.113.81/24"), on(l, "203.0.113.82/24")}
	if holder, err := l.claim(t.Context(), all[0]); holder != "" || err != nil {
		t.Fatal(holder, err)
	}
	for _, w := range all[1:] { // without probing, so that the first does not expire meanwhile
		if err := l.add(w); err != nil {
			t.Fatal(err)
		}
	}
	for i, w := range all {
		if err := release(w.addr()); err != nil {
			t.Fatal(err)
		}
		for j, other := range all {
			if here, _, err := holders(other.addr()); (len(here) > 0) != (j > i) || err != nil {
				t.Errorf("without %s, %s is on %d interfaces, %v", w.addr(), other.addr(), len(here), err)
			}
		}
	}
}

// online brings an address online on an interface.
func online(t *testing.T, l *link, text string) (*typetest.Node, types.Resource) {
	t.Helper()
	reg, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, reg)
	r := types.Resource{
		ID: "ip", Name: "IP", Type: typeIPv4, Node: "n1", Properties: types.Properties{"Address": text}, LooksAlive: 20 * time.Millisecond,
		Networks: []types.Network{{ID: "1", Name: "Front", Prefix: "203.0.113.0/24", Role: 3, Adapter: l.name}},
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	return n, r
}

// The node's own address can be removed and come back with its routes, as happens when a network
// manager briefly sees no carrier.
func TestOwnAddressComesBack(t *testing.T) {
	l := anyLink(t, "eth8")
	shell(t, "ip addr add 203.0.113.1/24 dev eth8")
	n, r := online(t, l, "203.0.113.80")
	shell(t, `ip addr del 203.0.113.1/24 dev eth8; ip addr add 203.0.113.1/24 dev eth8
ip route add default via 203.0.113.254
ip route get 203.0.113.7 | grep "src 203.0.113.1 "
! ip addr show dev eth8 | grep secondary`)
	n.Run(resmon.Offline, r, resmon.Stopped)
	shell(t, "ip route get 203.0.113.7 | grep 'src 203.0.113.1 '")
}

// An address that a network manager removes is restored, unless another machine has taken it or it
// is removed repeatedly.
func TestRemovedAddressComesBack(t *testing.T) {
	l := anyLink(t, "eth8")
	shell(t, `ip addr add 203.0.113.1/24 dev eth8
ip netns add machine; ip link set other netns machine; ip -n machine link set other up`)
	defer shell(t, "ip -n machine link set other netns $$; ip netns del machine")
	n, r := online(t, l, "203.0.113.80")
	remove := func() {
		t.Helper()
		shell(t, "ip addr del 203.0.113.80/32 dev eth8")
	}
	for range maxLosses {
		remove()
		typetest.Until(t, "it is there again", func() (string, bool) {
			here, _, err := holders(netip.MustParseAddr("203.0.113.80"))
			return fmt.Sprint(err), len(here) == 1
		})
	}
	n.Run(resmon.Check, r, resmon.Active)
	remove()
	if e := n.Failure(r); !strings.Contains(e.Reason, "times in a row") {
		t.Errorf("%+v", e)
	}

	n.Run(resmon.Online, r, resmon.Onlined)
	shell(t, "ip -n machine addr add 203.0.113.80/24 dev other")
	remove()
	if e := n.Failure(r); !strings.Contains(e.Reason, "in use by another machine") {
		t.Errorf("%+v", e)
	}
	if here, _, err := holders(netip.MustParseAddr("203.0.113.80")); len(here) > 0 || err != nil {
		t.Errorf("another machine has it, and it is on %d interfaces, %v", len(here), err)
	}
}

// deaf is a stub Env for an address that is not a resource.
type deaf struct{ types.Env }

func (deaf) Register(string, string) error { return nil }
func (deaf) Status(string, uint64)         {}

// The address is restored after a network manager recreates the interface, as it does with VLANs
// and bonds.
func TestLinkComesBack(t *testing.T) {
	l := anyLink(t, "eth8")
	i := &instance{keeper: &keeper{link: l, wanted: on(l, "203.0.113.80/24"), env: deaf{}}}
	if holder, err := l.claim(t.Context(), i.keeper.wanted); holder != "" || err != nil {
		t.Fatal(holder, err)
	}
	shell(t, "ip link del eth8")
	for range maxLosses + 1 {
		if err := errors.Join(i.IsAlive(t.Context()), i.keeper.renew(t.Context())); err != nil {
			t.Errorf("without its interface: %v", err)
		}
	}
	shell(t, "ip link add eth8 type veth peer name other && ip link set eth8 up && ip link set other up")
	if err := errors.Join(i.LooksAlive(t.Context()), i.keeper.renew(t.Context())); err != nil {
		t.Error(err)
	}
	here, _, err := holders(i.keeper.wanted.addr())
	if len(here) != 1 || here[0].link.Attrs().Index == l.index {
		t.Errorf("it is on %+v, %v", here, err)
	}
}

// An address that resumes while its interface is switched off returns with the interface.
func TestResumeWithoutLink(t *testing.T) {
	l := anyLink(t, "eth8")
	for _, prefix := range []string{"203.0.113.80/24", "2001:db8:7::80/64"} {
		w := on(l, prefix)
		i := &instance{env: deaf{}, keeper: &keeper{link: l, wanted: w}}
		shell(t, "ip link set eth8 down")
		if err := errors.Join(i.Resume(t.Context()), i.IsAlive(t.Context())); err != nil {
			t.Fatal(err)
		}
		shell(t, "ip link set eth8 up")
		typetest.Until(t, prefix+" is usable", func() (string, bool) {
			here, _, err := holders(w.addr())
			return fmt.Sprint(err), len(here) == 1 && here[0].addr.Flags&unix.IFA_F_TENTATIVE == 0
		})
		if err := i.Suspend(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// A bridge counts as disconnected when its network card is, even if a guest is running.
func TestBridgeCarrier(t *testing.T) {
	shell(t, `ip link add br8 type bridge; ip link set br8 up
ip link add guest8 type veth peer name inside8; ip link set guest8 master br8 up; ip link set inside8 up`)
	shell(t, "ip link add link br8 name above8 type macvlan; ip link set above8 up")
	defer shell(t, "ip link del br8; ip link del guest8")
	l, err := findLink("br8")
	above, verr := findLink("above8")
	if err = errors.Join(err, verr); err != nil {
		t.Fatal(err)
	}
	expect := func(plugged bool) {
		t.Helper()
		typetest.Until(t, fmt.Sprint("it has a carrier: ", plugged), func() (string, bool) {
			err, verr := l.carrier(), above.carrier()
			return fmt.Sprint(err, verr), (err == nil) == plugged && (verr == nil) == plugged
		})
	}
	expect(true) // it has no card
	anyLink(t, "eth8")
	shell(t, "ip link add link eth8 name card8 type macvlan; ip link set card8 master br8 up") // whose carrier is that of eth8
	expect(true)
	shell(t, "ip link set other down")
	expect(false)
	if now, err := netlink.LinkByIndex(l.index); err != nil || now.Attrs().RawFlags&unix.IFF_RUNNING == 0 {
		t.Errorf("the bridge itself has none: %v", err)
	}
	shell(t, "ip link set other up")
	expect(true)
}

// Both ends of a connection notice that the address was removed.
func TestConnectionsEnd(t *testing.T) {
	l := anyLink(t, "eth7")
	for _, prefix := range []string{"203.0.113.90/24", "2001:db8:7::90/64"} {
		w := on(l, prefix)
		if holder, err := l.claim(t.Context(), w); holder != "" || err != nil {
			t.Fatal(holder, err)
		}
		listener, err := net.Listen("tcp", netip.AddrPortFrom(w.addr(), 0).String())
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		client, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()
		if err := release(w.addr()); err != nil {
			t.Fatal(err)
		}
		for _, end := range []net.Conn{client, server} {
			if err := end.SetReadDeadline(time.Now().Add(typetest.Patience / 10)); err != nil {
				t.Fatal(err)
			}
			if _, err := end.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a connection of %s: %v, want its end", w.addr(), err)
			}
		}
	}
}
