package engine

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// nodeInfo caches the cluster, node and network data that all resources of a node receive. It is
// read on first use, because that takes a read for each node, network and interface.
type nodeInfo struct {
	node          uint32
	read          bool
	cluster, name string
	networks      []types.Network
}

// tell fills in the cluster, node and networks of a resource.
func (v *nodeInfo) tell(tx *registry.Tx, r *resmon.Resource) (err error) {
	if !v.read {
		if v.cluster, err = schema.ClusterName(tx); err != nil {
			return err
		}
		nodes, err := schema.Nodes(tx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.ID == v.node {
				v.name = n.Name
			}
		}
		now, err := networks(tx, v.node)
		if err != nil {
			return err
		}
		if !reflect.DeepEqual(now, v.networks) { // keep the old slice, so that all resources share it
			v.networks = now
		}
		v.read = true
	}
	r.Cluster, r.Node, r.Networks = v.cluster, v.name, v.networks
	return nil
}

// addProviders adds each provider in an expression to r, once. For a Network Name it also adds the
// providers of the name.
func addProviders(tx *registry.Tx, r *resmon.Resource, providers [][]string) error {
	for _, id := range slices.Concat(providers...) {
		if slices.ContainsFunc(r.Providers, func(o types.Provider) bool { return o.ID == id }) {
			continue
		}
		p, further, err := Provider(tx, id)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		r.Providers = append(r.Providers, p)
		if registry.SameName(p.Type, typeNetworkName) {
			if err := addProviders(tx, r, further); err != nil {
				return err
			}
		}
	}
	return nil
}

// Provider reads a provider resource and its own dependency expression.
func Provider(tx *registry.Tx, id string) (p types.Provider, further [][]string, err error) {
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
	if err != nil {
		return p, nil, err
	}
	b, err := values(tx, key)
	if err != nil {
		return p, nil, err
	}
	p = types.Provider{ID: id, Name: b.name(id), Type: b.text(schema.ValType)}
	p.Properties, err = loadProperties(tx, id, p.Type)
	return p, expression(b.text(schema.ValDependencies)), err
}

// OnNetwork returns the id of the first of resources whose address is on a network, or "".
func OnNetwork(tx *registry.Tx, network string, resources []string) (string, error) {
	list, err := Networks(tx)
	if err != nil {
		return "", err
	}
	for _, id := range resources {
		p, _, err := Provider(tx, id)
		if err != nil {
			return "", fmt.Errorf("properties of %s: %w", id, err)
		}
		if on, none := address.NetworkOf(types.Resource{Properties: p.Properties, Networks: list}); none == nil && on.ID == network {
			return id, nil
		}
	}
	return "", nil
}

// Networks returns the networks as resource types see them, without node-specific data.
func Networks(tx *registry.Tx) ([]types.Network, error) { return networks(tx, 0) }

func networks(tx *registry.Tx, node uint32) ([]types.Network, error) {
	list, err := schema.Objects(tx, schema.ClassNetwork)
	if err != nil {
		return nil, err
	}
	interfaces, err := schema.NetworkInterfaces(tx)
	if err != nil {
		return nil, err
	}
	var out []types.Network
	for _, o := range list {
		// Properties refer to a network by its stored name, also if that is shown by a substitute.
		stored, unread := tx.String(o.Key, schema.ValName)
		n := types.Network{ID: o.ID, Name: stored, Role: o.Role}
		known, err := schema.SubnetsOf(tx, o.Key)
		if err = errors.Join(err, unread); err != nil {
			return nil, err
		}
		for _, p := range known {
			switch {
			case !p.IsValid():
			case n.Prefix == "":
				n.Prefix = p.String()
			default:
				n.IPv6Prefix = p.String()
			}
		}
		for _, i := range interfaces {
			if !registry.SameName(i.Network, o.ID) {
				continue
			}
			for _, a := range i.Addresses {
				n.Nodes = append(n.Nodes, a.String())
			}
			if i.Node == node {
				n.Adapter = i.Adapter
				if len(i.Addresses) > 0 {
					n.Address = i.Addresses[0].String()
				}
			}
		}
		out = append(out, n)
	}
	return out, nil
}

// publish stores the read-only properties that a type has set in the registry, where clients read
// them.
func publish(tx *registry.Tx, id string, p resmon.Properties) error {
	at, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id+`\`+schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return nil // it was deleted
	}
	if err != nil {
		return err
	}
	for name, v := range p {
		t, data := registry.EncodeValue(v)
		old, err := tx.Value(at, name)
		switch {
		case err == nil && old.Type == t && slices.Equal(old.Data, data):
			continue
		case err != nil && !errors.Is(err, registry.ErrNotFound):
			return err
		}
		if err := tx.SetValue(at, name, t, data); err != nil {
			return err
		}
	}
	return nil
}

// digest returns a hash of properties that is stable across processes.
func digest(p resmon.Properties) string {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(p)) {
		t, data := registry.EncodeValue(p[name])
		fmt.Fprintf(h, "%q %d %x\n", name, t, data)
	}
	return hex.EncodeToString(h.Sum(nil))
}
