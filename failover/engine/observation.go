package engine

import (
	"cmp"
	"time"

	"clusd/failover"
)

// Observation marks an entry of the history that is no decision. The event log shows such entries.
// The answers to questions and the alerts leave them out. The entry's action is a note with a text,
// which is all that release 0.5.0 and earlier ones read.
type Observation struct {
	Kind ObservationKind `json:"kind"`
	// Time is when it happened, if that was before the entry was written.
	Time time.Time `json:"time,omitzero"`

	Interface string `json:"interface,omitempty"` // names
	Network   string `json:"network,omitempty"`
}

// ObservationKind says what was observed. The values are stored.
type ObservationKind string

// The kinds of observations.
const (
	ObservedClusterFormed ObservationKind = "cluster formed"
	ObservedQuorumLost    ObservationKind = "quorum lost"
	ObservedDiskFull      ObservationKind = "database disk full"
	ObservedStoreDamaged  ObservationKind = "database damaged"

	ObservedGroupOnline  ObservationKind = "came online"
	ObservedGroupOffline ObservationKind = "went offline"

	ObservedMaintenanceBegan ObservationKind = "resource maintenance began"
	ObservedMaintenanceEnded ObservationKind = "resource maintenance ended"
	ObservedEmbeddedFailure  ObservationKind = "application unhealthy"
	ObservedDNSFailure       ObservationKind = "DNS update failed"

	ObservedInterfaceUp          ObservationKind = "interface up"
	ObservedInterfaceUnreachable ObservationKind = "interface unreachable"
	ObservedInterfaceFailed      ObservationKind = "interface failed"
	ObservedNetworkUp            ObservationKind = "network up"
	ObservedNetworkPartitioned   ObservationKind = "network partitioned"
	ObservedNetworkDown          ObservationKind = "network down"
)

// observed is an observation on its way into the history. Nodes store it in their reports.
type observed struct {
	Observation
	Node     uint32 `json:"node"`
	Group    string `json:"group,omitempty"`
	Resource string `json:"resource,omitempty"`
	Cause    string `json:"cause,omitempty"`
}

// observe adds an observation to the history. One without a node belongs to the leader.
func (b *batch) observe(o observed) error {
	note := failover.Action{
		Kind: failover.ActionNote, Node: cmp.Or(o.Node, b.p.e.node), Group: o.Group, Resource: o.Resource,
		Text: string(o.Kind), Reason: failover.Reason{Cause: o.Cause},
	}
	e := b.entry(note)
	e.Observed = &o.Observation
	return b.addEntry(e)
}
