package netmon

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

func TestSharedAddresses(t *testing.T) {
	var interfaces []schema.NetworkInterface
	for network, byNode := range map[string][]string{
		"all":       {"10.0.0.1", "10.0.0.2", "10.0.0.3"},
		"crossover": {"10.1.0.1", "10.1.0.2"},
		"podman0":   {"10.88.0.1", "10.88.0.1", "10.88.0.1"},
		"virbr0":    {"192.168.122.1"},
	} {
		for i, a := range byNode {
			interfaces = append(interfaces, schema.NetworkInterface{Node: uint32(i + 1), Network: network, Addresses: []netip.Addr{netip.MustParseAddr(a)}})
		}
	}
	for want, nodes := range map[string][]schema.Node{
		"10.0.0.1 10.0.0.2 10.1.0.1 10.1.0.2": {{ID: 1}, {ID: 2}},
		"10.0.0.1 10.0.0.3":                   {{ID: 1}, {ID: 3}},
		"10.0.0.1 10.0.0.2 10.0.0.3":          {{ID: 1}, {ID: 2}, {ID: 3}},
		"":                                    {{ID: 1}, {ID: 4}},
	} {
		var got []string
		for a, shared := range sharedAddresses(nodes, interfaces) {
			if shared {
				got = append(got, a.String())
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			t.Errorf("nodes %v share %q, want %q", nodes, got, want)
		}
	}
}

// The metric decides among shared networks. A node in another subnet must use node.address.
func TestReplicationAddresses(t *testing.T) {
	n := newNetworkNode(t, "")
	n.report(detect.Report{Adapters: testAdapters(true), Addresses: []string{"10.0.0.1:1", "10.1.0.1:1"}})
	n.updateNetworks()
	for want, nodes := range map[string][]schema.Node{"10.1.0.1 10.0.0.1": {{ID: 1}}, "10.0.0.1 10.1.0.1": {{ID: 1}, {ID: 2}}} {
		n.update(func(tx *registry.Tx) error {
			all, err := ReplicationRoutes(tx, nodes, 1)
			if got := strings.Join(all.Addresses[1], " "); got != want {
				t.Errorf("among %d nodes: %q, want %q", len(nodes), got, want)
			}
			return err
		})
	}
}

// A pair leaves its network if either interface has failed. Other pairs stay.
func TestFailedAddresses(t *testing.T) {
	var interfaces []schema.NetworkInterface
	for node := range uint32(3) {
		for i, network := range []string{"fast", "slow"} {
			address := netip.AddrFrom4([4]byte{10, byte(i), 0, byte(node + 1)})
			interfaces = append(interfaces, schema.NetworkInterface{Node: node + 1, Network: network, Addresses: []netip.Addr{address}})
		}
	}
	failures := []schema.NetworkInterface{{Node: 3, Network: "fast"}}
	for pair, want := range map[[2]uint32]string{{1, 2}: "", {1, 3}: "10.0.0.3", {3, 1}: "10.0.0.1", {1, 1}: "10.0.0.1", {3, 3}: "10.0.0.3"} {
		if got := strings.Join(distinctTexts(failedAddresses(interfaces, failures, pair[0], pair[1])), " "); got != want {
			t.Errorf("node %d cannot use %q of node %d, want %q", pair[0], got, pair[1], want)
		}
	}
}
