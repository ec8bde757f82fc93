package engine

import (
	"errors"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// NetName is a Network Name or Distributed Network Name as the database has it.
type NetName struct {
	Properties types.Properties
	Aliases    []string
	Nodes      []netip.Addr          // the addresses of a distributed name
	Providers  map[string]netip.Addr // the addresses that another name depends on, by ID; invalid if there is none yet
}

// ReadNetName reads the network name with an ID. The result is the same on every node.
func ReadNetName(tx *registry.Tx, id string) (n NetName, _ error) {
	name, providers, err := Provider(tx, id)
	if err != nil {
		return n, err
	}
	n = NetName{Properties: name.Properties, Aliases: address.Aliases(name.Properties), Providers: map[string]netip.Addr{}}
	if !registry.SameName(name.Type, typeNetworkName) {
		all, failed := Networks(tx)
		n.Nodes = address.OfNodes(types.Resource{Properties: name.Properties, Networks: all})
		return n, failed
	}
	for _, provider := range slices.Concat(providers...) {
		p, _, failed := Provider(tx, provider)
		if failed != nil && !errors.Is(failed, registry.ErrNotFound) {
			return n, failed
		}
		if address.IsAddress(p.Type) {
			n.Providers[provider] = address.Stored(p.Properties)
		}
	}
	return n, nil
}
