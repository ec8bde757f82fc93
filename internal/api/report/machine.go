package report

import (
	"net/netip"
	"time"
)

// FormingSuffix is appended to the path of a node's configuration to name the file that holds the
// cluster's name from before the cluster is formed until its first node has run. The name in the
// database cannot be read during that time.
const FormingSuffix = ".forming"

// Machine is what `clusd describe` tells clusctl about a machine that is to become a node.
type Machine struct {
	Hostname  string         `json:"hostname"`
	Time      time.Time      `json:"time"`
	Addresses []netip.Prefix `json:"addresses"`         // of all adapters
	Subnets   []netip.Prefix `json:"subnets,omitempty"` // of its networks; routes may supply them
	Routers   []netip.Addr   `json:"routers,omitempty"` // of its routed networks

	// From the configuration file. Name is empty if there is none.
	Name        string     `json:"name"`
	Address     netip.Addr `json:"address"`
	PeerPort    uint16     `json:"peerPort"`
	GossipPort  uint16     `json:"gossipPort"` // 0 in release 0.3.0, which cannot test ports
	RPCPort     uint16     `json:"rpcPort"`
	MapperPort  uint16     `json:"mapperPort"`
	ConsolePort uint16     `json:"consolePort"` // 0: off
	Watchdog    bool       `json:"watchdog"`

	ClusterID string `json:"clusterId"` // empty if the machine has no database
	Forming   string `json:"forming"`   // see FormingSuffix
	Joining   bool   `json:"joining"`   // a join has begun and not ended

	// From the running node.
	Cluster string   `json:"cluster"`
	Active  bool     `json:"active"`
	Members []Member `json:"members"`

	PendingVotes string `json:"pendingVotes,omitempty"` // the changes of votes that are still due
}

// Member is a node or the witness of a running cluster.
type Member struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"` // with ports
}
