package schema

import (
	"errors"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/routed"
)

// networkOf returns the network of an interface that has an IPv4 address, or nil.
func (s *netSync) networkOf(i *ifaceRecord) *netRecord {
	if i == nil || i.address == "" {
		return nil
	}
	for _, n := range s.networks {
		if registry.SameName(n.id, i.network) {
			return n
		}
	}
	return nil
}

// lastRouter returns the router of the routed network that an adapter is on. It keeps the adapter
// there while its route is missing, as during the restart of a network manager.
func (s *netSync) lastRouter(a *Interface, known *ifaceRecord) netip.Addr {
	n := s.networkOf(known)
	if n == nil || !routed.Applies(a.Prefixes) {
		return netip.Addr{}
	}
	return routed.Router(n.subnets[0], known.address)
}

// loneNetwork returns the network that consists of a routed adapter's own /32, or nil. Release
// 0.3.0 stored one for each such adapter. One also arises if an address appears before its route.
func (s *netSync) loneNetwork(a *Interface, known *ifaceRecord) *netRecord {
	n := s.networkOf(known)
	if n == nil || !a.Router.Is4() || n.subnets[0].String() != known.address+"/32" {
		return nil
	}
	if slices.ContainsFunc(s.interfaces, func(o *ifaceRecord) bool { return o != known && registry.SameName(o.network, n.id) }) {
		return nil
	}
	return n
}

// moveResources changes the property Network of the addresses that name one network to another. If
// there are any, the other network gains the first one's role, so that they can still start.
func (s *netSync) moveResources(from, to *netRecord) error {
	resources, err := Objects(s.tx, ClassResource)
	if err != nil {
		return err
	}
	for _, r := range resources {
		key, err := s.tx.OpenKey(r.Key, KeyParameters)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		name, err := s.tx.String(key, ValNetwork)
		if err != nil {
			return err
		}
		if !registry.SameName(name, from.name) && !registry.SameName(name, from.id) {
			continue
		}
		kind, err := s.tx.String(r.Key, ValType)
		if err != nil {
			return err
		}
		if !registry.SameName(kind, "IP Address") && !registry.SameName(kind, "IPv6 Address") {
			continue
		}
		to.role |= from.role
		if err = errors.Join(s.set(key, ValNetwork, to.name), s.set(to.key, ValRole, to.role)); err != nil {
			return err
		}
	}
	return nil
}
