package admin

import (
	"cmp"
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/opnums/win32"
)

// ResourceStatus is the current state of a resource.
type ResourceStatus struct {
	State uint32 // failover.ResourceOnline or another resource state
	Group string // the name of its group
	Node  string // the name of the node that hosts the group
}

// ResourceState returns the state of a resource, its group and its host.
func (s *Session) ResourceState(resource Object) (status ResourceStatus, err error) {
	err = s.readEntry(resource, func(tx *registry.Tx, r *entry) (rerr error) {
		if r.key == ShownKeyID {
			status, rerr = s.majorityState(tx)
			return rerr
		}
		g, rerr := s.groupOf(tx, r)
		if rerr != nil {
			return rerr
		}
		state, rerr := s.resourceState(tx, r)
		if rerr != nil {
			return rerr
		}
		n, rerr := s.owner(tx, g)
		status = ResourceStatus{state, g.name, n.Name}
		return rerr
	})
	return status, err
}

// OnlineResource brings a resource online. It returns ERROR_IO_PENDING if the request was accepted
// but the resource is not online within SettleTime.
func (s *Session) OnlineResource(resource Object, a Action) error {
	return s.settle(a.request(failover.RequestOnlineResource), resource, health.GoalOnline)
}

// OfflineResource takes a resource offline. It returns ERROR_IO_PENDING if the request was
// accepted but the resource is not offline within SettleTime.
func (s *Session) OfflineResource(resource Object, a Action) error {
	return s.settle(a.request(failover.RequestOfflineResource), resource, health.GoalOffline)
}

// FailResource makes the cluster treat a resource as failed. Version 2 refuses a resource that is
// starting or stopping ([MS-CMRP] 3.1.4.1.17).
func (s *Session) FailResource(resource Object) error {
	if s.opts.Version2 {
		status, err := s.ResourceState(resource)
		if err != nil || status.State == failover.ResourceOnlinePending || status.State == failover.ResourceOfflinePending {
			return cmp.Or(err, refusef(win32.ErrInvalidState, "%s is starting or stopping: wait until it has settled", s.Label(resource)))
		}
	}
	return s.request(failover.Request{Kind: failover.RequestFailResource}, resource)
}

// RestartResource restarts a resource. It succeeds as soon as the restart has begun.
func (s *Session) RestartResource(resource Object) error {
	err := s.request(failover.Request{Kind: failover.RequestRestartResource}, resource)
	if errors.Is(err, win32.ErrIOPending) {
		return nil
	}
	return err
}

// StateSequence returns the name of an object and the sequence number of its state. The number
// changes whenever the state does, and notifications carry the same number.
func (s *Session) StateSequence(o Object) (name string, sequence uint32, err error) {
	err = s.readEntry(o, func(tx *registry.Tx, e *entry) (rerr error) {
		name = e.name
		sequence, rerr = s.sequence(tx, o.Class, e)
		return rerr
	})
	return name, sequence, err
}

// NodeSequence returns the sequence number of a node's state. It depends only on the state,
// because each run of a node has its own incarnation.
func NodeSequence(up, paused bool, incarnation uint64) uint32 {
	sequence := uint32(incarnation) << 2
	switch {
	case up && paused:
		return sequence | 3
	case up:
		return sequence | 1
	}
	return sequence
}

func readNodeSequence(tx *registry.Tx, node *entry) (uint32, error) {
	paused, err := tx.DWord(node.key, schema.ValPaused, 0)
	if err != nil {
		return 0, err
	}
	states, err := tx.NodeStates()
	if err != nil {
		return 0, err
	}
	id, _ := nodeID(node) // 0, which matches no node, if a client created the key
	for _, n := range states {
		if n.Node == id {
			return NodeSequence(n.Up, paused != 0, n.Incarnation), nil
		}
	}
	return 0, nil
}

// sequence returns the sequence number of an object's state. Package notify derives the same number
// for its events.
func (s *Session) sequence(tx *registry.Tx, class schema.Class, x *entry) (uint32, error) {
	switch class { //nolint:exhaustive // other classes have none
	case schema.ClassGroup:
		live, err := s.liveGroup(tx, x)
		return uint32(live.Sequence), err
	case schema.ClassResource:
		live, err := s.liveResource(tx, x)
		return uint32(live.Sequence), err
	case schema.ClassNode:
		return readNodeSequence(tx, x)
	}
	name := schema.VolatileNetwork
	if class == schema.ClassNetInterface {
		name = schema.VolatileInterface
	}
	for v, err := range tx.Volatiles(name + x.id) {
		if err != nil {
			return 0, err
		}
		if v.Name == name+x.id && len(v.Data) == 1 {
			return uint32(v.Changed), nil
		}
	}
	return 0, nil
}

// SetSharedVolume handles a request to share (1) or stop sharing (0) the volumes of a disk. It
// always fails, because clusd has no shared volumes (EnableSharedVolumes is FALSE).
func (s *Session) SetSharedVolume(resource Object, want uint32) error {
	s.ask("%s shared volume %s", s.Label(resource), onOff(want != 0))
	if err := s.requireAll(resource); err != nil {
		return err
	}
	if want > 1 {
		return win32.ErrInvalidParameter
	}
	return s.View(func(tx *registry.Tx) error {
		r, err := s.entryOf(tx, resource, schema.ClassResource)
		if err != nil {
			return err
		}
		state, err := s.resourceState(tx, r)
		switch {
		case err != nil:
			return err
		case want == 0:
			return win32.ErrClusterInvalidRequest // the disk is not shared
		case !registry.SameName(r.kind, TypePhysicalDisk):
			return win32.ErrClusterRestypeNotSupported
		case state != failover.ResourceOnline:
			return win32.ErrResourceNotOnline
		}
		return win32.ErrClusterInvalidRequest
	})
}
