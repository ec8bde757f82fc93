package netmon

import (
	"errors"
	"net/netip"
	"slices"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// ReplicationAddresses returns the IP addresses of some nodes that replicate data to each other.
// PostgreSQL and DRBD try only the first address of a node, so all these nodes must be able to
// reach it. It is on the best network that they share, or else it is node.address. The metric alone
// would prefer the bridge of a container or a guest, which is fast and has no gateway.
func ReplicationAddresses(tx *registry.Tx, nodes []schema.Node) (map[uint32][]string, error) {
	members, membersErr := tx.Members()
	interfaces, err := schema.NetworkInterfaces(tx)
	if err = errors.Join(membersErr, err); err != nil {
		return nil, err
	}
	shared, all := sharedAddresses(nodes, interfaces), map[uint32][]string{}
	for _, n := range nodes {
		list := hosts(members.Find(members.ReplicaOf(lease.NodeID(n.ID))).GetAddresses())
		first := slices.IndexFunc(list, func(a netip.Addr) bool { return shared[a] })
		if first < 0 {
			if first, err = indexOfConfigured(tx, n, list); err != nil {
				return nil, err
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
		all[n.ID] = distinctTexts(list)
	}
	return all, nil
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
