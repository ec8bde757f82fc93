package node

import (
	"context"
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/host/condition"
	"clusd/internal/host/unitgate"
)

// A resource host holds the permit of a unit that it has started. In two cases no host does, and
// clusd lends one while it has a run lease:
//   - In maintenance mode, an administrator may start the unit by hand on its owner.
//   - After a reload, the unit may run in the host of a release without permits.

var lendTask = condition.Spec{Text: "clustered units cannot be started by hand there", Advice: "check that /run can be written"}

// lender decides which units get a loan.
type lender struct {
	n          *nodeEngine
	inherited  map[string]uint64 // the runs that had no permit when clusd started, by resource
	candidates []clusteredUnit   // the inherited units, and those in maintenance mode
	unplanned  bool              // the plan lacked a resource, so a candidate may be missing
}

// lendPermits keeps the loans up to date until ctx ends.
func (n *nodeEngine) lendPermits(ctx context.Context) {
	l := &lender{n: n}
	stale := true
	n.followChanges(ctx, func(configured bool) {
		stale = stale || configured
		var units []string
		err := n.db.Local(func(tx *registry.Tx) (err error) {
			if stale || l.unplanned {
				err = l.findCandidates(tx)
			}
			stale = err != nil
			if !stale {
				units, err = l.borrowers(tx)
			}
			return err
		})
		if errors.Is(err, clusdb.ErrNotReady) {
			err = nil
		}
		n.db.Conditions().Report(lendTask, errors.Join(err, unitgate.Lend(units)))
	})
	_ = unitgate.Lend(nil) // the process may outlive the node
}

func (l *lender) findCandidates(tx *registry.Tx) error {
	units, err := readUnits(tx, l.n.db.NodeID())
	if err != nil {
		return err
	}
	first := l.inherited == nil
	if first {
		l.inherited = map[string]uint64{}
	}
	l.candidates, l.unplanned = nil, false
	for _, u := range units {
		if !u.possible {
			continue
		}
		live, err := l.n.engine.ViewResource(tx, u.resource)
		if err != nil {
			return err
		}
		if live == nil {
			l.unplanned = true
			continue
		}
		runsHere := live.State == failover.ResourceOnline && live.At != nil && live.At.Node == l.n.db.NodeID()
		if first && runsHere && !unitgate.Granted(u.name) {
			l.inherited[u.resource] = live.Run
		}
		if inMaintenance(live) || live.Run != 0 && live.Run == l.inherited[u.resource] {
			l.candidates = append(l.candidates, u)
		}
	}
	return nil
}

func inMaintenance(live *failover.ResourceLive) bool {
	return live.Maintenance&(failover.MaintenanceOwn|failover.MaintenanceGroup|failover.MaintenanceCluster) != 0
}

// borrowers returns the units that get a loan now.
func (l *lender) borrowers(tx *registry.Tx) (units []string, err error) {
	incarnation, left := l.n.db.RunLeaseLeft()
	if left <= l.n.db.Constants().Stop {
		return nil, nil
	}
	here := failover.Place{Node: l.n.db.NodeID(), Incarnation: incarnation}
	for _, u := range l.candidates {
		live, err := l.n.engine.ViewResource(tx, u.resource)
		if err != nil {
			return nil, err
		}
		if live == nil || live.Op != nil || len(live.Strays) > 0 || live.At != nil && *live.At != here {
			continue
		}
		group, err := l.n.engine.ViewGroup(tx, live.Group)
		if err != nil {
			return nil, err
		}
		owned := group != nil && group.Owner == here.Node && group.Move == nil
		inherited := live.State == failover.ResourceOnline && live.Run == l.inherited[u.resource]
		if inherited || owned && inMaintenance(live) {
			units = append(units, u.name)
		}
	}
	return units, nil
}
