package msrpc

import (
	"net/netip"
	"slices"
)

// The source address of a datagram may be forged. These guards keep the server from amplifying
// traffic to a third party, and from exchanging packets with another server forever.

const (
	amplification = 3 // bytes sent for each byte received, until the source has answered a callback

	// Packets per second to sources that have not answered a callback.
	unprovenPerAddress = 100
	unprovenPerNetwork = 400 // a /24 network of IPv4, or a /64 network of IPv6
	unprovenTotal      = 2000

	firstClientPort = 1024 // lower ports belong to services, some of which answer anything
)

// allowsSource reports whether packets from this address and port may be read at all.
func (l *datagramListener) allowsSource(from netip.AddrPort) bool {
	addr := from.Addr().WithZone("")
	return from.Port() >= firstClientPort && from != l.address && isUnicast(addr) &&
		slices.ContainsFunc(l.cfg.Networks, func(n netip.Prefix) bool { return n.Contains(addr) })
}

func isUnicast(addr netip.Addr) bool {
	return addr.IsGlobalUnicast() || addr.IsLoopback() || addr.IsLinkLocalUnicast()
}

// unprovenBudget counts the packets of the current second that go to unproven sources. Its maps
// have at most unprovenTotal entries.
type unprovenBudget struct {
	second    int64
	total     int
	addresses map[netip.Addr]int
	networks  map[netip.Prefix]int
}

func networkOf(addr netip.Addr) netip.Prefix {
	bits := 64
	if addr.Is4() {
		bits = 24
	}
	network, _ := addr.Prefix(bits) // the length fits the address
	return network
}

// take counts a packet to addr. It returns false if that would exceed a limit.
func (b *unprovenBudget) take(addr netip.Addr, second int64) bool {
	if b.addresses == nil || b.second != second {
		*b = unprovenBudget{second: second, addresses: map[netip.Addr]int{}, networks: map[netip.Prefix]int{}}
	}
	network := networkOf(addr)
	if b.total >= unprovenTotal || b.networks[network] >= unprovenPerNetwork || b.addresses[addr] >= unprovenPerAddress {
		return false
	}
	b.total++
	b.networks[network]++
	b.addresses[addr]++
	return true
}

// refund undoes a take, because addr has answered the packet.
func (b *unprovenBudget) refund(addr netip.Addr) {
	if b.addresses[addr] > 0 {
		b.total--
		b.networks[networkOf(addr)]--
		b.addresses[addr]--
	}
}
