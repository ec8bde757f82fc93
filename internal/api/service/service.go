// Package service defines the RPC interface through which clusctl starts, stops and cleans up a
// node. A node serves it on the endpoint mapper's port and on a local socket, also while it is
// stopped. Each stub is JSON.
package service

import "time"

// InterfaceID is the UUID of the interface, version 1.0.
const InterfaceID = "5c1d7a0e-8b43-4f6a-9d27-c1a5d0e3b964"

// The methods. Only nodes call the last two, to pass on a request from their local socket.
const (
	OpRequest = iota // takes a Request, and returns a Reply
	OpChallenge
	OpSigned
	NumOps
)

// DialTimeout is how long an address of a node may take to accept a connection.
const DialTimeout = 3 * time.Second

// Action is what a request asks for. All but Describe need full access.
type Action string

// The actions. Each is safe to repeat.
const (
	Describe     Action = "describe"
	Start        Action = "start" // does not wait
	Stop         Action = "stop"  // does not wait
	CheckRemoval Action = "check" // fails unless CleanUp would work after a shutdown of the cluster
	CleanUp      Action = "cleanup"
)

// Timeout returns the limit for a request. Two actions wait until a node has stopped or left.
func (a Action) Timeout() time.Duration {
	if a == CleanUp || a == CheckRemoval {
		return 2 * time.Minute
	}
	return 15 * time.Second
}

// Request asks a node for an action. ClusterID and Node, if set, keep it from acting on another
// machine that has the address.
type Request struct {
	Action    Action `json:"action"`
	ClusterID string `json:"clusterId,omitempty"`
	Node      string `json:"node,omitempty"`
	Options
}

// Options are those of Start.
type Options struct {
	ClearQuarantine bool `json:"clearQuarantine,omitempty"`
	PreventQuorum   bool `json:"preventQuorum,omitempty"`
}

// Switches returns the options as the service control manager takes them.
func (o Options) Switches() (list []string) {
	if o.ClearQuarantine {
		list = append(list, "/cq")
	}
	if o.PreventQuorum {
		list = append(list, "/pq")
	}
	return list
}

// State is the state of a node's service, with the numbers of [MS-SCMR] 2.2.47.
type State uint32

// The states.
const (
	Unknown State = iota
	Stopped
	Starting // also a node without quorum
	Stopping
	Running
)

// Status describes a node. A stopped node tells what it knew last. A node of an earlier release, and
// one that is asked through another node, tell only the State.
type Status struct {
	State     State    `json:"state"`
	Node      string   `json:"node,omitempty"`
	Cluster   string   `json:"cluster,omitempty"`
	ClusterID string   `json:"clusterId,omitempty"`
	Members   []Member `json:"members,omitempty"`
}

// Member is a node of the cluster that is not being evicted.
type Member struct {
	ID        uint32   `json:"id"`
	Replica   uint64   `json:"replica"`
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"` // without ports
}

// Reply answers a Request.
type Reply struct {
	Status
	Failure *Failure `json:"failure,omitempty"`
}

// Failure is the reason why a request has failed.
type Failure struct {
	Message     string `json:"message"`
	Denied      bool   `json:"denied,omitempty"`      // the caller lacks access
	Unreachable bool   `json:"unreachable,omitempty"` // the node that was meant has not answered
}

func (f *Failure) Error() string { return f.Message }
