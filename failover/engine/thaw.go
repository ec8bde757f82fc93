package engine

import (
	"time"

	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/host/guardrules"
	"clusd/resmon"
)

// This file continues or kills the guests and disks that have outlasted the last clusd. They are
// frozen, so the sweep counts them as stopped.

// restartWait is how long frozen guests wait for their node. It exceeds the guardian's wait, so
// that a clusd that starts late can still join, and a guest is normally killed before it boots
// elsewhere.
const restartWait = guardrules.RestartWait + 2*time.Second

// outlivesClusd reports whether the guardian of a node that is Down has been heard. If its stops
// are slow, it has reported only the death of clusd by the end of the lease.
func (p *planner) outlivesClusd(s registry.NodeState) bool {
	return s.Reason == lease.AllStopped || s.Reason == lease.LeaseOver && p.e.db.ServerDied(s.Node, s.Incarnation)
}

// frozenResources holds those that are neither continued nor killed yet, by resource.
type frozenResources map[string]resmon.Frozen

func newFrozenResources(list []resmon.Frozen) frozenResources {
	frozen := frozenResources{}
	for _, f := range list {
		frozen[f.ID] = f
	}
	return frozen
}

// reviewFrozen kills each group of which the plan will not continue a resource. Before the node has
// joined, its replica may be stale.
func (x *executor) reviewFrozen() {
	if x.inc == 0 {
		return
	}
	for _, f := range x.frozen {
		if !x.mayThaw(f) {
			x.discardFrozen(f.Group)
		}
	}
}

// mayThaw reports whether the plan has the right to continue a run, or has not heard of its end
// yet.
func (x *executor) mayThaw(f resmon.Frozen) bool {
	var l *failover.ResourceLive
	err := x.e.read(func(tx *registry.Tx) (err error) {
		l, err = peek[failover.ResourceLive](tx, resourceRecord(f.ID))
		return err
	})
	if err != nil {
		x.e.log.Error().Err(err).Str("resource", f.ID).Msg("failed to read whether a frozen resource may continue")
	}
	if err != nil || l == nil {
		return false
	}
	ran := failover.Place{Node: x.e.node, Incarnation: f.Incarnation}
	if l.Frozen != nil {
		return l.Frozen.At == ran
	}
	return l.At != nil && *l.At == ran
}

// discardFrozen kills the frozen resources of a group. If a stop fails, the resource stays frozen,
// and the guardian tries again at the end of the suspension limit.
func (x *executor) discardFrozen(group string) {
	for id, f := range x.frozen {
		if f.Group == group {
			delete(x.frozen, id)
			x.e.log.Warn().Str("resource", id).Msg("killing a frozen resource, because the cluster does not let its group continue")
			x.command(resmon.Terminate, x.resource(id), failover.Action{})
		}
	}
}

// thawOf returns what lets the Online of an action continue a frozen resource, or nil. If another
// resource of the group has lost its right, the whole group is killed first, and the Online fails.
func (x *executor) thawOf(a failover.Action) *resmon.Thaw {
	if a.Kind != failover.ActionOnline {
		return nil
	}
	if own, frozen := x.frozen[a.Resource]; frozen {
		for _, f := range x.frozen {
			if f.Group == own.Group && !x.mayThaw(f) {
				x.discardFrozen(f.Group)
			}
		}
		delete(x.frozen, a.Resource)
	}
	if a.Thaws == 0 {
		return nil
	}
	return &resmon.Thaw{From: a.Thaws, To: a.Place.Incarnation}
}
