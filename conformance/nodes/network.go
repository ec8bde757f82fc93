package nodes

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// Network is a set of hosts, each in its own network namespace.
type Network struct {
	Clients string // namespace of the bridges and of clients
	Hosts   []*Host
	ipv6    bool // the hosts and the clients also have IPv6 addresses
}

// Host is a network namespace with one interface per interconnect: eth0, eth1 and so on.
type Host struct {
	Namespace string
	Group     string // directory of the cgroup that its processes run in
	index     int    // from 0
	number    int    // the last byte of its addresses
	links     int
	network   *Network
}

// Address returns the host's IPv4 address on an interconnect, such as 10.79.0.1/24.
func (h *Host) Address(interconnect int) netip.Prefix { return prefix4(interconnect, h.number) }

// Address6 returns the host's IPv6 address on an interconnect, such as fd79:0::1/64.
func (h *Host) Address6(interconnect int) netip.Prefix { return prefix6(interconnect, h.number) }

// Free returns an unused address on an interconnect. Its last byte n must be from 100 to 250.
func Free(interconnect, n int) netip.Prefix { return prefix4(interconnect, n) }

// Free6 is Free for IPv6.
func Free6(interconnect, n int) netip.Prefix { return prefix6(interconnect, n) }

func prefix4(interconnect, n int) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 79, byte(interconnect), byte(n)}), 24)
}

func prefix6(interconnect, n int) netip.Prefix {
	return netip.PrefixFrom(netip.AddrFrom16([16]byte{0: 0xfd, 1: 0x79, 3: byte(interconnect), 15: byte(n)}), 64)
}

// clients is the last byte of the clients' address on each interconnect.
const clients = 254

// ClientAddress returns the IPv4 address of the clients' namespace on an interconnect.
func ClientAddress(interconnect int) netip.Addr { return prefix4(interconnect, clients).Addr() }

// NewNetwork creates hosts with IPv4 and IPv6 addresses, joined by the given number of
// interconnects. It removes them when the test ends.
func NewNetwork(tb testing.TB, hosts, interconnects int) *Network {
	tb.Helper()
	return newNetwork(tb, hosts, interconnects, true)
}

// networks counts the networks of this run, so that parallel tests get different names.
var networks atomic.Int32

func newNetwork(tb testing.TB, hosts, interconnects int, ipv6 bool) *Network {
	tb.Helper()
	prefix := fmt.Sprintf("%s%d-", Prefix(), networks.Add(1))
	n := &Network{Clients: prefix + "net", ipv6: ipv6}
	for i := range hosts {
		n.Hosts = append(n.Hosts, &Host{Namespace: fmt.Sprintf("%sh%d", prefix, i+1), index: i, number: i + 1, links: interconnects, network: n})
	}
	tb.Cleanup(func() {
		if err := n.remove(); err != nil {
			tb.Error(err)
		}
	})
	if err := n.setUp(interconnects); err != nil {
		tb.Fatal(err)
	}
	return n
}

func (n *Network) setUp(interconnects int) error {
	groups, err := cgroupRoot()
	if err != nil {
		return err
	}
	err = Command("", "ip", "netns", "add", n.Clients)
	for _, h := range n.Hosts {
		h.Group = filepath.Join(groups, h.Namespace)
		err = errors.Join(err, os.Mkdir(h.Group, 0o755), Command("", "ip", "netns", "add", h.Namespace))
	}
	var bridges strings.Builder
	fmt.Fprintln(&bridges, "link set lo up")
	for k := range interconnects {
		fmt.Fprintf(&bridges, "link add br%d type bridge\n%s", k, n.linkUp(fmt.Sprint("br", k), k, clients))
		for _, h := range n.Hosts {
			fmt.Fprintf(&bridges, "link add p%d.%d type veth peer name eth%[1]d netns %[3]s\nlink set p%[1]d.%[2]d master br%[1]d up\n", k, h.index, h.Namespace)
		}
	}
	err = errors.Join(err, Command(bridges.String(), "ip", "-n", n.Clients, "-batch", "-"))
	for _, h := range n.Hosts {
		err = errors.Join(err, h.Plug())
	}
	return err
}

