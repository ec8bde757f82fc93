package lan

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"clusd/cmd/clusd/internal/exit"
	"clusd/resmon/types/address"
)

// maxAddresses limits the addresses of a Network.
const maxAddresses = 16

// ParseAddresses reads IPv4 addresses and ranges, separated by commas. A range is written as
// 192.0.2.50-192.0.2.53 or 192.0.2.50-53.
func ParseAddresses(text string) (list []netip.Addr, err error) {
	for item := range strings.SplitSeq(text, ",") {
		first, last, ok := parseRange(strings.TrimSpace(item))
		if !ok {
			return nil, fmt.Errorf("%q is neither an IPv4 address nor a range such as 192.0.2.50-53", item)
		}
		for a := first; a.IsValid() && a.Compare(last) <= 0; a = a.Next() {
			switch {
			case !a.IsGlobalUnicast():
				return nil, fmt.Errorf("%s is not an address that other machines can use", a)
			case slices.Contains(list, a):
				return nil, fmt.Errorf("%s is named twice", a)
			case len(list) == maxAddresses:
				return nil, fmt.Errorf("more than %d addresses are named", maxAddresses)
			}
			list = append(list, a)
		}
	}
	return list, nil
}

func parseRange(text string) (first, last netip.Addr, ok bool) {
	from, to, isRange := strings.Cut(text, "-")
	switch {
	case !isRange:
		to = from
	case !strings.Contains(to, "."):
		to = from[:strings.LastIndexByte(from, '.')+1] + to
	}
	first, _ = netip.ParseAddr(from) // an error leaves the address invalid
	last, _ = netip.ParseAddr(to)
	return first, last, first.Is4() && last.Is4() && !last.Less(first)
}

// adapter is the machine's connection to the subnet of the addresses.
type adapter struct {
	net.Interface
	own     netip.Prefix // the machine's address, with the subnet's length
	gateway net.IP       // nil if the adapter has no default route
}

// findAdapter returns the Ethernet adapter with the narrowest subnet that contains an address.
func findAdapter(addr netip.Addr, owned []netlink.Addr) (*adapter, error) {
	var found *adapter
	var subnets []string
	for _, o := range owned {
		i, err := net.InterfaceByIndex(o.LinkIndex)
		own := prefixOf(o.IPNet)
		if err != nil || len(i.HardwareAddr) != macLen || own.IsSingleIP() {
			continue
		}
		subnets = append(subnets, fmt.Sprintf("%s on %s", own.Masked(), i.Name))
		if own.Contains(addr) && (found == nil || own.Bits() > found.own.Bits()) {
			found = &adapter{Interface: *i, own: own}
		}
	}
	switch {
	case subnets == nil:
		return nil, exit.Errorf(exit.Usage, "this machine has no Ethernet or Wi-Fi adapter with an IPv4 subnet")
	case found == nil:
		return nil, exit.Errorf(exit.Usage, "%s is in no subnet of this machine: name unused addresses in %s", addr, strings.Join(slices.Compact(subnets), ", or "))
	case found.Flags&net.FlagRunning == 0:
		return nil, exit.Errorf(exit.Config, "%s, the adapter for %s, is down or has no carrier: connect it", found.Name, addr)
	}
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{LinkIndex: found.Index}, netlink.RT_FILTER_OIF|netlink.RT_FILTER_DST)
	if err != nil {
		return nil, fmt.Errorf("find the default route of %s: %w", found.Name, err)
	}
	if len(routes) > 0 {
		found.gateway = routes[0].Gw
	}
	return found, nil
}

// checkAddresses returns the adapter for the addresses. It fails unless all of them are in one
// subnet and unused.
func checkAddresses(ctx context.Context, addrs []netip.Addr) (*adapter, error) {
	owned, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("list this machine's addresses: %w", err)
	}
	a, err := findAdapter(addrs[0], owned)
	if err != nil {
		return nil, err
	}
	subnet := a.own.Masked()
	for _, addr := range addrs {
		switch {
		case !subnet.Contains(addr):
			return nil, exit.Errorf(exit.Usage, "%s is not in %s: all addresses must be in one subnet", addr, subnet)
		case addr == subnet.Addr(), !subnet.Contains(addr.Next()):
			return nil, exit.Errorf(exit.Usage, "%s is reserved, as the first or last address of %s: name another", addr, subnet)
		case slices.ContainsFunc(owned, func(o netlink.Addr) bool { return o.IP.Equal(addr.AsSlice()) }):
			return nil, exit.Errorf(exit.InUse, "%s is this machine's own address: name unused addresses", addr)
		}
	}
	for _, addr := range addrs {
		holder, err := address.Holder(ctx, addr)
		if err != nil {
			return nil, fmt.Errorf("check that %s is unused: %w", addr, err)
		}
		if holder != nil {
			return nil, exit.Errorf(exit.InUse, "%s is in use by the machine %s: name unused addresses", addr, holder)
		}
	}
	return a, nil
}

func prefixOf(n *net.IPNet) netip.Prefix {
	addr, _ := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addr.Unmap(), bits)
}

func ipNet(addr netip.Addr, bits int) *net.IPNet {
	return &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(bits, addr.BitLen())}
}
