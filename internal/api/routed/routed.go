// Package routed holds the rules for routed networks. On such a network each machine has a /32
// address and reaches all others through a router, as on Google Cloud.
//
// The machines do not know the size of their subnet. The cluster therefore stores the router's
// address, as a /32, in place of the subnet.
package routed

import (
	"encoding/binary"
	"net/netip"
	"slices"
)

// Subnet returns the subnet under which the cluster stores the network of a router.
func Subnet(router netip.Addr) netip.Prefix { return netip.PrefixFrom(router, router.BitLen()) }

// Router returns the router of a stored network, given addresses that nodes have on it. The result
// is invalid if the network is not routed.
func Router(subnet netip.Prefix, nodes ...string) netip.Addr {
	if !subnet.IsSingleIP() || !subnet.Addr().Is4() || slices.Contains(nodes, subnet.Addr().String()) {
		return netip.Addr{}
	}
	return subnet.Addr()
}

// Applies reports whether an adapter has IPv4 addresses, and all of them lack a subnet.
func Applies(addresses []netip.Prefix) bool {
	return slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return p.Addr().Is4() }) &&
		!slices.ContainsFunc(addresses, func(p netip.Prefix) bool { return p.Addr().Is4() && !p.IsSingleIP() })
}

// Choose returns the network for an address that no known subnet contains. That is the routed
// network whose router shares the most leading bits with it. A router's own address has none.
func Choose[N any](networks []N, routerOf func(N) netip.Addr, address netip.Addr) (chosen N, ok bool) {
	var least uint32
	for _, n := range networks {
		router := routerOf(n)
		if !router.Is4() || !address.Is4() {
			continue
		}
		distance := binary.BigEndian.Uint32(router.AsSlice()) ^ binary.BigEndian.Uint32(address.AsSlice())
		if !ok || distance < least {
			chosen, least, ok = n, distance, true
		}
	}
	return chosen, ok && least != 0
}
