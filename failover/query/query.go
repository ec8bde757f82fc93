// Package query defines the questions that a client can ask the failover engine. A question is
// sent as JSON in a clusd-specific cluster control code. The client and the engine share these
// types, so the package depends on nothing else.
package query

// Question asks about past or possible failover decisions.
type Question struct {
	// Kind is why, history, whatif, unsuspendable, remarks or trace.
	Kind  string    `json:"kind"`
	Group string    `json:"group,omitempty"` // why, history: group ID
	Node  uint32    `json:"node,omitempty"`  // history: only the events of this node
	Limit int       `json:"limit,omitempty"` // history: maximum number of entries; default 100
	Event *Event    `json:"event,omitempty"` // whatif: optional if Set is not empty
	Set   []Setting `json:"set,omitempty"`   // whatif: property changes, applied before Event
}

// Setting is a hypothetical property value in a whatif question.
type Setting struct {
	// Object is the registry key of the object's class: Groups, Resources, Nodes, ResourceTypes,
	// GroupSets or AffinityRules. It is empty for the cluster.
	Object string `json:"object"`
	ID     string `json:"id,omitempty"`   // name of the object's key below Object
	Name   string `json:"name"`           // name of the registry value
	Type   uint32 `json:"type"`           // registry value type
	Data   []byte `json:"data,omitempty"` // registry data; empty selects the default
}

// NodeAttribute as the Object of a Setting selects an attribute of the node ID. Data is its value
// in UTF-8, or empty for no attribute.
const NodeAttribute = "NodeAttribute"

// Event is a hypothetical event in a whatif question. It has the fields of failover.Event that
// clients use, under the same JSON names.
type Event struct {
	Kind    string   `json:"kind"` // for example node-down or request
	Node    uint32   `json:"node,omitempty"`
	Request *Request `json:"request,omitempty"`
}

// Request is a hypothetical client request in a whatif question.
type Request struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"` // for example pause-node
	Node  uint32 `json:"node,omitempty"`
	Drain bool   `json:"drain,omitempty"`
}
