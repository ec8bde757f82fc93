package admin

import (
	"cmp"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
)

// This file changes the address and the owners when a copy of a replicated disk gets another node.

// followAddress gives a copy on a new node its address in the network of the remaining copy, if the
// disk has Addresses and the change leaves them alone.
func (d *diskPlan) followAddress(tx *registry.Tx, at int) error {
	n, peer := d.host(d.will.copies[at].Node), d.will.addresses[1-at]
	if n.ID == 0 || !peer.IsValid() || d.will.addresses[at].IsValid() || hasProperty(d.Change.Properties, drbd.PropAddresses) {
		return nil
	}
	address, err := d.addressBeside(tx, n, peer)
	if !address.IsValid() {
		d.fault("%s: the cluster knows no address of it in the network of %s: name one with --address, or in Addresses", n.Name, peer)
		return err
	}
	d.will.addresses[at] = address
	d.assign(d.will.addressProperty())
	return nil
}

// addressBeside returns a node's address in the network in which another node has peer, if any.
func (s *Session) addressBeside(tx *registry.Tx, n schema.Node, peer netip.Addr) (netip.Addr, error) {
	interfaces, err := s.catalog(tx, schema.ClassNetInterface)
	if err != nil {
		return netip.Addr{}, err
	}
	family, shared, own := schema.ValIPv6Addresses, "", map[string]netip.Addr{}
	if peer.Is4() {
		family = schema.ValIPv4Addresses
	}
	for e := range interfaces.entries() {
		node, errNode := tx.String(e.key, schema.ValNode)
		network, errNetwork := tx.String(e.key, schema.ValNetwork)
		addresses, errAddresses := tx.Strings(e.key, family)
		if err = cmp.Or(errNode, errNetwork, errAddresses); err != nil {
			return netip.Addr{}, err
		}
		if slices.Contains(addresses, peer.String()) {
			shared = network
		} else if node == NodeNumber(n) && len(addresses) > 0 {
			own[network], _ = netip.ParseAddr(addresses[0]) // a malformed one counts as none
		}
	}
	return own[shared], nil
}

// passOwnership puts the node of the new copy in place of the old one among the owners of the role's
// group and of its resources. Otherwise the group could not fail over.
func (d *diskPlan) passOwnership(tx *registry.Tx, c *clonestore.Clone, roles []*entry, position int) error {
	old, fresh := d.host(d.was.copies[position].Node), d.host(d.will.copies[position].Node)
	if _, at := c.On(fresh.ID); at >= 0 {
		return nil
	}
	evicted := old.ID == 0 || old.ID == fresh.ID
	pass := func(key registry.KeyID, name string) error {
		list, err := tx.Strings(key, name)
		switch at := slices.Index(list, NodeNumber(old)); {
		case len(list) == 0 || contains(list, NodeNumber(fresh)), at < 0 && !evicted:
			return err
		case at < 0:
			list = append(list, NodeNumber(fresh))
		default:
			list[at] = NodeNumber(fresh)
		}
		return tx.SetStrings(key, name, list)
	}
	var err error
	for _, r := range roles {
		g, missing := d.groupOf(tx, r)
		if missing != nil {
			return missing
		}
		if failed := pass(g.key, schema.ValPreferredOwners); failed != nil {
			return failed
		}
		for _, id := range g.members {
			key, failed := optionalKey(tx, schema.KeyResources, id)
			if key != 0 {
				failed = pass(key, schema.ValPossibleOwners)
			}
			err = cmp.Or(err, failed)
		}
	}
	return err
}
