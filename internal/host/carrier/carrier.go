// Package carrier decides whether a network adapter is connected.
package carrier

import (
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Check returns an error unless an adapter is switched on and has a carrier.
func Check(now netlink.Link) error {
	a := now.Attrs()
	switch {
	case a.RawFlags&unix.IFF_UP == 0:
		return fmt.Errorf("interface %s of this node is switched off", a.Name)
	case a.RawFlags&unix.IFF_RUNNING == 0:
		return fmt.Errorf("interface %s of this node has no carrier", a.Name)
	case slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, now.Type()) && a.NetNsID < 0:
		// Check the parent: a bridge has a carrier whenever a guest is running.
		if below, err := netlink.LinkByIndex(a.ParentIndex); err == nil {
			return Check(below)
		}
	}
	if now.Type() != "bridge" {
		return nil
	}
	all, err := netlink.LinkList()
	if err == nil && !plugged(slices.DeleteFunc(all, func(p netlink.Link) bool { return p.Attrs().MasterIndex != a.Index })) {
		return fmt.Errorf("no network card of the bridge %s of this node has a carrier", a.Name)
	}
	return nil // if the list changed meanwhile, the caller checks again
}

// plugged reports whether one of a bridge's external ports has a carrier, or the bridge has no such
// port. The bridge itself has a carrier whenever a guest is running.
func plugged(ports []netlink.Link) bool {
	cards := slices.DeleteFunc(ports, func(p netlink.Link) bool { return slices.Contains([]string{"tuntap", "tun", "veth"}, p.Type()) })
	return len(cards) == 0 || slices.ContainsFunc(cards, func(p netlink.Link) bool { return p.Attrs().RawFlags&unix.IFF_RUNNING != 0 })
}
