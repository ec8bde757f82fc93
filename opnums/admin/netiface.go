package admin

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// InterfaceState returns the state of a network interface, numbered as in InterfaceNumber.
func (s *Session) InterfaceState(iface Object) (number uint32, err error) {
	err = s.readEntry(iface, func(tx *registry.Tx, i *entry) error {
		state, rerr := s.interfaceState(tx, i)
		number = InterfaceNumber[state]
		return rerr
	})
	return number, err
}

// FindInterface returns the name of a node's interface on a network.
func (s *Session) FindInterface(nodeName, networkName string) (name string, err error) {
	if err = s.requireRead(); err != nil {
		return name, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		node, err := s.lookup(tx, schema.ClassNode, nodeName)
		if err != nil {
			return err
		}
		network, err := s.lookup(tx, schema.ClassNetwork, networkName)
		if errors.Is(err, win32.ErrClusterNetworkNotFound) {
			return win32.ErrClusterNetinterfaceNotFound
		}
		if err != nil {
			return err
		}
		list, err := s.interfaces(tx, node.id, network.id)
		if err != nil {
			return err
		}
		if len(list) == 0 {
			return win32.ErrClusterNetinterfaceNotFound
		}
		name = list[0].name
		return nil
	})
	return name, err
}

// Interfaces lists the network interfaces of a node on a network. An empty name matches all.
func (s *Session) Interfaces(nodeName, networkName string) (e Enumeration, err error) {
	if err = s.requireRead(); err != nil {
		return e, err
	}
	err = s.View(func(tx *registry.Tx) (err error) {
		var node, network string
		for _, x := range []struct {
			class schema.Class
			name  string
			id    *string
		}{{schema.ClassNode, nodeName, &node}, {schema.ClassNetwork, networkName, &network}} {
			if x.name == "" {
				continue
			}
			o, lerr := s.lookup(tx, x.class, x.name)
			if lerr != nil {
				return lerr
			}
			*x.id = o.id
		}
		list, err := s.interfaces(tx, node, network)
		e.entries(EnumNetInterface, list...)
		return err
	})
	return e, err
}

// interfaces lists the interfaces with the given node ID and network ID. An empty ID matches all.
func (s *Session) interfaces(tx *registry.Tx, node, network string) ([]*entry, error) {
	cat, err := s.catalog(tx, schema.ClassNetInterface)
	if err != nil {
		return nil, err
	}
	var list []*entry
	for e := range cat.entries() {
		of, err := tx.String(e.key, schema.ValNode)
		if err != nil {
			return nil, err
		}
		on, err := tx.String(e.key, schema.ValNetwork)
		if err != nil {
			return nil, err
		}
		if (node == "" || registry.SameName(of, node)) && (network == "" || registry.SameName(on, network)) {
			list = append(list, e)
		}
	}
	return list, nil
}
