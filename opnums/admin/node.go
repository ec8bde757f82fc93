package admin

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/forecast"
	"clusd/opnums/win32"
)

// Node states ([MS-CMRP] 3.1.4.2.69).
const (
	NodeUp      = 0
	NodeDown    = 1
	NodePaused  = 2
	NodeJoining = 3
)

// NodeStatus is a node with its current state.
type NodeStatus struct {
	schema.Node
	Active bool // the node is up, whether paused or not
}

// Nodes lists the nodes, ordered by their numbers.
func (s *Session) Nodes() (list []NodeStatus, err error) {
	err = s.read(func(tx *registry.Tx) error {
		nodes, rerr := s.allNodes(tx)
		if rerr != nil {
			return rerr
		}
		for _, n := range nodes {
			active, aerr := s.active(tx, n)
			if aerr != nil {
				return aerr
			}
			list = append(list, NodeStatus{n, active})
		}
		return nil
	})
	return list, err
}

// NodeID returns the number of a node in decimal. It fails if the node has been evicted.
func (s *Session) NodeID(node Object) (id string, err error) {
	err = s.read(func(tx *registry.Tx) error {
		n, rerr := s.node(tx, node)
		id = NodeNumber(n)
		return rerr
	}, node)
	return id, err
}

// NodeState returns NodeUp, NodeDown, NodePaused or NodeJoining.
func (s *Session) NodeState(node Object) (state uint32, err error) {
	err = s.read(func(tx *registry.Tx) error {
		n, rerr := s.node(tx, node)
		if rerr == nil {
			state, rerr = s.nodeState(tx, n)
		}
		return rerr
	}, node)
	return state, err
}

// PauseNode stops groups from being placed on a node. The groups that it hosts stay there.
func (s *Session) PauseNode(node Object) error {
	if err := s.requireAll(node); err != nil {
		return err
	}
	if err := s.checkNoReplacement(node); err != nil {
		return err
	}
	return s.request(failover.Request{Kind: failover.RequestPauseNode}, node)
}

// DrainNode pauses a node and moves its groups to other nodes.
func (s *Session) DrainNode(node Object, flags uint32) error {
	return s.drain(flags, node)
}

// DrainNodeTo pauses a node and moves its groups to target.
func (s *Session) DrainNodeTo(node, target Object, flags uint32) error {
	return s.drain(flags, node, target)
}

// DrainFlags are the flags of a drain that clusd carries out.
const DrainFlags = failover.PauseRemainOnMoveError

// The flags of a drain that only clusapi.h defines. clusd ignores them: no group is placed on a
// paused node anyway, and NodeDrainStatus shows a drain that has failed.
const (
	drainAvoidsPlacement = 0x2 // CLUSAPI_NODE_AVOID_PLACEMENT
	drainRetries         = 0x4 // CLUSAPI_NODE_PAUSE_RETRY_DRAIN_ON_FAILURE
)

func (s *Session) drain(flags uint32, nodes ...Object) error {
	if err := s.requireAll(nodes...); err != nil {
		return err
	}
	s.noteFlags(flags &^ DrainFlags)
	if unknown := flags &^ (DrainFlags | drainAvoidsPlacement | drainRetries); unknown != 0 {
		return refusef(win32.ErrInvalidParameter, "clusd does not implement the flags %#x of a drain: leave them out", unknown)
	}
	if err := s.checkNoReplacement(nodes[0]); err != nil {
		return err
	}
	return s.request(failover.Request{Kind: failover.RequestPauseNode, Drain: true, Flags: flags & DrainFlags}, nodes...)
}

// ResumeNodeWithFailback resumes a node that is up. failback is a
// CLUSTER_NODE_RESUME_FAILBACK_TYPE and says whether the drained groups return.
func (s *Session) ResumeNodeWithFailback(node Object, failback uint32) error {
	return s.ResumeNodeWithFlags(node, failback, 0)
}

// The flags of a resume, which only clusapi.h defines.
const (
	resumeStorage      = 0x1 // CLUSAPI_NODE_RESUME_FAILBACK_STORAGE
	resumeGuests       = 0x2 // CLUSAPI_NODE_RESUME_FAILBACK_VMS
	resumePinnedGuests = 0x4 // CLUSAPI_NODE_RESUME_FAILBACK_PINNED_VMS_ONLY
	resumeForcefully   = 0x8 // CLUSAPI_NODE_RESUME_FAILBACK_VMS_FORCEFULLY; clusd forces no move
)

