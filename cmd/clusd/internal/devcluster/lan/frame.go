package lan

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

const macLen = 6

// Offsets in an Ethernet frame with an IPv4 or an ARP packet (RFC 791, RFC 826).
const (
	destinationMAC = 0
	sourceMAC      = 6
	etherType      = 12
	ipSource       = 26
	ipDestination  = 30
	arpSenderMAC   = 22
	arpSender      = 28
	arpTarget      = 38
)

var broadcast = [macLen]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// endpoints returns the IP addresses of a frame's sender and target. They are invalid unless the
// frame has an IPv4 or an ARP packet.
func endpoints(frame []byte) (from, to netip.Addr, isARP bool) {
	at := func(offset int) netip.Addr { return netip.AddrFrom4([4]byte(frame[offset:])) }
	has := func(protocol uint16, lastAddress int) bool {
		return len(frame) >= lastAddress+net.IPv4len && binary.BigEndian.Uint16(frame[etherType:]) == protocol
	}
	switch {
	case has(unix.ETH_P_IP, ipDestination):
		return at(ipSource), at(ipDestination), false
	case has(unix.ETH_P_ARP, arpTarget):
		return at(arpSender), at(arpTarget), true
	}
	return netip.Addr{}, netip.Addr{}, false
}

// translator selects the frames that pass the relay, and replaces the nodes' hardware addresses by
// the adapter's and back. It is safe for concurrent use.
type translator struct {
	mac   net.HardwareAddr // of the adapter
	addrs []netip.Addr

	mu     sync.Mutex                  // guards owners
	owners map[netip.Addr][macLen]byte // the node that has last sent from each address
}

// outward rewrites a frame from the bridge, and reports whether it is for the subnet.
func (t *translator) outward(frame []byte) bool {
	from, to, isARP := endpoints(frame)
	fromNode, toNode := slices.Contains(t.addrs, from), slices.Contains(t.addrs, to)
	if fromNode {
		t.mu.Lock()
		t.owners[from] = [macLen]byte(frame[sourceMAC:])
		t.mu.Unlock()
	}
	pass := fromNode && !toNode
	if isARP { // also an announcement, and a probe for a duplicate, which has no sender
		pass = fromNode || from.IsUnspecified() && toNode
		copy(frame[arpSenderMAC:], t.mac)
	}
	if pass {
		copy(frame[sourceMAC:], t.mac)
	}
	return pass
}

// inward rewrites a frame from the subnet, and reports whether it is for the nodes.
func (t *translator) inward(frame []byte) bool {
	from, to, isARP := endpoints(frame)
	isDuplicate := isARP && slices.Contains(t.addrs, from) // the answer to a node's probe
	if !slices.Contains(t.addrs, to) && !isDuplicate {
		return false
	}
	if bytes.HasPrefix(frame[sourceMAC:], t.mac) { // some networks reflect broadcasts
		return false
	}
	t.mu.Lock()
	owner, known := t.owners[to]
	t.mu.Unlock()
	if !known || [macLen]byte(frame[destinationMAC:]) == broadcast {
		owner = broadcast
	}
	copy(frame[destinationMAC:], owner[:])
	return true
}
