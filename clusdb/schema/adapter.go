package schema

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// Interface is one adapter of a node.
type Interface struct {
	Name     string // of the system: "eth0"
	Label    string // what it is called after the node's name; default: AdapterLabel with a number
	Prefixes []netip.Prefix
	Gateway  bool   // has a default route
	Speed    uint32 // Mbit/s; 0: not known
	DHCP     bool
	Down     bool // has no link: no network is made for it
}

// MachineInterfaces lists the adapters that are up and have an address; the loopback only when there is no other.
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

// Volatile records about networks: their names are these and the id of the object, their data one octet, the state of
// [MS-CMRP] 3.1.4.2.94 and 3.1.4.2.83. Without a record the object is Up, as far as its nodes are.
const (
	VolatileInterface = `interface\`
	VolatileNetwork   = `network\`
	// VolatileNodeStatus is followed by a node's number; the octet has bits of detect.Status. Absent: 0.
	VolatileNodeStatus = `nodestatus\`
)

// RoleInternal is the role of a network that nodes alone use.
const RoleInternal = 1

// Usable says whether the adapter can be on a network.
func (i *Interface) Usable() bool { return !i.Down && len(i.Prefixes) > 0 }

// on says whether the adapter has an address on a subnet.
func (i *Interface) on(subnet netip.Prefix) bool {
	return slices.ContainsFunc(i.Prefixes, func(p netip.Prefix) bool { return p.Masked() == subnet })
}

// subnets are those by which the adapter can be on a network: of IPv4 if it has any.
func (i *Interface) subnets() []netip.Prefix {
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

// byFamily splits the addresses into IPv4 and IPv6: of the interface, of its networks, and the lengths of the prefixes.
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
	return addrs, nets, bits
}
