// Package lan puts the nodes of a temporary cluster on the network of this machine.
//
// Each node has a network namespace, so it has all ports to itself and can own the cluster's
// address. A bridge in a further namespace joins the nodes, the machine and a relay:
//
//	adapter ── relay ── bridge ── eth0 of each node
//	                      └────── the machine's link, with a route for each address
//
// The relay runs in this process, and sends with the adapter's hardware address. A macvlan would
// need addresses of its own, which Wi-Fi and the default settings of most hypervisors block. Routing
// would need changes to the machine's firewall and sysctls, which a killed process cannot undo.
// Here the kernel removes the bridge, the machine's link and its routes when this process ends.
package lan

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"

	"clusd/cmd/clusd/internal/exit"
)

// The names of interfaces in the namespaces.
const (
	bridgeName  = "bridge"
	relayName   = "relay"
	nodeAdapter = "eth0"
)

// Network connects nodes to a subnet of this machine.
type Network struct {
	adapter *adapter
	hub     namespace    // of the bridge
	ports   int          // of the bridge
	link    netlink.Link // the machine's link to the bridge
	nodes   []namespace
	relay   *relay
}

// Open checks that addrs are unused, and makes them reachable from the machine and its subnet. It
// creates a namespace for each address of nodes. The nodes' resources may use the other addresses.
func Open(ctx context.Context, addrs, nodes []netip.Addr) (*Network, error) {
	a, err := checkAddresses(ctx, addrs)
	if err != nil {
		return nil, err
	}
	n := &Network{adapter: a}
	if err = n.build(addrs, nodes); err == nil {
		return n, nil
	}
	if errors.Is(err, os.ErrPermission) {
		err = exit.Errorf(exit.Access, "%w; a container needs CAP_SYS_ADMIN and CAP_NET_ADMIN", err)
	}
	return nil, errors.Join(err, n.Close())
}

func (n *Network) build(addrs, nodes []netip.Addr) (err error) {
	if n.hub, err = newNamespace(); err != nil {
		return err
	}
	err = n.hub.do(func() error {
		return netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: bridgeName, Flags: net.FlagUp}})
	})
	if err != nil {
		return fmt.Errorf("create a bridge: %w", err)
	}
	if err = n.connectMachine(addrs); err != nil {
		return fmt.Errorf("connect this machine to the nodes: %w", err)
	}
	for _, addr := range nodes {
		ns, failed := newNamespace()
		if failed != nil {
			return failed
		}
		n.nodes = append(n.nodes, ns)
		if err = ns.do(func() error { return n.connectNode(addr) }); err != nil {
			return fmt.Errorf("give a node the address %s: %w", addr, err)
		}
	}
	if err = n.connectRelay(addrs); err != nil {
		return fmt.Errorf("connect the nodes to %s: %w", n.adapter.Name, err)
	}
	return nil
}

// plug creates an interface in the current namespace, and connects it to the bridge. Its hardware
// address is derived from an IP address, so udev leaves it alone.
func (n *Network) plug(name string, addr netip.Addr) (netlink.Link, error) {
	n.ports++
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	attrs.MTU = n.adapter.MTU
	attrs.HardwareAddr = append(net.HardwareAddr{0x02, 0xc1}, addr.AsSlice()...)
	link := netlink.NewVeth(attrs)
	link.PeerName, link.PeerNamespace = fmt.Sprint("port", n.ports), netlink.NsFd(n.hub.Fd())
	if err := netlink.LinkAdd(link); err != nil {
		return nil, fmt.Errorf("create the interface %s: %w", name, err)
	}
	err := n.hub.do(func() error {
		port := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: link.PeerName}}
		return errors.Join(netlink.LinkSetMaster(port, &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: bridgeName}}), netlink.LinkSetUp(port))
	})
	return link, errors.Join(err, netlink.LinkSetUp(link))
}

// connectMachine routes the addresses to the bridge, because the relay does not see the machine's
// own packets.
func (n *Network) connectMachine(addrs []netip.Addr) (err error) {
	own := n.adapter.own.Addr()
	if n.link, err = n.plug(fmt.Sprintf("clusd%x", addrs[0].AsSlice()), own); err != nil {
		return err
	}
	for _, addr := range addrs {
		route := &netlink.Route{LinkIndex: n.link.Attrs().Index, Dst: ipNet(addr, addr.BitLen()), Src: own.AsSlice(), Scope: netlink.SCOPE_LINK}
		if err = netlink.RouteAdd(route); errors.Is(err, os.ErrExist) {
			return exit.Errorf(exit.InUse, "%s has a route already, perhaps of another demo: name unused addresses", addr)
		} else if err != nil {
			return fmt.Errorf("add a route to %s: %w", addr, err)
		}
	}
	return nil
}

// connectNode configures the current namespace as a machine of the subnet.
func (n *Network) connectNode(addr netip.Addr) error {
	link, err := n.plug(nodeAdapter, addr)
	if err != nil {
		return err
	}
	index := link.Attrs().Index
	err = errors.Join(
		netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}),
		netlink.AddrAdd(link, &netlink.Addr{IPNet: ipNet(addr, n.adapter.own.Bits())}),
		// With arp_ignore, the machine answers for its address only on its adapter.
		netlink.NeighAdd(&netlink.Neigh{
			LinkIndex: index, State: netlink.NUD_PERMANENT, IP: n.adapter.own.Addr().AsSlice(), HardwareAddr: n.link.Attrs().HardwareAddr,
		}))
	if err != nil || n.adapter.gateway == nil {
		return err
	}
	return netlink.RouteAdd(&netlink.Route{LinkIndex: index, Gw: n.adapter.gateway, Flags: int(netlink.FLAG_ONLINK)})
}

func (n *Network) connectRelay(addrs []netip.Addr) error {
	n.relay = newRelay(n.adapter.HardwareAddr, addrs)
	err := n.hub.do(func() error {
		link, err := n.plug(relayName, netip.IPv4Unspecified())
		if err != nil {
			return err
		}
		return n.relay.inner.open(&net.Interface{Index: link.Attrs().Index}, nil)
	})
	if err != nil {
		return err
	}
	if err = n.relay.outer.open(&n.adapter.Interface, addrs); err != nil {
		return err
	}
	n.relay.start()
	return nil
}

// Subnet returns the subnet of the addresses.
func (n *Network) Subnet() netip.Prefix { return n.adapter.own.Masked() }

// OnNode calls fn in the namespace of a node, counted from 0. Sockets and processes that fn creates
// on the calling goroutine stay there.
func (n *Network) OnNode(i int, fn func() error) error { return n.nodes[i].do(fn) }

// Close takes the addresses off the network, and removes the machine's link with its routes.
func (n *Network) Close() (err error) {
	if n.relay != nil {
		n.relay.stop()
	}
	if n.link != nil { // the kernel would remove it only a moment later
		if err = netlink.LinkDel(n.link); err != nil {
			err = fmt.Errorf("remove the interface %s: %w", n.link.Attrs().Name, err)
		}
	}
	for _, ns := range append(n.nodes, n.hub) {
		_ = ns.Close() // fails only if it was never created
	}
	return err
}
