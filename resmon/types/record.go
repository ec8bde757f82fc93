package types

import (
	"context"
	"errors"
	"net/netip"
)

// This file is the contract for a built-in type that decides by itself which instance of its clone
// has the data. It keeps what it knows in a record in the cluster database.

// ObjectionPrefix and the name of a clone form the node attribute in which an instance without a
// promotion score says why it has none. The value is a clause.
const ObjectionPrefix = "objection-"

// PreparedPrefix and the name of a clone form the node attribute in which a primary answers
// CloneView.Move. The value is the Number of the move, followed by a space and a clause if the primary
// refuses it. Planned moves wait for the answer only while the attribute exists, with any value.
const PreparedPrefix = "prepared-"

// HandedOver is the input of an IP Address that another node has just released in a prepared move.
const HandedOver = "handed over"

// Promoter is a type that implements the primary role of its own clones.
type Promoter interface {
	// OpenRole is Type.Open for a role whose Clone.Instance has this type.
	OpenRole(env Env, r Resource) (Instance, error)
}

// RecordKeeper is the Cluster of a type that keeps a record. resource is the ID of an instance.
type RecordKeeper interface {
	// ViewClone describes the clone of an instance. It sees every write that has returned on any
	// node. It fails if this node has no run lease.
	ViewClone(ctx context.Context, resource string) (*CloneView, error)
	// SwapRecord replaces the record of the instance's clone if that still equals old, and returns
	// ErrRecordChanged if not. After another error, the record may or may not have been replaced.
	SwapRecord(ctx context.Context, resource, old, next string) error
	// SetAttributes sets Reboot attributes of this node in one change, and deletes those that are
	// nil.
	SetAttributes(ctx context.Context, resource string, values map[string]*string) error
}

// RecordEnv is the Env that a resource host gives to an instance.
type RecordEnv interface {
	Env
	RecordKeeper() RecordKeeper
}

// ErrRecordChanged reports that SwapRecord has found another record.
var ErrRecordChanged = errors.New("the record of the clone has changed")

// CloneView describes one clone. Names of nodes and attributes are in lower case.
type CloneView struct {
	// Record is "" for a new clone, after a restore from a backup, and after forced quorum.
	Record string     `json:"record,omitempty"`
	Peers  []PeerView `json:"peers"`           // all instances, by node ID
	Named  string     `json:"named,omitempty"` // the node that an administrator has named as the primary
	// HadData says that a database has had a record, or has come from a backup of the cluster.
	HadData bool `json:"hadData,omitempty"`
	// Names are the addresses and host names in the groups of the primary role, online or not.
	Names []string `json:"names,omitempty"`
	// Addresses are those of the groups, also of agents. Those by which the nodes reach each other are left out.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Move is set while a planned move waits for the answer of the primary; see PreparedPrefix.
	Move *MoveView `json:"move,omitempty"`
	// Stop is set while the primary role stops, or waits for its dependents to stop.
	Stop *StopView `json:"stop,omitempty"`
}

// StopView describes the group of a primary role that has begun to stop.
type StopView struct {
	Resources []string `json:"resources"` // the IDs of all members
	// Waits says why the group would wait for a lost node that is not fenced. It is "" if it would not.
	Waits string `json:"waits,omitempty"`
}

// MoveView describes a planned move of the primary role. Nothing has stopped for it yet.
type MoveView struct {
	Number uint64 `json:"number"`           // never 0
	To     string `json:"to"`               // the node
	Forced bool   `json:"forced,omitempty"` // it cannot be refused
}

// PeerView describes an instance of a clone.
type PeerView struct {
	ID        uint32   `json:"id"` // of the node
	Node      string   `json:"node"`
	Name      string   `json:"name"`      // of the node, in its own letter case
	Addresses []string `json:"addresses"` // IP addresses of the node; replication uses the first
	Up        bool     `json:"up"`
	// Failed are those of Addresses whose network does not work between that node and this one.
	Failed []string `json:"failed,omitempty"`
	// Role says that the primary role has been ordered to start on the node, and is not proved
	// stopped.
	Role bool `json:"role,omitempty"`
	// Attributes are the Reboot attributes of the node whose names end in the name of the clone.
	Attributes map[string]string `json:"attributes,omitempty"`
}