// linkUp returns the ip commands that assign a device its addresses and bring it up. The addresses
// end in the byte last.
func (n *Network) linkUp(device string, interconnect, last int) string {
	script := fmt.Sprintf("addr add %s dev %s\n", prefix4(interconnect, last), device)
	if n.ipv6 {
		script += fmt.Sprintf("addr add %s dev %s nodad\n", prefix6(interconnect, last), device)
	}
	return script + "link set " + device + " up\n"
}

// remove deletes the cgroups and the namespaces with all their contents.
func (n *Network) remove() error {
	var err error
	for _, h := range n.Hosts {
		err = errors.Join(err, removeGroup(h.Group), Command("", "ip", "netns", "del", h.Namespace))
	}
	return errors.Join(err, Command("", "ip", "netns", "del", n.Clients))
}

// Plug resets the host's interfaces as a boot would: they are up, and have only their own
// addresses.
func (h *Host) Plug() error {
	links := "link set lo up\n"
	for k := range h.links {
		links += fmt.Sprintf("addr flush dev eth%d\n%s", k, h.network.linkUp(fmt.Sprint("eth", k), k, h.number))
	}
	return Command(links, "ip", "-n", h.Namespace, "-batch", "-")
}

// unplug takes the host's interfaces down and removes their addresses. Plug undoes it.
func (h *Host) unplug() error {
	off := ""
	for k := range h.links {
		off += fmt.Sprintf("link set eth%d down\naddr flush dev eth%[1]d\n", k)
	}
	return Command(off, "ip", "-n", h.Namespace, "-batch", "-")
}

// Cable plugs or unplugs one of the host's cables at the switch. Unplugged, the host has no
// carrier.
func (h *Host) Cable(interconnect int, in bool) error {
	return h.network.SetCarrier(interconnect, in, h)
}

// SetLinks brings all of the host's interfaces up or down, on the host itself.
func (h *Host) SetLinks(up bool) error {
	var script string
	for k := range h.links {
		script += fmt.Sprintf("link set eth%d %s\n", k, linkState(up))
	}
	return Command(script, "ip", "-n", h.Namespace, "-batch", "-")
}

func linkState(up bool) string {
	if up {
		return "up"
	}
	return "down"
}

// Command runs a program on the host.
func (h *Host) Command(input, name string, args ...string) error {
	return h.Do(func() error { return Command(input, name, args...) })
}

// Do calls fn in the host's network namespace.
func (h *Host) Do(fn func() error) error { return In(h.Namespace, fn) }

// Do calls fn in the clients' network namespace.
func (n *Network) Do(fn func() error) error { return In(n.Clients, fn) }

// MAC is the hardware address of an interface of the host.
func (h *Host) MAC(interconnect int) (mac net.HardwareAddr, err error) {
	err = h.Do(func() error {
		i, ierr := net.InterfaceByName(fmt.Sprintf("eth%d", interconnect))
		if ierr == nil {
			mac = i.HardwareAddr
		}
		return ierr
	})
	return mac, err
}

// Has reports whether the host has the address on any interface.
func (h *Host) Has(addr netip.Addr) (bool, error) {
	list, err := h.addresses()
	return slices.Contains(list, addr), err
}

func (h *Host) addresses() (list []netip.Addr, err error) {
	err = h.Do(func() error {
		all, lerr := net.InterfaceAddrs()
		for _, a := range all {
			if p, perr := netip.ParsePrefix(a.String()); perr == nil {
				list = append(list, p.Addr())
			}
		}
		return lerr
	})
	return list, err
}

func netns(name string) string { return filepath.Join("/run/netns", name) }

// In calls fn on a thread that has temporarily entered a network namespace. Sockets and processes
// that fn creates stay in that namespace.
func In(namespace string, fn func() error) error {
	target, err := os.Open(netns(namespace))
	if err != nil {
		return err
	}
	defer target.Close() //nolint:errcheck // it was only read
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	current, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
	if err != nil {
		return err
	}
	defer current.Close() //nolint:errcheck // it was only read
	if err := unix.Setns(int(target.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter namespace %s: %w", namespace, err)
	}
	defer func() {
		if err := unix.Setns(int(current.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Sprintf("leave namespace %s: %v", namespace, err)) // other goroutines must not use this thread
		}
	}()
	return fn()
}
