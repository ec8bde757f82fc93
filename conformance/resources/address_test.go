//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
	"clusd/opnums/client"

	"clusd/conformance/soak"
)

// ipv4 and ipv6 describe address resources.
func ipv4(name string, p netip.Prefix) nodes.Resource {
	mask := net.IP(net.CIDRMask(p.Bits(), 32)).String()
	return nodes.Resource{Name: name, Type: "IP Address", Properties: []string{"Address=" + p.Addr().String(), "SubnetMask=" + mask}}
}

func ipv6(name string, p netip.Prefix) nodes.Resource {
	return nodes.Resource{Name: name, Type: "IPv6 Address", Properties: []string{
		"Address=" + p.Addr().String(), fmt.Sprintf("PrefixLength=%d", p.Bits()), "Network=Cluster Network 1",
	}}
}

// sendTo sends a datagram from the clients to an address, which puts the address in their neighbour
// cache. The entry stays until they send again.
func sendTo(c *nodes.Cluster, ip netip.Addr) error {
	return c.Network.Do(func() error {
		conn, err := net.Dial("udp", netip.AddrPortFrom(ip, 9).String())
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write([]byte("hello"))
		return err
	})
}

// announcements captures the clients' link until the test ends. The returned function lists when an
// address was announced by gratuitous ARP or by an unsolicited neighbour advertisement.
func announcements(t *testing.T, c *nodes.Cluster) (of func(netip.Addr) []time.Time) {
	t.Helper()
	var conn *packet.Conn
	if err := c.Network.Do(func() error {
		link, err := net.InterfaceByName("br0")
		if err == nil {
			conn, err = packet.Listen(link, packet.Raw, unix.ETH_P_ALL, nil)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	heard := map[netip.Addr][]time.Time{}
	var wg sync.WaitGroup
	wg.Go(func() {
		for frame := make([]byte, 2048); ; {
			n, _, err := conn.ReadFrom(frame)
			if err != nil { // it is closed
				return
			}
			ip := announced(frame[:n])
			mu.Lock()
			heard[ip] = append(heard[ip], time.Now())
			mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = conn.Close()
		wg.Wait()
	})
	return func(ip netip.Addr) []time.Time {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(heard[ip])
	}
}

// announced returns the address that a frame announces, if any (RFC 5227 3, RFC 4861 4.4).
func announced(frame []byte) (ip netip.Addr) {
	const arp, ipv6 = "\x08\x06", "\x86\xdd"
	const request, icmp, advertisement, solicited = 1, 58, 136, 0x40
	switch kind := string(frame[12:14]); {
	case kind == arp && len(frame) >= 42 && frame[21] == request && string(frame[28:32]) == string(frame[38:42]):
		ip, _ = netip.AddrFromSlice(frame[28:32])
	case kind == ipv6 && len(frame) >= 78 && frame[20] == icmp && frame[54] == advertisement && frame[58]&solicited == 0:
		ip, _ = netip.AddrFromSlice(frame[62:78])
	}
	return ip
}

// Addresses move with their group and are never on two nodes. Announcements update the clients'
// neighbour cache after every kind of failure.
func TestAddressMoves(t *testing.T) {
	c := nodes.Start(t, nodes.Options{})
	seen, announcedAt := nodes.Record(t, c.Network), announcements(t, c)
	four, six := nodes.Free(0, 100), nodes.Free6(0, 100)
	c.Group(t, "Web", ipv4("Web IP", four), ipv6("Web IPv6", six))
	c.OnlineGroup(t, "Web")
	owner := c.WaitOnline(t, "Web", nil)
	nodes.Wait(t, func() error { // announcements repeat, in case a client misses one
		if n, n6 := len(announcedAt(four.Addr())), len(announcedAt(six.Addr())); min(n, n6) < 3 {
			return fmt.Errorf("the addresses were announced %d and %d times", n, n6)
		}
		return nil
	})
	both := []netip.Addr{four.Addr(), six.Addr()}
	for _, ip := range both {
		if err := sendTo(c, ip); err != nil {
			t.Fatal(err)
		}
		seen.Followed(t, ip, owner.Host)
	}
	moved := func(to *nodes.Node, how string) {
		t.Helper()
		owner = to
		for _, ip := range both {
			came, known := seen.Followed(t, ip, owner.Host)
			missed := len(slices.DeleteFunc(announcedAt(ip), func(at time.Time) bool { return at.Before(came) || !at.Before(known) }))
			t.Logf("%s: clients know after %s and %d announcements that %s is on %s", how, known.Sub(came), missed, ip, owner)
			if missed > 2 || known.Sub(came) > 2500*time.Millisecond { // sent after 0, 0.2, 1 and 3 s
				t.Error("the clients learned the new location too late")
			}
		}
	}
	for range soak.Rounds(t, 1, 20) {
		for _, to := range others(c, owner) {
			c.Move(t, "Web", to)
			moved(c.WaitOnline(t, "Web", to), "move")
		}
		for how, end := range map[string]func(*nodes.Node) error{
			"power failure": (*nodes.Node).Crash, "kill -9 of clusd": (*nodes.Node).Kill, "kill -9 of everything": (*nodes.Node).KillAll,
		} {
			if err := end(owner); err != nil {
				t.Fatal(err)
			}
			was := owner
			moved(c.WaitElsewhere(t, "Web", was), how)
			if err := was.Restart(); err != nil {
				t.Fatal(err)
			}
			c.WaitActive(t)
		}
	}
	c.OfflineGroup(t, "Web")
	c.WaitGroup(t, "Web", "Offline")
	for _, ip := range both {
		if arrivals := seen.Check(t, ip); arrivals < 6 {
			t.Errorf("%s was seen on hosts %d times only", ip, arrivals)
		}
		for _, n := range c.Nodes {
			if has, err := n.Host.Has(ip); err != nil || has {
				t.Errorf("%s is offline, and on %s: %t %v", ip, n.Name, has, err)
			}
		}
	}
}

func others(c *nodes.Cluster, than *nodes.Node) []*nodes.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *nodes.Node) bool { return n == than })
}

// An unusable address is refused with a reason, and is not added to the node.
func TestAddressRefused(t *testing.T) {
	c := nodes.Start(t, nodes.Options{})
	taken, taken6 := nodes.Free(0, 110), nodes.Free6(0, 110)
	script := fmt.Sprintf("addr add %s dev br0\naddr add %s dev br0 nodad\n", taken, taken6)
	if err := nodes.Command(script, "ip", "-n", c.Network.Clients, "-batch", "-"); err != nil {
		t.Fatal(err)
	}
	c.Group(t, "Taken", ipv4("Taken IP", taken))
	c.Group(t, "Taken6", ipv6("Taken IPv6", taken6))
	c.Group(t, "Own", ipv4("Own IP", nodes.Free(0, 111)))
	own := c.Nodes[0].Host.Address(0).Addr().String()
	if err := c.Set("Own IP", "Address="+own); err == nil || !strings.Contains(err.Error(), "already used by node "+c.Nodes[0].Name) {
		t.Errorf("a node's address: %v", err)
	}
	storeUnchecked(t, c, "Own IP", "Address", own)
	for _, name := range []string{"Taken IP", "Taken IPv6", "Own IP"} { // no restarts
		if err := c.Set(name, "RestartAction=0"); err != nil {
			t.Fatal(err)
		}
	}
	for _, group := range []string{"Taken", "Taken6", "Own"} { // start all first, because each takes a while to fail
		c.OnlineGroup(t, group)
	}
	for member, group := range map[string]string{"Taken IP": "Taken", "Taken IPv6": "Taken6"} {
		c.WaitGroup(t, group, "Failed")
		if why := c.Why(member); !strings.Contains(why, "in use by another machine") {
			t.Errorf("%s failed because of %s", member, why)
		}
	}
	for _, set := range []string{"EnableDhcp=2", "Address=10.79.0.255", "SubnetMask=255.0.255.0", "Address=127.0.0.1"} {
		const invalid = client.Status(87)
		if err := c.Set("Own IP", set); !errors.Is(err, invalid) {
			t.Errorf("%s: %v, want %v", set, err, invalid)
		}
	}
	c.WaitGroup(t, "Own", "Failed")
	if has, err := c.Nodes[0].Host.Has(c.Nodes[0].Host.Address(0).Addr()); err != nil || !has {
		t.Errorf("the node still has its own address: %t, %v", has, err)
	}
}

// An address fails over when its interface loses the carrier. Connections to it are closed when it
// leaves a node.
func TestAddressCarrierAndConnections(t *testing.T) {
	c := nodes.Start(t, nodes.Options{})
	ip := nodes.Free(0, 120)
	r := ipv4("IP", ip)
	c.Group(t, "Net", r)
	c.OnlineGroup(t, "Net")
	owner := c.WaitOnline(t, "Net", nil)
	var l net.Listener
	if err := owner.Host.Do(func() (err error) {
		l, err = net.Listen("tcp", netip.AddrPortFrom(ip.Addr(), 8080).String())
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	accepted := make(chan net.Conn, 1)
	go func() {
		if conn, err := l.Accept(); err == nil {
			accepted <- conn
		}
	}()
	var conn net.Conn
	if err := c.Network.Do(func() (err error) {
		var d net.Dialer
		conn, err = d.DialContext(t.Context(), "tcp", l.Addr().String())
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	server := <-accepted
	defer server.Close()
	to := others(c, owner)[0]
	c.Move(t, "Net", to)
	for side, s := range map[string]net.Conn{"client": conn, "server": server} {
		if err := s.SetReadDeadline(time.Now().Add(nodes.Patience)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Read(make([]byte, 1)); err == nil || isTimeout(err) {
			t.Errorf("the %s's end of the connection: %v, want it closed", side, err)
		}
	}
	owner = c.WaitOnline(t, "Net", to)

	if err := owner.Host.Cable(0, false); err != nil {
		t.Fatal(err)
	}
	now := c.WaitElsewhere(t, "Net", owner)
	if has, err := now.Host.Has(ip.Addr()); err != nil || !has {
		t.Errorf("the address is on %s: %t, %v", now.Name, has, err)
	}
}

func isTimeout(err error) bool {
	n, ok := errors.AsType[net.Error](err)
	return ok && n.Timeout()
}
