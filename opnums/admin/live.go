package admin

import (
	"clusd/internal/api/reason"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/win32"
)

// liveResource returns the live state of a resource. A resource that the engine has not seen yet is
// offline. That includes every resource just after a start of the whole cluster, when a disk must
// still report its maintenance mode.
func (s *Session) liveResource(tx *registry.Tx, r *entry) (*failover.ResourceLive, error) {
	live, err := s.engine.ViewResource(tx, r.id)
	if live != nil {
		return live, err
	}
	live = &failover.ResourceLive{State: failover.ResourceOffline}
	if err == nil && storageType(s.types.of(r.kind)) {
		live.Maintenance, err = s.storedMaintenance(tx, r)
	}
	return live, err
}

func (s *Session) resourceState(tx *registry.Tx, r *entry) (uint32, error) {
	live, err := s.liveResource(tx, r)
	return live.State, err
}

// stopped reports whether a resource state is offline or failed.
func stopped(state uint32) bool {
	return state == failover.ResourceOffline || state == failover.ResourceFailed
}

// mustBeStopped returns an error if a resource may be running. A failed resource counts as running
// until it is proved stopped. Deleting it or moving it to another node earlier could make it run
// twice.
func (s *Session) mustBeStopped(tx *registry.Tx, r *entry) error {
	live, err := s.liveResource(tx, r)
	switch {
	case err != nil:
		return err
	case !stopped(live.State):
		if live.State == failover.ResourceOfflinePending {
			return refusef(win32.ErrResourceOnline, "resource %q is still stopping: wait until it is offline", r.name)
		}
		return reason.Offline.Resource(r.name).Errorf(win32.ErrResourceOnline, "resource %q is online or starting: take it offline first", r.name)
	case live.Blocked != "":
		return refusef(win32.ErrResourceOnline, "%q cannot be stopped (%s); fix the cause or restart its node", r.name, live.Blocked)
	case live.At != nil:
		return refusef(win32.ErrResourceOnline, "%q has failed and is still being stopped: try again later", r.name)
	}
	return nil
}

// liveGroup returns the live state of a group. A group that the engine has not seen yet is offline.
func (s *Session) liveGroup(tx *registry.Tx, g *entry) (*failover.GroupLive, error) {
	live, err := s.engine.ViewGroup(tx, g.id)
	if live == nil {
		live = &failover.GroupLive{State: failover.GroupOffline}
	}
	return live, err
}

// checkNotDeleting rejects a group that is being deleted, because a resource added now would be
// deleted with it.
func (s *Session) checkNotDeleting(tx *registry.Tx, g *entry) error {
	live, err := s.liveGroup(tx, g)
	if err == nil && live.Deleting != "" {
		err = refusef(win32.ErrGroupNotAvailable, "group %q is being deleted: choose another group", g.name)
	}
	return err
}

// hostOf returns the node that hosts a group. For a group that has not been placed yet, that is the
// node where it was created if that is active, and otherwise the active node with the lowest
// number.
func (s *Session) hostOf(tx *registry.Tx, g *entry, live *failover.GroupLive) (schema.Node, error) {
	nodes, err := s.allNodes(tx)
	if err != nil || len(nodes) == 0 {
		return schema.Node{}, err
	}
	for _, n := range nodes {
		if live.Owner == n.ID {
			return n, nil
		}
	}
	home, err := tx.DWord(g.key, failover.ValueDefaultOwner, failover.NodeNone)
	if err != nil {
		return schema.Node{}, err
	}
	host, first := nodes[0], true
	for _, n := range nodes {
		here, err := s.active(tx, n)
		switch {
		case err != nil:
			return schema.Node{}, err
		case here && n.ID == home:
			return n, nil
		case here && first:
			host, first = n, false
		}
	}
	return host, nil
}

// owner returns the node that hosts a group.
func (s *Session) owner(tx *registry.Tx, g *entry) (schema.Node, error) {
	return remember(s, ownerKey(g.key), func() (schema.Node, error) {
		live, err := s.liveGroup(tx, g)
		if err != nil {
			return schema.Node{}, err
		}
		return s.hostOf(tx, g, live)
	})
}

// active reports whether a node is up or paused.
func (s *Session) active(tx *registry.Tx, n schema.Node) (bool, error) {
	state, err := s.nodeState(tx, n)
	return err == nil && (state == NodeUp || state == NodePaused), err
}
