// Package sockets lists and ends the TCP connections of other programs on this machine.
package sockets

import (
	"encoding/binary"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// AnyPort selects all connections of an address.
const AnyPort = 0

// Abort resets the connections of a local address and port. It is best effort: a kernel without
// CONFIG_INET_DIAG_DESTROY keeps them.
func Abort(ip netip.Addr, port uint16) {
	families := []uint8{unix.AF_INET6}
	if ip.Is4() {
		families = append(families, unix.AF_INET) // an IPv6 socket may have the address too
	}
	for _, family := range families {
		list, _ := netlink.SocketDiagTCP(family) // a partial list is still useful
		for _, s := range list {
			local, _ := netip.AddrFromSlice(s.ID.Source)
			if local.Unmap() != ip || port != AnyPort && s.ID.SourcePort != port || s.State == netlink.TCP_LISTEN {
				continue
			}
			r := nl.NewNetlinkRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK)
			r.AddData(connection(s.ID))
			_, _ = r.Execute(unix.NETLINK_INET_DIAG, 0) // it may be closed already
		}
	}
}

// connection identifies a TCP connection to the kernel (struct inet_diag_req_v2 in
// linux/inet_diag.h). The netlink library supports only IPv4 here.
type connection netlink.SocketID

// Len returns the size of the struct.
func (connection) Len() int { return 56 }

// Serialize encodes the struct.
func (c connection) Serialize() []byte {
	family, source, destination := byte(unix.AF_INET6), c.Source, c.Destination
	if four := source.To4(); four != nil {
		family, source, destination = unix.AF_INET, four, destination.To4()
	}
	b := make([]byte, c.Len())
	b[0], b[1] = family, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(b[8:], c.SourcePort)
	binary.BigEndian.PutUint16(b[10:], c.DestinationPort)
	copy(b[12:], source)
	copy(b[28:], destination)
	for i, n := range []uint32{c.Interface, c.Cookie[0], c.Cookie[1]} {
		binary.NativeEndian.PutUint32(b[44+4*i:], n)
	}
	return b
}
