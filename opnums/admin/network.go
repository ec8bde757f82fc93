package admin

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"clusd/clusdb"
	"clusd/failover/engine"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// NetworkState returns the state of a network ([MS-CMRP] 3.1.4.2.83).
func (s *Session) NetworkState(network Object) (state uint32, err error) {
	err = s.readEntry(network, func(tx *clusdb.Tx, n *entry) (rerr error) {
		state, rerr = s.stateOfNetwork(tx, n)
		return rerr
	})
	return state, err
}

// NetworkMetrics returns the metrics of the named networks, by name. Nodes prefer the network with
// the lowest metric.
func (s *Session) NetworkMetrics(names []string) (map[string]uint32, error) {
	metrics := make(map[string]uint32, len(names))
	err := s.read(func(tx *clusdb.Tx) error {
		for _, name := range names {
			n, err := s.lookup(tx, clusdb.ClassNetwork, name)
			if err != nil {
				return err
			}
			if metrics[name], err = tx.DWord(n.key, clusdb.ValMetric, 0); err != nil {
				return err
			}
		}
		return nil
	})
	return metrics, err
}

// renameNetworkReferences updates the private properties of resources and resource types that refer
// to a renamed network. With the old name, an address could not come online again, and a name would
// be registered on an excluded network.
func (s *Session) renameNetworkReferences(tx *clusdb.Tx, from, to string) error {
	var lists []*catalog
	for _, class := range []clusdb.Class{clusdb.ClassResource, clusdb.ClassResourceType} { // catalogs must be read before the first write
		cat, err := s.catalog(tx, class)
		if err != nil {
			return err
		}
		lists = append(lists, cat)
	}
	for _, cat := range lists {
		for i := range cat.list {
			e := &cat.list[i]
			private := s.schemas.Private(property.ClassName(clusdb.ClassResource), cmp.Or(e.kind, e.id))
			for _, name := range []string{clusdb.ValNetwork, "ExcludeNetworks"} {
				if _, ok := private.Find(name); !ok {
					continue
				}
				if err := renameWithin(tx, e.key, name, from, to); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// renameWithin replaces a name in a private property. The property is a single name, a list of
// strings, or names separated by semicolons or commas.
func renameWithin(tx *clusdb.Tx, object clusdb.KeyID, prop, from, to string) error {
	key, err := tx.OpenKey(object, clusdb.KeyParameters)
	if errors.Is(err, clusdb.ErrNotFound) {
		return nil
	}
	follow := func(list []string) []string {
		for i, name := range list {
			if clusdb.SameName(strings.TrimSpace(name), from) {
				list[i] = to
			}
		}
		return list
	}
	if err == nil {
		err = changeList(tx, key, prop, follow)
	}
	if err != nil {
		return err
	}
	old, err := tx.String(key, prop)
	between := ","
	switch {
	case prop == clusdb.ValNetwork:
		between = "\x00" // a single name: do not split
	case strings.Contains(old, ";"):
		between = ";"
	}
	if now := strings.Join(follow(strings.Split(old, between)), between); err == nil && now != old {
		err = tx.SetString(key, prop, now)
	}
	return err
}

// checkClientRole rejects a role that closes a network to clients while resources have addresses on
// it. Those resources could not come online again on any node.
func (x *controlOp) checkClientRole(role uint32) error {
	const clients = clusdb.RoleInternalAndClient &^ clusdb.RoleInternal
	was, err := x.tx.DWord(x.key, clusdb.ValRole, clusdb.RoleInternalAndClient)
	if err != nil || role&clients != 0 || was&clients == 0 {
		return err
	}
	resources, err := x.catalog(x.tx, clusdb.ClassResource)
	if err != nil {
		return err
	}
	var addresses []string
	for _, r := range resources.list {
		if kind := x.types.of(r.kind).Name; kind == "IP Address" || kind == "IPv6 Address" {
			addresses = append(addresses, r.id)
		}
	}
	id, err := engine.OnNetwork(x.tx, x.id, addresses)
	if r, ok := resources.find(id); err == nil && ok {
		err = fmt.Errorf("the address of resource %q is on this network, and would not come online again: set its property Network to another one first: %w",
			r.name, win32.ErrClusterNetworkHasDependents)
	}
	return err
}

// SetNetworkOrder sets the order in which nodes use the internal networks, by assigning ascending
// metrics. IDs must list every internal network exactly once.
func (s *Session) SetNetworkOrder(ids []string) error {
	return s.change(func(tx *clusdb.Tx) error {
		networks, err := s.catalog(tx, clusdb.ClassNetwork)
		if err != nil {
			return err
		}
		missing := make(map[clusdb.KeyID]bool)
		for _, n := range networks.list {
			role, err := tx.DWord(n.key, clusdb.ValRole, clusdb.RoleInternalAndClient)
			if err != nil {
				return err
			}
			if role&clusdb.RoleInternal != 0 {
				missing[n.key] = true
			}
		}
		for i, id := range ids {
			n, ok := networks.id(id)
			if !ok || !missing[n.key] {
				return win32.ErrInvalidParameter
			}
			delete(missing, n.key)
			if err := errors.Join(tx.SetDWord(n.key, clusdb.ValAutoMetric, 0), tx.SetDWord(n.key, clusdb.ValMetric, uint32(i+1))); err != nil {
				return err
			}
		}
		if len(missing) > 0 {
			return win32.ErrInvalidParameter
		}
		return nil
	})
}
