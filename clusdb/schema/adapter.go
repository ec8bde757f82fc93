package schema

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"clusd/internal/api/routed"
)

// Interface is one adapter of a node.
type Interface struct {
	Name     string // system name, such as "eth0"
	Label    string // follows the node's name in the interface name; default AdapterLabel and a number
	Prefixes []netip.Prefix
	Gateway  bool   // has a default route
	Speed    uint32 // Mbit/s; 0: not known
	DHCP     bool
	Down     bool // has no link, so no network is created for it

	// Router is set if the IPv4 addresses are all /32, and reach their neighbours through it.
	// Adapters with the same Router are on one network.
	Router netip.Addr `json:",omitzero"`
}

// MachineInterfaces lists the adapters that are up and have an address. It includes the loopback
// only if there is no other.
func MachineInterfaces() ([]Interface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var real, loop []Interface
	for _, i := range all {
		if i.Flags&net.FlagUp == 0 {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			return nil, fmt.Errorf("addresses of %s: %w", i.Name, err)
		}
		n := Interface{Name: i.Name}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && !p.Addr().IsLinkLocalUnicast() {
				n.Prefixes = append(n.Prefixes, p)
			}
		}
		switch {
		case len(n.Prefixes) == 0:
		case i.Flags&net.FlagLoopback != 0:
			loop = append(loop, n)
		default:
			real = append(real, n)
		}
	}
	if len(real) == 0 {
		real = loop
	}
	if len(real) == 0 {
		return nil, errors.New("no network interface has an address")
	}
	return real, nil
}

// Prefixes of the volatile records about networks, followed by the object's ID. The data is one
// byte: the state of [MS-CMRP] 3.1.4.2.94 or 3.1.4.2.83. Without a record the object is Up if its
// nodes are.
const (
	VolatileInterface = `interface\`
	VolatileNetwork   = `network\`
	// VolatileNodeStatus is followed by a node ID. The byte holds the bits of detect.Status, and is
	// 0 if the record is absent.
	VolatileNodeStatus = `nodestatus\`
)

// RoleInternal is the role of a network that nodes alone use.
const RoleInternal = 1

// Usable reports whether the adapter can be on a network.
func (i *Interface) Usable() bool { return !i.Down && len(i.Prefixes) > 0 }

// on reports whether the adapter has an address on a subnet.
func (i *Interface) on(subnet netip.Prefix) bool {
	return slices.ContainsFunc(i.Prefixes, func(p netip.Prefix) bool { return p.Masked() == subnet })
}

// subnets returns the adapter's IPv4 subnets, or its IPv6 subnets if it has none.
func (i *Interface) subnets() []netip.Prefix {
	if i.Router.Is4() {
		return []netip.Prefix{routed.Subnet(i.Router)}
	}
	var v4, v6 []netip.Prefix
	for _, p := range i.Prefixes {
		if p.Addr().Is4() {
			v4 = append(v4, p.Masked())
		} else {
			v6 = append(v6, p.Masked())
		}
	}
	if len(v4) > 0 {
		return v4
	}
	return v6
}

// subnetFirst puts addresses on a subnet before the others.
func subnetFirst(list []netip.Prefix, subnet netip.Prefix) []netip.Prefix {
	var on, off []netip.Prefix
	for _, p := range list {
		if p.Masked() == subnet {
			on = append(on, p)
		} else {
			off = append(off, p)
		}
	}
	return append(on, off...)
}

// byFamily returns the addresses, network addresses and prefix lengths, each split into IPv4 and
// IPv6.
func (i *Interface) byFamily() (addrs, nets, bits [2][]string) {
	for _, p := range i.Prefixes {
		v := 0
		if p.Addr().Is6() {
			v = 1
		}
		addrs[v] = append(addrs[v], p.Addr().String())
		nets[v] = append(nets[v], p.Masked().Addr().String())
		bits[v] = append(bits[v], strconv.Itoa(p.Bits()))
	}
	if i.Router.Is4() {
		nets[0], bits[0] = []string{i.Router.String()}, []string{"32"}
	}
	return addrs, nets, bits
}
