package admin

import (
	"fmt"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/opnums/win32"
)

// liveResource is the live state of a resource; one that the engine has not seen yet is offline.
func (s *Session) liveResource(tx *clusdb.Tx, r *entry) (*failover.ResourceLive, error) {
	live, err := s.engine.ViewResource(tx, r.id)
	if live == nil {
		live = &failover.ResourceLive{State: failover.ResourceOffline}
	}
	return live, err
}

func (s *Session) resourceState(tx *clusdb.Tx, r *entry) (uint32, error) {
	live, err := s.liveResource(tx, r)
	return live.State, err
}

// stopped says whether a resource is in a state in which it is not to run.
func stopped(state uint32) bool {
	return state == failover.ResourceOffline || state == failover.ResourceFailed
}

// mustBeStopped refuses what cannot be done with a resource while it runs. One that has failed may run on until it is proved stopped: were it
// deleted or taken to another node before that, it could run twice.
func (s *Session) mustBeStopped(tx *clusdb.Tx, r *entry) error {
	live, err := s.liveResource(tx, r)
	switch {
	case err != nil:
		return err
	case !stopped(live.State):
		return win32.ErrResourceOnline
	case live.Blocked != "":
		return fmt.Errorf("%q cannot be stopped (%s), repair what keeps it from that or restart its node: %w", r.name, live.Blocked, win32.ErrResourceOnline)
	case live.At != nil:
		return fmt.Errorf("%q has failed and is still being stopped, wait until it is offline: %w", r.name, win32.ErrResourceOnline)
	}
	return nil
}

// liveGroup is the live state of a group; one that the engine has not seen yet is offline.
func (s *Session) liveGroup(tx *clusdb.Tx, g *entry) (*failover.GroupLive, error) {
	live, err := s.engine.ViewGroup(tx, g.id)
	if live == nil {
		live = &failover.GroupLive{State: failover.GroupOffline}
	}
	return live, err
}

// stays refuses a group that is being emptied to be deleted: what comes to it now would be deleted too.
func (s *Session) checkNotDeleting(tx *clusdb.Tx, g *entry) error {
	live, err := s.liveGroup(tx, g)
	if err == nil && live.Deleting != "" {
		err = win32.ErrGroupNotAvailable
	}
	return err
}

// hostOf is the node that hosts a group: as long as it was placed nowhere, the one where it was made, if that is active, or else the
// active one with the lowest number.
func (s *Session) hostOf(tx *clusdb.Tx, g *entry, live *failover.GroupLive) (clusdb.Node, error) {
	nodes, err := s.allNodes(tx)
	if err != nil || len(nodes) == 0 {
		return clusdb.Node{}, err
	}
	for _, n := range nodes {
		if live.Owner == n.ID {
			return n, nil
		}
	}
	home, err := tx.DWord(g.key, failover.ValueDefaultOwner, failover.NodeNone)
	if err != nil {
		return clusdb.Node{}, err
	}
	host, first := nodes[0], true
	for _, n := range nodes {
		here, err := s.active(tx, n)
		switch {
		case err != nil:
			return clusdb.Node{}, err
		case here && n.ID == home:
			return n, nil
		case here && first:
			host, first = n, false
		}
	}
	return host, nil
}

// owner is the node that hosts a group.
func (s *Session) owner(tx *clusdb.Tx, g *entry) (clusdb.Node, error) {
	live, err := s.liveGroup(tx, g)
	if err != nil {
		return clusdb.Node{}, err
	}
	return s.hostOf(tx, g, live)
}

// active says whether a node works in the cluster.
func (s *Session) active(tx *clusdb.Tx, n clusdb.Node) (bool, error) {
	state, err := s.nodeState(tx, n)
	return err == nil && (state == NodeUp || state == NodePaused), err
}
