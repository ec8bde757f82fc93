package engine

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/internal/cluster/netmon"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// This file gives the planner the network of each address, and the states of the interfaces.

// readNetworks describes the interfaces of all nodes. It returns nil if no node has reported any.
// It reads the nodes' reports, because the recorded states do not tell a missing carrier from
// missing heartbeats.
func readNetworks(tx *registry.Tx) (*failover.Networks, error) {
	nodes, err := netmon.LoadSnapshot(tx)
	if err != nil || len(nodes.Reports) == 0 {
		return nil, err
	}
	objects, errObjects := schema.Objects(tx, schema.ClassNetwork)
	interfaces, errInterfaces := schema.NetworkInterfaces(tx)
	timeout, errTimeout := leaseLength(tx)
	if err = errors.Join(errObjects, errInterfaces, errTimeout); err != nil {
		return nil, err
	}
	all := &failover.Networks{ByID: map[string]failover.Network{}, Timeout: timeout}
	for _, o := range objects {
		all.ByID[o.ID] = failover.Network{Name: short(o.Name), Interfaces: map[uint32]failover.Interface{}}
	}
	states, known := nodes.ClientStates(interfaces), map[uint32]bool{}
	for _, i := range interfaces {
		state := failover.LinkUp
		if nodes.Unplugged(i) {
			state = failover.LinkDown
		} else if states[i.ID] == detect.InterfaceFailed {
			state = failover.LinkSilent
		}
		if network, exists := all.ByID[i.Network]; exists {
			network.Interfaces[i.Node] = failover.Interface{Name: short(i.Name), Adapter: short(i.Adapter), State: state}
		}
		if _, reported := nodes.Reports[i.Node]; reported {
			known[i.Node] = true
		}
	}
	all.Known = slices.Sorted(maps.Keys(known))
	return all, nil
}

// isNetworkKey reports whether a key belongs to a network or an interface.
func isNetworkKey(path string) bool {
	top, _, _ := strings.Cut(path, `\`)
	return strings.EqualFold(top, schema.KeyNetworks) || strings.EqualFold(top, schema.KeyNetworkInterfaces)
}

// noteNetworks makes the next update find the network of each address again. It reports whether
// there are any addresses.
func (l *loader) noteNetworks() (found bool) {
	l.networks = nil
	for id, p := range l.private {
		if o := l.objects[id]; o != nil && p.address != nil {
			l.dirty[id], found = o.id, true
		}
	}
	return found
}

// networkOf returns the ID of the network of an address with the given properties, or "".
func (l *loader) networkOf(tx *registry.Tx, p types.Properties) (id string, err error) {
	if p == nil {
		return "", nil
	}
	if l.networks == nil {
		l.networks, err = Networks(tx)
	}
	n, _ := address.NetworkOf(types.Resource{Properties: p, Networks: l.networks}) // its Online reports the error
	return n.ID, err
}

// withNetworks adds an event to a list if an interface has changed.
func (p *planner) withNetworks(list []input) ([]input, error) {
	if !p.networksStale {
		return list, nil
	}
	p.networksStale = false
	var now *failover.Networks
	err := p.e.db.Local(func(tx *registry.Tx) (err error) {
		now, err = readNetworks(tx)
		return err
	})
	stepped := p.state.Config.Networks
	if len(list) > 0 && list[0].event.Kind == failover.EventConfig && !list[0].event.Partial() {
		stepped = list[0].event.Config.Networks
	}
	if err != nil || now.Equal(stepped) {
		return list, err
	}
	return beforeJoins(list, failover.Event{Kind: failover.EventNetworks, Networks: now}), nil
}
