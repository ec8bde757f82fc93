package proptable

import (
	"encoding/binary"
	"net"
	"net/netip"
	"strings"

	"clusd/opnums/proplist"
)

// SplitAddress splits an Address such as 192.0.2.5/24 into the address, and the property that holds
// the prefix length in that resource type. ok is false for any other property or value.
func SplitAddress(resourceType, name, value string) (address string, length proplist.Property, ok bool) {
	if !strings.EqualFold(name, "Address") {
		return "", length, false
	}
	p, err := netip.ParsePrefix(value)
	switch {
	case err != nil || p.Bits() == 0:
	case p.Addr().Is4() && strings.EqualFold(resourceType, "IP Address"):
		mask := net.IP(net.CIDRMask(p.Bits(), 32)).String()
		return p.Addr().String(), proplist.One("SubnetMask", proplist.SyntaxSZ, proplist.AppendText(nil, mask)), true
	case p.Addr().Is6() && strings.EqualFold(resourceType, "IPv6 Address"):
		bits := binary.LittleEndian.AppendUint32(nil, uint32(p.Bits()))
		return p.Addr().String(), proplist.One("PrefixLength", proplist.SyntaxDWord, bits), true
	}
	return "", length, false
}
