package computed

import (
	"time"

	"clusd/failover"
	"clusd/failover/engine"
)

// Bits of a node's StatusInformation (CLUSTER_NODE_STATUS). The others come from gossip.
const (
	NodeQuarantined = 2
	nodeDraining    = 4
	nodeDrained     = 8
	nodeDrainFailed = 16
)

// Bits of a resource's StatusInformation (CLUSRES_STATUS).
const (
	resourceLocked          = 1
	resourceEmbeddedFailure = 2
)

// Live holds the facts from an object's volatile records that its properties show. The zero value
// describes an object without records.
type Live struct {
	Gossip uint32        // the bits of a node's StatusInformation that come from gossip
	Status engine.Status // the latest report of a resource's host

	bits               uint64 // the bits of StatusInformation that come from the engine
	drain, drainTarget uint32
	code, maintenance  uint32
	at                 failover.Place
	ticket             *failover.Ticket
}

// SetNode takes the facts from the record of a node. now is the cluster time.
func (l *Live) SetNode(n *failover.NodeLive, now time.Duration) {
	l.bits = uint64(NodeStatusBits(n, now))
	l.drain = n.Drain
	l.drainTarget = n.DrainTarget
}

// SetGroup takes the facts from the record of a group.
func (l *Live) SetGroup(g *failover.GroupLive) { l.bits = uint64(g.Status) }

// SetResource takes the facts from the record of a resource.
func (l *Live) SetResource(r *failover.ResourceLive) {
	l.bits = ResourceStatusBits(r)
	l.code = r.Code
	l.ticket = r.Ticket
	l.maintenance = r.Maintenance
	l.at = failover.Place{}
	if r.At != nil {
		l.at = *r.At
	}
}

func (l *Live) host() engine.Status { return CurrentHostStatus(l.Status, &l.at) }

// NodeStatusBits returns the bits of a node's StatusInformation that come from the engine.
func NodeStatusBits(live *failover.NodeLive, now time.Duration) uint32 {
	bits := map[uint32]uint32{
		failover.DrainInProgress: nodeDraining, failover.DrainCompleted: nodeDrained, failover.DrainFailed: nodeDrainFailed,
	}[live.Drain]
	if live.Quarantine > now {
		bits |= NodeQuarantined
	}
	return bits
}

// ResourceStatusBits returns the bits of a resource's StatusInformation that come from the engine.
func ResourceStatusBits(live *failover.ResourceLive) (bits uint64) {
	if live.Locked {
		bits |= resourceLocked
	}
	if live.Embedded {
		bits |= resourceEmbeddedFailure
	}
	return bits
}

// CurrentHostStatus returns host if the resource is still on the node that reported it, and
// otherwise an empty status. A node that dies leaves its reports behind.
func CurrentHostStatus(host engine.Status, at *failover.Place) engine.Status {
	if at == nil || host.Node != at.Node || host.Incarnation != at.Incarnation {
		return engine.Status{}
	}
	return host
}
