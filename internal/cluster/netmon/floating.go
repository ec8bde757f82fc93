package netmon

import (
	"net/netip"
	"reflect"
	"slices"
	"sync"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/internal/cluster/claimindex"
)

// clusd marks the addresses that its own types add, but an agent does not. On an adapter without
// another address, nothing tells an agent's address from the node's. If the node reported it, no
// other node could start the resource.

// ownAdapters caches the adapters of the machine without the addresses of resources.
type ownAdapters struct {
	mu       sync.Mutex
	all, own []detect.Adapter
}

// withoutFloating returns the adapters without the addresses of resources. It reads the claims only
// when the adapters have changed.
func (m *monitor) withoutFloating(all []detect.Adapter) ([]detect.Adapter, error) {
	c := &m.own
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.c.Address.IsLoopback() {
		return all, nil
	}
	if reflect.DeepEqual(all, c.all) {
		return c.own, nil
	}
	own := slices.Clone(all)
	err := m.db.Local(func(tx *registry.Tx) error {
		floats, err := m.floatingIn(tx)
		for i := range own {
			own[i].Prefixes = slices.DeleteFunc(slices.Clone(own[i].Prefixes), func(p netip.Prefix) bool { return err == nil && floats(p.Addr()) })
		}
		return err
	})
	if err == nil {
		c.all, c.own = all, own
	}
	return own, err
}

// floatingIn returns a function that reports whether an address on this machine belongs to a
// resource. One that the cluster already has as this node's does so only while its resource is online
// here. An earlier release has then taken it for the node's.
func (m *monitor) floatingIn(tx *registry.Tx) (func(netip.Addr) bool, error) {
	view, err := claimindex.Read(tx)
	if err != nil {
		return nil, err
	}
	interfaces, err := schema.NetworkInterfaces(tx)
	if err != nil {
		return nil, err
	}
	self := m.db.NodeID()
	runsHere := func(id string) bool {
		l, unread := m.live(tx, id)
		online := unread == nil && l != nil && l.State == failover.ResourceOnline
		return online && l.At != nil && l.At.Node == self
	}
	return func(a netip.Addr) bool {
		holders := view.ResourcesWithAddress(a)
		recorded := slices.ContainsFunc(interfaces, func(i schema.NetworkInterface) bool { return i.Node == self && slices.Contains(i.Addresses, a) })
		ofResource := a != m.c.Address && len(holders) > 0
		return ofResource && (!recorded || slices.ContainsFunc(holders, runsHere))
	}, nil
}
