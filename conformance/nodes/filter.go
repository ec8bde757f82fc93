package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// network is hosts in network namespaces of their own, joined by one bridge for
// each interconnect. The bridges are in a further namespace, where the clients
// are too. The machine's own network has no part in it.
type network struct {
	bridges string // namespace
	hosts   []*host
}

// host is a network namespace with one address on each interconnect.
type host struct {
	ns    string
	addrs []string
}

// newNetwork makes hosts that reach each other over a number of interconnects.
func newNetwork(tb testing.TB, hosts, interconnects int) *network {
	tb.Helper()
	if os.Getuid() != 0 {
		tb.Fatal("network namespaces need root")
	}
	n := &network{bridges: nodes.Prefix() + "net"}
	tb.Cleanup(func() {
		if err := n.remove(); err != nil {
			tb.Error(err)
		}
	})
	var bridges strings.Builder
	for k := range interconnects {
		fmt.Fprintf(&bridges, "link add br%d type bridge\naddr add 10.77.%d.254/24 dev br%[1]d\nlink set br%[1]d up\n", k, k)
	}
	for i := range hosts {
		h := &host{ns: fmt.Sprintf("%sn%d", nodes.Prefix(), i+1)}
		for k := range interconnects {
			h.addrs = append(h.addrs, fmt.Sprintf("10.77.%d.%d", k, i+1))
			fmt.Fprintf(&bridges, "link add p%d.%d type veth peer name eth%[1]d netns %[3]s\nlink set p%[1]d.%[2]d master br%[1]d up\n", k, i, h.ns)
		}
		n.hosts = append(n.hosts, h)
	}
	if err := n.setUp(bridges.String()); err != nil {
		tb.Fatal(err)
	}
	return n
}

func (n *network) setUp(bridges string) error {
	err := nodes.Command("", "ip", "netns", "add", n.bridges)
	for _, h := range n.hosts {
		err = errors.Join(err, nodes.Command("", "ip", "netns", "add", h.ns))
	}
	if err = errors.Join(err, nodes.Command(bridges, "ip", "-n", n.bridges, "-batch", "-")); err != nil {
		return err
	}
	for _, h := range n.hosts {
		links := "link set lo up\n"
		for k, addr := range h.addrs {
			links += fmt.Sprintf("addr add %s/24 dev eth%d\nlink set eth%[2]d up\n", addr, k)
		}
		err = errors.Join(err, nodes.Command(links, "ip", "-n", h.ns, "-batch", "-"))
	}
	return errors.Join(err, n.heal())
}

// remove deletes the namespaces, and with them all that is in them.
func (n *network) remove() error {
	var err error
	for _, h := range n.hosts {
		err = errors.Join(err, nodes.Command("", "ip", "netns", "del", h.ns))
	}
	return errors.Join(err, nodes.Command("", "ip", "netns", "del", n.bridges))
}

// lose makes a host lose percent of the packets that come from another one, 100
// for a cut in that direction. Clients are not touched.
func (h *host) lose(from *host, percent int) error {
	return h.nft(fmt.Sprintf("add rule inet faults in ip saddr { %s } numgen random mod 100 <= %d drop\n",
		strings.Join(from.addrs, ", "), percent-1))
}

// heal ends all cuts and losses.
func (n *network) heal() error {
	var err error
	for _, h := range n.hosts {
		err = errors.Join(err, h.nft(`add table inet faults
add chain inet faults in { type filter hook input priority 0; }
flush chain inet faults in
`))
	}
	return err
}

func (h *host) nft(script string) error { return h.command(script, "nft", "-f", "-") }

// command runs a program on the host.
func (h *host) command(input string, args ...string) error {
	return nodes.In(h.ns, func() error { return nodes.Command(input, args[0], args[1:]...) })
}

// dial connects from where the clients are.
func (n *network) dial(ctx context.Context, addr string) (conn net.Conn, err error) {
	err = nodes.In(n.bridges, func() error {
		// Without a second address family to try, the socket is made by this goroutine.
		d := net.Dialer{FallbackDelay: -1}
		conn, err = d.DialContext(ctx, "tcp4", addr)
		return err
	})
	return conn, err
}