// ResumeNodeWithFlags is ResumeNodeWithFailback for only the kinds of groups that the flags name.
// The flags are the CLUSAPI_NODE_RESUME_FAILBACK constants, and 0 means all groups.
func (s *Session) ResumeNodeWithFlags(node Object, failback, flags uint32) error {
	if err := s.requireAll(node); err != nil {
		return err
	}
	s.noteFlags(flags &^ (resumeStorage | resumeGuests))
	if unknown := flags &^ (resumeStorage | resumeGuests | resumePinnedGuests | resumeForcefully); unknown != 0 {
		return refusef(win32.ErrInvalidParameter, "clusd does not implement the flags %#x of a resume: leave them out", unknown)
	}
	if failback > failover.FailbackPolicy {
		s.noteType("failback type", failback)
		return refusef(win32.ErrInvalidParameter, "unknown failback type")
	}
	if failback != failover.FailbackNone {
		failback |= failbackKinds(flags)
	}
	return s.request(failover.Request{Kind: failover.RequestResumeNode, Flags: failover.ResumeEx, Value: failback}, node)
}

// failbackKinds converts the flags of a resume to the planner's bits.
func failbackKinds(flags uint32) (kinds uint32) {
	if flags&resumeStorage != 0 {
		kinds = failover.FailbackStorage
	}
	switch {
	case flags&resumePinnedGuests != 0:
		kinds |= failover.FailbackPinnedGuests
	case flags&(resumeGuests|resumeForcefully) != 0:
		kinds |= failover.FailbackGuests
	}
	return kinds
}

// node returns the current record of a node. It fails if the node was evicted after it was opened.
func (s *Session) node(tx *registry.Tx, o Object) (schema.Node, error) {
	nodes, err := s.allNodes(tx)
	if err != nil {
		return schema.Node{}, err
	}
	for _, n := range nodes {
		if n.Key == o.Key {
			return n, nil
		}
	}
	return schema.Node{}, win32.ErrNodeNotAvailable
}

// allNodes lists the nodes, ordered by number.
func (s *Session) allNodes(tx *registry.Tx) ([]schema.Node, error) {
	if s.updating {
		return schema.Nodes(tx)
	}
	return s.nodes.at(tx, schema.Nodes)
}

// NodeNumber returns the ID of a node as clients see it.
func NodeNumber(n schema.Node) string { return strconv.FormatUint(uint64(n.ID), 10) }

// nodeID returns the number of a node.
func nodeID(e *entry) (uint32, error) {
	n, err := strconv.ParseUint(e.id, 10, 32)
	if err != nil {
		return 0, win32.ErrNodeNotAvailable // not a node: a client created the key
	}
	return uint32(n), nil
}

// nodeState returns the live state of a node as tx sees it. Only this node can be reported as
// joining.
func (s *Session) nodeState(tx *registry.Tx, n schema.Node) (uint32, error) {
	here := registry.SameName(n.Name, s.nodeName)
	if here && s.db.State() < clusdb.StateReadWrite {
		return NodeJoining, nil
	}
	up, err := s.upNodes(tx)
	switch {
	case err != nil:
		return 0, err
	case !here && !up[n.ID]:
		return NodeDown, nil
	case n.Paused:
		return NodePaused, nil
	}
	return NodeUp, nil
}

// upNodes returns, by node number, whether each node is up.
func (s *Session) upNodes(tx *registry.Tx) (map[uint32]bool, error) {
	if s.updating {
		return readUp(tx)
	}
	return s.ups.at(tx, readUp)
}

func readUp(tx *registry.Tx) (map[uint32]bool, error) {
	states, err := tx.NodeStates()
	up := make(map[uint32]bool, len(states))
	for _, s := range states {
		up[s.Node] = s.Up
	}
	return up, err
}

