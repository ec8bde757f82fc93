// Package validate judges the facts about a cluster and turns them into a report. It performs no
// I/O. Package probe collects the facts.
package validate

import (
	"net/netip"
	"time"

	"clusd/internal/api/health"
)

// Facts is everything that the checks know about a cluster.
type Facts struct {
	Cluster     string
	Coordinator string    // name of the node that collected the facts
	Time        time.Time // by the coordinator's clock
	Nodes       []Node

	Names []Name // the names that clients use
	Lease Lease

	Claims  Claims
	Windows WindowsCluster // only for JudgeWindows

	Addresses []Address
	Servers   []Server

	Health  health.Snapshot
	verdict health.Report // on Health; set by Judge
	Witness *Witness      // nil if there is none

	Devices []Device // the fencing devices that were brought online

	UnreservedDisks      []string // names of the disks that accept the writes of a former owner
	UnfencedDiskTakeover bool
	NewEpoch             bool // quorum was forced, or a backup restored, at some time
}

// Lease holds the durations that a disk is measured against.
type Lease struct {
	Length   time.Duration
	Election time.Duration // the shortest election timeout
	Handover time.Duration // allowed for the messages and disk writes of an election
}

// Witness describes a witness machine or a storage witness.
type Witness struct {
	Name    string
	Problem string // empty if it works
	Store   bool   // it is a storage witness

	// Of a storage witness.
	Budget    time.Duration // the latency of one operation that the lease allows for
	Latencies []Latency
	Expires   time.Time // the end of the credentials; zero if they state none
}

// Latency is the duration of a node's last operation on a storage witness.
type Latency struct {
	Node string
	Time time.Duration
}

// Name is a host name with the addresses that it may resolve to.
type Name struct {
	Name      string
	Addresses []netip.Addr
}

// Node holds the facts about one node. Its results are empty unless it is Up and not Old.
type Node struct {
	ID           uint32
	Name         string
	Up           bool
	Old          bool // its version cannot take part in a validation
	Interfaces   []Interface
	FenceDevices []string // names of the devices that can switch it off

	Basics   Result[Basics]
	Clock    Result[Clock]
	Paths    Result[[]Path]
	Lookups  Result[[]Lookup]
	Disk     Result[Disk]
	Kerberos Result[Kerberos]
	Programs Result[Programs]
	Windows  Result[WindowsNode]
}

// Result is the outcome of one probe on one node. Both fields are empty if the probe was not run.
type Result[T any] struct {
	Value *T
	Err   string
}

// Interface is a node's interface on a network that carries cluster traffic.
type Interface struct {
	ID        string
	Network   string // its name
	Adapter   string
	Addresses []netip.Addr
	Lost      []string // IDs of the other nodes' interfaces from which no heartbeats arrive
}

// Basics is what a node knows about itself without measuring.
type Basics struct {
	Version             string
	Uptime              time.Duration // of clusd
	Address             netip.Addr    // node.address
	Held                []netip.Addr  // all its addresses, with those of resources; nil in release 0.3.0
	PeerPort            uint16
	GossipPort          uint16
	ClientPorts         []Port
	MTUs                map[string]int // by adapter
	Unfenced, NoCgroups bool
	NoWatchdog, Virtual bool
	BackupEvery         time.Duration  // 0: no scheduled backups
	BackupAge           *time.Duration // of the newest scheduled backup; nil if there is none
}

// Port is a TCP port with the configuration key that sets it.
type Port struct {
	Key    string
	Number uint16
}

// Clock compares a node's clock with the coordinator's.
type Clock struct {
	Offset      time.Duration // positive if the node is ahead
	Uncertainty time.Duration // half the round trip of the measurement
}

// Target is a TCP port to connect to.
type Target struct {
	Node    string // empty for the witness
	Network string // empty if the routing table chooses the path
	Key     string // the configuration key of the port
	From    netip.Addr
	To      netip.AddrPort
	Cluster bool // the nodes need it, and not only the clients
	Size    bool // also send a packet of the largest size

	Purpose  Purpose `json:",omitempty"`
	Resource string  `json:",omitempty"` // the name of the resource, if there is a Purpose
}

// Path is the outcome of connecting to a Target.
type Path struct {
	Target
	Err       string // why no connection was made
	Refused   bool   // the machine answered, but nothing listens or its firewall rejects
	Untested  bool   // time ran out
	RoundTrip time.Duration
	Packet    int  // size of the large packet in bytes; 0 if the test had no result
	Dropped   bool // the large packet was not acknowledged
}

// Lookup is the outcome of resolving a Name.
type Lookup struct {
	Name      string
	Addresses []netip.Addr
	Err       string
}

// Disk describes the file system of a node's database.
type Disk struct {
	Dir           string
	Median, Worst time.Duration // of a small write and its sync
	Stalled       bool          // a sync has not returned; Worst says for how long
	Free          uint64        // bytes; only coordinators of an earlier release judge it
	Full          bool          // the database refuses changes
}

// Kerberos describes a node's Kerberos setup.
type Kerberos struct {
	Keytab   string
	Enabled  bool // the policy allows Kerberos, and the keytab exists
	Required bool // the policy allows nothing else
	Problems []string
	Notes    []string // what was verified, and what could not be
}

// Programs describes the resources of which a node is a possible owner.
type Programs struct {
	Checked  int // resources
	Deferred int // resources whose files move with a group, and so cannot be checked
	Lacks    []Lack
	More     int // further lacks that are not listed

	// Risks are apart from Lacks, which a coordinator of an earlier release reports as errors.
	Risks  []Risk
	AtRisk int // resources, including those that Risks has no room for

	StartAtBoot []string // clustered services that the init system starts, whoever may own them

	RestartPolicies []RestartPolicy

	Rivals    []Rival
	RivalsErr string // why they are unknown
}

// RestartPolicy is a container of a clustered unit that Docker restarts by itself.
type RestartPolicy struct{ Resource, Container, Policy string }

// Lack says why a resource cannot start on a node.
type Lack struct {
	Group, Resource string
	Type            bool // its type is missing, so the cluster knows to avoid the node
	Problem         string
}

// Risk says why a resource may fail to start on a node, or start late.
type Risk struct {
	Group, Resource string
	Problem, Advice string
}
