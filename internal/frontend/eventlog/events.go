package eventlog

import (
	"cmp"
	"fmt"

	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/location"
	"clusd/internal/api/names"
	"clusd/internal/api/output"
	"clusd/internal/winproto/even6"
)

// Each entry of the history has recordsPerEntry record numbers, and each of its events has a fixed
// slot among them. Clients store the numbers in bookmarks, so these constants must not change.
const (
	slotMain = 0

	// Further slots of a failure.
	slotGroupFailed     = 1
	slotFailoversUsedUp = 2
	slotWitnessFailed   = 3

	slotKindOfMove = 1

	recordsPerEntry = 4
)

// positionOf returns the position of the entry that has a record number.
func positionOf(record uint64) uint64 { return (max(record, 1) - 1) / recordsPerEntry }

// nodeOf returns the node that the events of an entry belong to.
func nodeOf(e *engine.Entry) uint32 {
	switch a := &e.Action; {
	case a.Failure != nil:
		return a.Failure.Node
	case a.Move != nil:
		return a.Move.To
	default:
		return cmp.Or(e.Observer, a.Node)
	}
}

var observationEvents = map[engine.ObservationKind]uint16{
	engine.ObservedClusterFormed:        clusterFormed,
	engine.ObservedQuorumLost:           quorumLost,
	engine.ObservedDiskFull:             databaseDiskFull,
	engine.ObservedStoreDamaged:         databaseDamaged,
	engine.ObservedGroupOnline:          groupOnline,
	engine.ObservedGroupOffline:         groupOffline,
	engine.ObservedMaintenanceBegan:     maintenanceBegan,
	engine.ObservedMaintenanceEnded:     maintenanceEnded,
	engine.ObservedEmbeddedFailure:      applicationUnhealthy,
	engine.ObservedDNSFailure:           dnsUpdateFailed,
	engine.ObservedInterfaceUp:          interfaceUp,
	engine.ObservedInterfaceUnreachable: interfaceUnreachable,
	engine.ObservedInterfaceFailed:      interfaceFailed,
	engine.ObservedNetworkUp:            networkUp,
	engine.ObservedNetworkPartitioned:   networkPartitioned,
	engine.ObservedNetworkDown:          networkDown,
}

var nodeEvents = map[failover.NodeEvent]uint16{ //nolint:exhaustive // Windows has no numbers for the others
	failover.NodeJoined:      nodeAdded,
	failover.NodeEvicted:     nodeEvicted,
	failover.NodeCameUp:      nodeCameUp,
	failover.NodeStopped:     nodeStopped,
	failover.NodeLost:        nodeLost,
	failover.NodeQuarantined: nodeQuarantined,
	failover.NodeDrainFailed: drainFailed,
}

var moveEvents = map[failover.MoveKind]uint16{ //nolint:exhaustive // the others are only moves
	failover.MoveFailover: groupFailedOver,
	failover.MoveNodeLoss: groupFailedOver,
	failover.MoveFailback: groupFailedBack,
}

// events returns the events of an entry, in order of their numbers. Many entries have none.
func (c *catalog) events(position uint64, e *engine.Entry) (list []even6.Event) {
	add := func(slot uint64, id uint16, cause, consequence string) {
		d := c.byID[id]
		if d == nil { // the entry has no such event
			return
		}
		event := even6.Event{Definition: d, Record: position*recordsPerEntry + slot + 1, Time: e.Time, Computer: nodeName(e, nodeOf(e))}
		if e.Observed != nil && !e.Observed.Time.IsZero() {
			event.Time = e.Observed.Time
		}
		why := reason(cause, consequence)
		for _, field := range d.Fields {
			event.Values = append(event.Values, value(e, field, why))
		}
		list = append(list, event)
	}
	a := &e.Action
	cause, rule := a.Reason.Cause, a.Reason.Rule
	switch f := a.Failure; {
	case e.Observed != nil:
		add(slotMain, observationEvents[e.Observed.Kind], cause, "")
	case a.Event == failover.NodeQuarantined, a.Event == failover.NodeDrainFailed:
		add(slotMain, nodeEvents[a.Event], rule, a.Reason.Considered)
	case a.Event != "":
		add(slotMain, nodeEvents[a.Event], cause, "")
	case a.Move != nil && a.Move.From != failover.NodeNone && a.Move.To != failover.NodeNone:
		add(slotMain, groupMoved, cause, rule)
		add(slotKindOfMove, moveEvents[a.Move.Kind], cause, rule)
	case f != nil:
		if f.New {
			add(slotMain, resourceFailed, cause, rule)
		}
		if f.Stalled != "" {
			add(slotGroupFailed, groupFailed, cause, f.Stalled)
		}
		if f.FailoversUsedUp != "" {
			add(slotFailoversUsedUp, failoversUsedUp, f.FailoversUsedUp, "")
		}
		if f.New && names.Equal(f.Type, location.TypeShare) {
			add(slotWitnessFailed, shareWitnessFailed, cause, "")
		}
	case a.CancelsQueuedMove() && e.Observer != failover.NodeNone: // older entries name no node
		add(slotMain, queuedMoveCancelled, cause, rule)
	}
	return list
}

// value returns a field of an entry's event.
func value(e *engine.Entry, field, why string) string {
	a := &e.Action
	switch field {
	case fieldResource:
		if a.Failure != nil {
			return a.Failure.Resource
		}
		return e.ResourceName
	case fieldType:
		return a.Failure.Type
	case fieldGroup:
		return cmp.Or(e.GroupName, a.Group) // an entry of an early release has no names
	case fieldNode:
		return nodeName(e, a.Node)
	case fieldSource:
		return nodeName(e, a.Move.From)
	case fieldDestination:
		return nodeName(e, a.Move.To)
	case fieldInterface:
		return e.Observed.Interface
	case fieldNetwork:
		return e.Observed.Network
	}
	return why
}

func nodeName(e *engine.Entry, id uint32) string { return cmp.Or(e.NodeNames[id], fmt.Sprint(id)) }

// reason joins a cause and its consequence. It drops the output of a resource, which may hold
// secrets.
func reason(cause, consequence string) string {
	text, _ := output.Split(cause)
	if text != "" && consequence != "" {
		text += "; "
	}
	return output.Escape(text + consequence)
}
