package admin

import (
	"cmp"
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// NetworkState returns the state of a network ([MS-CMRP] 3.1.4.2.83).
func (s *Session) NetworkState(network Object) (state uint32, err error) {
	err = s.readEntry(network, func(tx *registry.Tx, n *entry) (rerr error) {
		state, rerr = s.stateOfNetwork(tx, n)
		return rerr
	})
	return state, err
}

// NetworkMetrics returns the metrics of the named networks, by name. Nodes prefer the network with
// the lowest metric.
func (s *Session) NetworkMetrics(names []string) (map[string]uint32, error) {
	metrics := make(map[string]uint32, len(names))
	err := s.read(func(tx *registry.Tx) error {
		for _, name := range names {
			n, err := s.lookup(tx, schema.ClassNetwork, name)
			if err != nil {
				return err
			}
			if metrics[name], err = tx.DWord(n.key, schema.ValMetric, 0); err != nil {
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
func (s *Session) renameNetworkReferences(tx *registry.Tx, network *entry, to string) error {
	from := []string{network.name}
	if network.storedName != "" {
		from = append(from, network.storedName)
	}
	var lists []*catalog
	for _, class := range []schema.Class{schema.ClassResource, schema.ClassResourceType} { // catalogs must be read before the first write
		cat, err := s.catalog(tx, class)
		if err != nil {
			return err
		}
		lists = append(lists, cat)
	}
	for _, cat := range lists {
		for e := range cat.entries() {
			private := s.schemas.Private(property.ClassName(schema.ClassResource), cmp.Or(e.kind, e.id))
			for _, name := range []string{schema.ValNetwork, "ExcludeNetworks"} {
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

// renameWithin replaces the names from in a private property. The property is a single name, a list
// of strings, or names separated by semicolons or commas.
func renameWithin(tx *registry.Tx, object registry.KeyID, prop string, from []string, to string) error {
	key, err := tx.OpenKey(object, schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	follow := func(list []string) []string {
		for i, name := range list {
			if contains(from, name) || contains(from, strings.TrimSpace(name)) {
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
	case prop == schema.ValNetwork:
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
	const clients = schema.RoleInternalAndClient &^ schema.RoleInternal
	was, err := x.tx.DWord(x.key, schema.ValRole, schema.RoleInternalAndClient)
	if err != nil || role&clients != 0 || was&clients == 0 {
		return err
	}
	resources, err := x.catalog(x.tx, schema.ClassResource)
	if err != nil {
		return err
	}
	var addresses []string
	for r := range resources.entries() {
		if kind := x.types.of(r.kind).Name; kind == "IP Address" || kind == "IPv6 Address" {
			addresses = append(addresses, r.id)
		}
	}
	id, err := engine.OnNetwork(x.tx, x.id, addresses)
	if r, ok := resources.find(id); err == nil && ok {
		err = refusef(win32.ErrClusterNetworkHasDependents,
			"the address of resource %q is on this network, and would not come online again: set its property Network to another one first", r.name)
	}
	return err
}

var errNetworkOrder = refusef(win32.ErrInvalidParameter, "the order must list every internal network exactly once")

// SetNetworkOrder sets the order in which nodes use the internal networks, by assigning ascending
// metrics. IDs must list every internal network exactly once.
func (s *Session) SetNetworkOrder(ids []string) error {
	s.ask("order the networks: %s", listOf(ids, func(id string) string { return s.nameOf(Object{Class: schema.ClassNetwork, ID: id}) }))
	return s.change(func(tx *registry.Tx) error {
		networks, err := s.catalog(tx, schema.ClassNetwork)
		if err != nil {
			return err
		}
		missing := make(map[registry.KeyID]bool)
		for n := range networks.entries() {
			role, err := tx.DWord(n.key, schema.ValRole, schema.RoleInternalAndClient)
			if err != nil {
				return err
			}
			if role&schema.RoleInternal != 0 {
				missing[n.key] = true
			}
		}
		for i, id := range ids {
			n, ok := networks.id(id)
			if !ok || !missing[n.key] {
				return errNetworkOrder
			}
			delete(missing, n.key)
			if err := errors.Join(tx.SetDWord(n.key, schema.ValAutoMetric, 0), tx.SetDWord(n.key, schema.ValMetric, uint32(i+1))); err != nil {
				return err
			}
		}
		if len(missing) > 0 {
			return errNetworkOrder
		}
		return nil
	})
}
