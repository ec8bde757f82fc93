package types

import (
	"context"
	"errors"

	"clusd/internal/api/control"
)

// This file is the contract for clones between the failover engine and the resource types. See
// "Clones" in failover/engine/DESIGN.md.

// The type of a clone's primary role, and its private property that names the clone.
const (
	PromotionType = "OCF Promotion"
	PromotionOf   = "Clone"
)

// Clone describes the clone of an instance or of a role.
type Clone struct {
	Name        string // the same on all nodes; letters, digits, "_", "." and "-"
	Max         int    // number of instances
	Number      int    // of this node's instance, from 0
	PromotedMax int    // 0 if the clone is not promotable
	Notify      bool

	// Instance is, for a role, the instance on this node that it promotes. Without one, the role
	// cannot start, is not active and has nothing to stop. It is nil for an instance.
	Instance *Resource
}

// ControlNotify is the control code that delivers a Notice, as JSON, to a running instance. The
// instance returns when it has handled the notice. Its status is only logged. Clients cannot send
// this code.
const ControlNotify = control.Notify

// Notice describes an operation on some instances of a clone. In a clone with notifications, it is
// also the Env.Input of Online and Offline for instances and roles, with an empty When. Other
// clones get no input. The lists hold node names in lower case.
type Notice struct {
	When      string   `json:"when,omitempty"` // pre or post
	Operation string   `json:"operation"`      // start, stop, promote or demote
	Nodes     []string `json:"nodes"`          // where the operation takes place

	// The instances as they were before the operation, in a post notice too.
	Active   []string `json:"active,omitempty"` // includes Promoted
	Promoted []string `json:"promoted,omitempty"`
	Inactive []string `json:"inactive,omitempty"`

	// Change is the whole change that the operation belongs to. It is nil if an older version planned.
	Change *Change `json:"change,omitempty"`
	// Repair allows a start to run a crashed server as the primary for a moment.
	Repair bool `json:"repair,omitempty"`
}

// Change lists the nodes of all operations that take a clone from one settled state to the next.
type Change struct {
	Instances []string `json:"instances"` // all, in the order of Clone.Number

	// The instances as they were before the change.
	Active   []string `json:"active,omitempty"` // includes Promoted
	Promoted []string `json:"promoted,omitempty"`

	// The operations, in the order in which they take place.
	Demote  []string `json:"demote,omitempty"`
	Stop    []string `json:"stop,omitempty"`
	Start   []string `json:"start,omitempty"`
	Promote []string `json:"promote,omitempty"`
}

// Cluster answers the questions that a resource's programs ask about the cluster. The engine
// implements it, and passes it to a monitor that is a ClusterUser. resource is the ID of the
// caller. All methods are safe for concurrent use.
//
// A read sees every write that has returned on any node. A node without a run lease reads its own
// replica instead, and shows itself as offline, so that agents can still stop. Such a node
// discards writes of its own Reboot attributes, and fails all other writes.
type Cluster interface {
	// State describes the nodes, attributes and clones.
	State(ctx context.Context, resource string) (*ClusterState, error)
	// Attribute returns the value of an attribute, or ErrNoAttribute.
	Attribute(ctx context.Context, resource string, a Attribute) (string, error)
	// SetAttribute sets an attribute, or deletes it if value is nil. A Reboot attribute of a node
	// that is down is discarded.
	SetAttribute(ctx context.Context, resource string, a Attribute, value *string) error
	// Ban takes the instance of a clone on a node offline until an administrator brings it online.
	// It does not wait for the stop. An empty node is this node.
	Ban(ctx context.Context, resource, clone, node string) error
}

// ClusterUser is a monitor whose resources can ask about the cluster.
type ClusterUser interface {
	// UseCluster is called once, before the first command.
	UseCluster(Cluster)
}

// Errors of Cluster.
var (
	ErrNoAttribute = errors.New("no such attribute")
	ErrNoNode      = errors.New("no such node")
	ErrNoClone     = errors.New("no such clone")
)

// Lifetime says what an attribute belongs to and how long it lasts.
type Lifetime string

// The lifetimes of attributes.
const (
	Reboot      Lifetime = "reboot"  // of a node, until it goes down
	Forever     Lifetime = "forever" // of a node, until it is evicted
	ClusterWide Lifetime = "cluster" // of the cluster
)

// Attribute names an attribute. Names of nodes and attributes are case-insensitive.
type Attribute struct {
	Lifetime Lifetime `json:"lifetime"`
	Node     string   `json:"node,omitempty"` // "" is this node; ignored for ClusterWide
	Name     string   `json:"name"`
}

// ScorePrefix and the name of a clone form the node attribute that holds its promotion score: a
// decimal number, INFINITY or -INFINITY. A Reboot attribute overrides a Forever one.
const ScorePrefix = "master-"

// ClusterState describes the cluster. Names of nodes and attributes are in lower case.
type ClusterState struct {
	Node       string            `json:"node"`    // this node
	Quorate    bool              `json:"quorate"` // this node has a run lease
	Nodes      []NodeState       `json:"nodes"`   // by ID
	Attributes map[string]string `json:"attributes,omitempty"`
	Clones     []CloneState      `json:"clones,omitempty"` // by name
}

// NodeState describes a node.
type NodeState struct {
	ID      uint32            `json:"id"`
	Name    string            `json:"name"`
	Online  bool              `json:"online"`
	Paused  bool              `json:"paused,omitempty"`
	Reboot  map[string]string `json:"reboot,omitempty"`
	Forever map[string]string `json:"forever,omitempty"`
}

// CloneState describes a clone.
type CloneState struct {
	Name        string          `json:"name"`
	Type        string          `json:"type"`
	PromotedMax int             `json:"promotedMax,omitempty"`
	Notify      bool            `json:"notify,omitempty"`
	Online      bool            `json:"online"`    // the persistent state
	Instances   []InstanceState `json:"instances"` // by node ID
}

// InstanceState describes the instance of a clone on one node.
type InstanceState struct {
	Node        string `json:"node"`
	Active      bool   `json:"active,omitempty"`   // it has started and is not proved stopped
	Promoted    bool   `json:"promoted,omitempty"` // its role has started and is not proved stopped
	Failed      bool   `json:"failed,omitempty"`   // it or its role
	Maintenance bool   `json:"maintenance,omitempty"`
}