// ResumeNode lets a paused node host groups again. The node may be down. Like Windows, it returns
// an error for a node that is not paused, although the specification lists none.
func (s *Session) ResumeNode(node Object) error {
	if err := s.requireAll(node); err != nil {
		return err
	}
	err := s.View(func(tx *registry.Tx) error {
		n, err := s.node(tx, node)
		if err == nil && !n.Paused {
			err = refusef(win32.ErrClusterNodeNotPaused, "node %q is not paused, so there is nothing to resume", n.Name)
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.request(failover.Request{Kind: failover.RequestResumeNode}, node)
}

// CancelDrain stops a drain or an eviction. The remaining groups stay on the node.
func (s *Session) CancelDrain(node Object) error {
	return s.request(failover.Request{Kind: failover.RequestCancelDrain}, node)
}

// ClearQuarantine lets a node that failed too often host groups again.
func (s *Session) ClearQuarantine(node Object) error {
	return s.request(failover.Request{Kind: failover.RequestClearQuarantine}, node)
}

// errDryRun aborts an update that only checks whether a change would succeed.
var errDryRun = errors.New("dry run succeeded")

// EvictNode removes a node from the cluster. The node's groups are moved away first. That cannot be
// undone, so a dry run checks beforehand that the node may be evicted. It refuses a node that may
// have the only current copy of a clone's data.
func (s *Session) EvictNode(node Object) error {
	s.ask("evict %s", s.Label(node))
	return s.evictNode(node, false)
}

// ForceEvictNode is EvictNode for an administrator who accepts the loss of data.
func (s *Session) ForceEvictNode(node Object) error {
	s.ask("evict %s by force", s.Label(node))
	return s.evictNode(node, true)
}

// ForecastEviction predicts the effects of EvictNode, or returns its refusal. Read access is enough.
func (s *Session) ForecastEviction(node Object) (*forecast.Forecast, error) {
	return s.DryRun(func() error {
		inCopy := *s
		inCopy.admittedState, inCopy.admittedLevel = clusdb.StateReadWrite, LevelAll
		return inCopy.EvictNode(node)
	})
}

// refuseOnlyCopy converts an error of engine.CheckCopies.
func refuseOnlyCopy(err error) error {
	if errors.Is(err, engine.ErrOnlyCopy) {
		return refusef(win32.ErrClusterInvalidRequest, "%w", err)
	}
	return err
}

func (s *Session) evictNode(node Object, force bool) error {
	if err := s.requireAll(node); err != nil {
		return err
	}
	id := uint32(0)
	evict := func(tx *registry.Tx) error {
		n, err := s.node(tx, node)
		if err != nil {
			return err
		}
		id, s.deleted = n.ID, []string{n.Name}
		switch err = engine.EvictNode(tx, id, force); {
		case errors.Is(err, clusdb.ErrLastNode):
			return refusef(win32.ErrCantEvictActiveNode, "%w: to remove the cluster for good, "+
				"run systemctl disable --now clusd and clusd release-units on %s and delete its database", clusdb.ErrLastNode, n.Name)
		case errors.Is(err, clusdb.ErrQuorum):
			return refusef(win32.ErrClusterNoQuorum, "without node %q, %w: start the voters that are down first", n.Name, clusdb.ErrQuorum)
		}
		return refuseOnlyCopy(err)
	}
	err := s.Update(func(tx *registry.Tx) error { return cmp.Or(evict(tx), errDryRun) })
	if !errors.Is(err, errDryRun) {
		return err
	}
	if s.rehearsing {
		return errRehearsed
	}
	s.condition = nil // it has held, and the drain may change the node
	err = s.request(failover.Request{Kind: failover.RequestEvictNode}, node)
	if refused := win32.Status(0); errors.As(err, &refused) {
		return err
	}
	if err == nil {
		if err = s.Update(evict); errors.Is(err, win32.ErrNodeNotAvailable) {
			return nil // another client evicted it first
		}
	}
	if err != nil {
		s.undo(failover.Request{Kind: failover.RequestCancelDrain, Node: id}, node, "node was not evicted but is still drained: cancel its drain")
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, undoTimeout)
	defer cancel()
	if verr := s.db.Voteless(ctx, id); verr != nil { // the administrator may destroy the machine once this returns
		s.log.Warn().Err(verr).Uint32("node", id).Msg("node was evicted but still has a vote: keep its machine running until clusd status no longer lists it")
	}
	s.awaitVotes()
	return nil
}

// undoTimeout limits the wait for an undo request, and for an evicted node to lose its vote.
const undoTimeout = 30 * time.Second

// undo sends a request that reverts an earlier one, even if the client has disconnected. If that
// fails, it logs left, which describes the remaining state.
func (s *Session) undo(r failover.Request, o Object, left string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), undoTimeout)
	defer cancel()
	if _, err := s.engine.Do(ctx, s.whoRequests(&r), r); err != nil {
		s.log.Warn().Err(err).Str("object", o.ID).Msg(left)
	}
}
