package netmon

import (
	"errors"
	"net/netip"
	"slices"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

// Routes is how one node reaches the nodes with which it replicates data.
type Routes struct {
	// Addresses has the IP addresses of each node. PostgreSQL and DRBD try only the first.
	Addresses map[uint32][]string
	// Failed has those of each node that are on a network over which the two cannot talk at
	// present.
	Failed map[uint32][]string
}

// ReplicationRoutes returns the routes of one of some nodes. A first address is on the best network
// that they all share, or else it is node.address. The metric alone would prefer the bridge of a
// container or a guest, which is fast and has no gateway. A failed network is passed over if
// another works.
func ReplicationRoutes(tx *registry.Tx, nodes []schema.Node, self uint32) (Routes, error) {
	members, membersErr := tx.Members()
	interfaces, err := schema.NetworkInterfaces(tx)
	if err = errors.Join(membersErr, err); err != nil {
		return Routes{}, err
	}
	failures, err := failedInterfaces(tx, nodes, interfaces)
	if err != nil {
		return Routes{}, err
	}
	shared, r := sharedAddresses(nodes, interfaces), Routes{map[uint32][]string{}, map[uint32][]string{}}
	for _, n := range nodes {
		list := hosts(members.Find(members.ReplicaOf(lease.NodeID(n.ID))).GetAddresses())
		failed := failedAddresses(interfaces, failures, self, n.ID)
		first := slices.IndexFunc(list, func(a netip.Addr) bool { return shared[a] && !slices.Contains(failed, a) })
		if first < 0 {
			first = slices.IndexFunc(list, func(a netip.Addr) bool { return shared[a] })
		}
		if first < 0 {
			if first, err = indexOfConfigured(tx, n, list); err != nil {
				return Routes{}, err
			}
		}
		if first > 0 {
			list = slices.Insert(list, 0, list[first])
		}
		for _, i := range interfaces {
			if i.Node == n.ID {
				list = append(list, i.Addresses...)
			}
		}
		r.Addresses[n.ID], r.Failed[n.ID] = distinctTexts(list), distinctTexts(failed)
	}
	return r, nil
}

// failedInterfaces returns the interfaces of some nodes that do not work, although their nodes are
// up. It leaves out tunnels, which have no MAC address: another network would not encrypt the data.
func failedInterfaces(tx *registry.Tx, nodes []schema.Node, interfaces []schema.NetworkInterface) (failed []schema.NetworkInterface, _ error) {
	for _, i := range interfaces {
		if !slices.ContainsFunc(nodes, func(n schema.Node) bool { return n.ID == i.Node }) {
			continue
		}
		state, err := volatile(tx, schema.VolatileInterface+i.ID)
		if err != nil {
			return nil, err
		}
		if len(state) == 1 && detect.InterfaceState(state[0]) < detect.InterfaceUnavailable {
			failed = append(failed, i)
		}
	}
	if failed == nil {
		return nil, nil
	}
	reports, err := readReports(tx, nodes)
	isTunnel := func(network string) bool {
		return slices.ContainsFunc(interfaces, func(i schema.NetworkInterface) bool {
			adapter := adapterOf(reports[i.Node].Adapters, i)
			return i.Network == network && adapter.Name != "" && adapter.MAC == ""
		})
	}
	return slices.DeleteFunc(failed, func(i schema.NetworkInterface) bool { return isTunnel(i.Network) }), err
}

// failedAddresses returns the addresses of a node on the networks where it or self has a failure.
// For self, the failure of any node counts, so that both nodes of a pair choose the same network.
func failedAddresses(interfaces, failures []schema.NetworkInterface, self, node uint32) (list []netip.Addr) {
	for _, i := range interfaces {
		separates := func(f schema.NetworkInterface) bool {
			concerned := node == self || f.Node == self || f.Node == node
			return concerned && f.Network == i.Network
		}
		if i.Node == node && slices.ContainsFunc(failures, separates) {
			list = append(list, i.Addresses...)
		}
	}
	return list
}

// sharedAddresses returns the nodes' addresses on the networks to which all of them are connected.
// A network on which two nodes have the same address exists separately inside each machine.
func sharedAddresses(nodes []schema.Node, interfaces []schema.NetworkInterface) map[netip.Addr]bool {
	networks := map[string][]schema.NetworkInterface{}
	for _, i := range interfaces {
		if slices.ContainsFunc(nodes, func(n schema.Node) bool { return n.ID == i.Node }) {
			networks[i.Network] = append(networks[i.Network], i)
		}
	}
	shared := map[netip.Addr]bool{}
	for _, list := range networks {
		connected, holders, separate := map[uint32]bool{}, map[netip.Addr]uint32{}, false
		for _, i := range list {
			for _, a := range i.Addresses {
				holder, taken := holders[a]
				separate = separate || taken && holder != i.Node
				connected[i.Node], holders[a] = true, i.Node
			}
		}
		for a := range holders {
			shared[a] = !separate && len(connected) == len(nodes)
		}
	}
	return shared
}

// indexOfConfigured returns the position of a node's node.address in a list, or -1.
func indexOfConfigured(tx *registry.Tx, n schema.Node, list []netip.Addr) (int, error) {
	reports, err := readReports(tx, []schema.Node{n})
	if reported := hosts(reports[n.ID].Addresses); len(reported) > 0 {
		return slices.Index(list, reported[0]), nil
	}
	return -1, err
}

// hosts returns the IP addresses of endpoints.
func hosts(endpoints []string) (list []netip.Addr) {
	for _, text := range endpoints {
		if a, err := netip.ParseAddrPort(text); err == nil {
			list = append(list, a.Addr().Unmap())
		}
	}
	return list
}

// distinctTexts formats each address once. It omits those that only their own link knows.
func distinctTexts(list []netip.Addr) (texts []string) {
	for _, a := range list {
		if text := a.Unmap().String(); a.Zone() == "" && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return texts
}
