package address

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// Withdraw removes addresses from this machine at once, whoever has added them, and closes their
// connections. Their resources then fail, unless they are stopping.
func Withdraw(list []netip.Addr) error {
	all, err := addresses(nil, netlink.FAMILY_ALL)
	for _, a := range all {
		if ip, _ := netip.AddrFromSlice(a.IP); slices.Contains(list, ip.Unmap()) {
			device := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: a.LinkIndex, Name: a.Label}}
			err = errors.Join(err, remove([]held{{device, a}}))
		}
	}
	for _, ip := range list {
		cut(ip)
	}
	return err
}
