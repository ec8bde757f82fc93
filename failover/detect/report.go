package detect

import "slices"

// RecordsAt is the prefix of the volatile records that hold Reports. The node's number follows.
const RecordsAt = `detect\`

// Report describes a node and its connectivity. The node publishes it whenever it changes.
type Report struct {
	Incarnation  uint64
	Port         uint16    // gossip port
	Keys         uint64    // version of the keys that it has
	Label        string    // label for its adapters; if empty, their own names are used
	Addresses    []string  // listen addresses of its database replica
	Adapters     []Adapter // adapters and their addresses
	Lost         []Lost    // links on which no heartbeats arrive
	Alive        []uint32  // nodes that gossip considers alive
	Incompatible []uint32  // nodes that use a different gossip format
	Unfenced     bool      // neither a watchdog nor SelfFence would stop it if the whole machine hung
	NoCgroups    bool      `json:",omitempty"` // its resources run without cgroup v2
	KnowsRouters bool      `json:",omitempty"` // its version knows Adapter.Router
	OnlyTCP      []Lost    `json:",omitempty"` // the lost links on which TCP works
}

// Status holds flags that supplement a node's Up or Down state.
type Status uint8

// NodeIsolated is a bit of CLUSTER_NODE_STATUS. NodeIncompatible is for display only.
const (
	NodeIsolated     Status = 1   // inactive, but active nodes receive its gossip
	NodeIncompatible Status = 128 // reachable, but its version is incompatible
)

// NodeStatus computes a node's status from the reports of the active nodes.
func NodeStatus(node uint32, active bool, reports map[uint32]Report) (s Status) {
	for from, r := range reports {
		switch {
		case from == node:
		case slices.Contains(r.Incompatible, node):
			s |= NodeIncompatible
		case !active && slices.Contains(r.Alive, node):
			s |= NodeIsolated
		}
	}
	return s
}

// AllLost returns the union of the lost links in the reports.
func AllLost(reports map[uint32]Report) map[Lost]bool {
	all := make(map[Lost]bool)
	for _, r := range reports {
		for _, l := range r.Lost {
			all[l] = true
		}
	}
	return all
}
