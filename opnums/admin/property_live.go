package admin

import (
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/property"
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

// computedOf returns the function that computes the derived properties of an object, or nil if its
// class has none.
func (s *Session) computedOf(tx *registry.Tx, class schema.Class, e *entry) func(name string) ([]byte, bool, error) {
	switch class { //nolint:exhaustive // other classes have none
	case schema.ClassNetInterface:
		return func(name string) ([]byte, bool, error) { return s.interfaceValue(tx, e, name) }
	case schema.ClassGroup:
		return func(name string) ([]byte, bool, error) {
			if name != "StatusInformation" {
				return nil, false, nil
			}
			live, err := s.liveGroup(tx, e)
			return property.EncodeUint64(uint64(live.Status)), true, err
		}
	case schema.ClassNode:
		return func(name string) ([]byte, bool, error) { return s.nodeValue(tx, e, name) }
	case schema.ClassResource:
		return s.resourceValues(tx, e)
	}
	return nil
}

func (s *Session) nodeValue(tx *registry.Tx, e *entry, name string) ([]byte, bool, error) {
	switch name {
	case "NodeDrainStatus", "NodeDrainTarget", "StatusInformation":
	default:
		return nil, false, nil
	}
	id, err := nodeID(e)
	if err != nil {
		return nil, false, err
	}
	live, err := s.engine.ViewNode(tx, id)
	if err != nil {
		return nil, false, err
	}
	if live == nil {
		live = new(failover.NodeLive)
	}
	switch name {
	case "NodeDrainStatus":
		return registry.EncodeDWord(live.Drain), true, nil
	case "NodeDrainTarget":
		if live.DrainTarget == failover.NodeNone {
			return nil, false, nil
		}
		return registry.EncodeDWord(live.DrainTarget), true, nil
	}
	bits, err := gossipStatus(tx, id)
	now, terr := tx.ClusterTime()
	return registry.EncodeDWord(bits | NodeStatusBits(live, now)), true, errors.Join(err, terr)
}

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

// resourceValues returns the function that computes the derived properties of a resource. It reads
// the live records once, on first use.
func (s *Session) resourceValues(tx *registry.Tx, e *entry) func(name string) ([]byte, bool, error) {
	var live *failover.ResourceLive
	var host engine.Status
	read := func() error {
		if live != nil {
			return nil
		}
		said, err := s.engine.ViewStatus(tx, e.id)
		if err != nil {
			return err
		}
		if live, err = s.liveResource(tx, e); said != nil {
			host = CurrentHostStatus(*said, live.At)
		}
		return err
	}
	return func(name string) ([]byte, bool, error) {
		switch name {
		case "MaintenanceMode":
			if !storageType(s.types.of(e.kind)) {
				return nil, false, nil
			}
		case schema.ValPendingTimeout, schema.ValDeadlockTimeout:
			return s.inheritedTimeout(tx, e, name)
		case "LastOperationStatusCode", "MonitorProcessId", "ResourceSpecificStatus", "StatusInformation":
		default:
			return nil, false, nil
		}
		if err := read(); err != nil {
			return nil, false, err
		}
		switch name {
		case "MaintenanceMode":
			return registry.EncodeDWord(min(live.Maintenance, MaintenanceNoHealth)), true, nil
		case "LastOperationStatusCode":
			return property.EncodeUint64(uint64(live.Code)), true, nil
		case "MonitorProcessId":
			return registry.EncodeDWord(uint32(host.Host)), true, nil
		case "ResourceSpecificStatus":
			return registry.EncodeSZ(host.Text), true, nil
		}
		return property.EncodeUint64(host.Information | ResourceStatusBits(live)), true, nil
	}
}

// CurrentHostStatus returns host if the resource is still on the node that reported it, and
// otherwise an empty status. A node that dies leaves its reports behind.
func CurrentHostStatus(host engine.Status, at *failover.Place) engine.Status {
	if at == nil || host.Node != at.Node || host.Incarnation != at.Incarnation {
		return engine.Status{}
	}
	return host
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

// inheritedTimeout returns the timeout that a resource inherits from its type, if the type has one
// and the resource does not.
func (s *Session) inheritedTimeout(tx *registry.Tx, r *entry, name string) ([]byte, bool, error) {
	if _, err := tx.Value(r.key, name); !errors.Is(err, registry.ErrNotFound) {
		return nil, false, err
	}
	return s.typeTimeout(tx, r, name)
}

// typeTimeout returns a timeout of a resource's type, if the type has it.
func (s *Session) typeTimeout(tx *registry.Tx, r *entry, name string) ([]byte, bool, error) {
	ms, err := remember(s, timeoutKey{r.kind, name}, func() (uint32, error) {
		types, err := s.catalog(tx, schema.ClassResourceType)
		if err != nil {
			return 0, err
		}
		kind, ok := types.id(r.kind)
		if !ok {
			return 0, nil
		}
		return tx.DWord(kind.key, name, 0)
	})
	return registry.EncodeDWord(ms), ms != 0, err
}
