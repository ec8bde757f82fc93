package admin

import (
	"context"
	"errors"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/failover/query"
	"clusd/internal/api/balance"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/opnums/win32"
)

// balanceVersion is the first command version whose planner spreads new groups and rebalances.
const balanceVersion = 9

// PlanRebalance returns the moves that would even out the running groups over the nodes.
func (s *Session) PlanRebalance() (*balance.Plan, error) {
	if err := s.requireRead(); err != nil {
		return nil, err
	}
	if err := s.requireBalancing(); err != nil {
		return nil, err
	}
	answer := engine.Answer{Rebalance: &balance.Plan{}}
	err := s.askForClient(query.Question{Kind: control.AskRebalance}, &answer)
	return answer.Rebalance, err
}

// Rebalance begins one move of a plan. It refuses a move that the rules no longer allow, and does
// nothing if the move has begun already.
func (s *Session) Rebalance(m *balance.Move) error {
	s.ask("%s", describeRebalance(m))
	if err := s.requireAll(); err != nil {
		return err
	}
	if err := s.requireBalancing(); err != nil {
		return err
	}
	r := failover.Request{Kind: failover.RequestRebalanceGroup}
	err := s.View(func(tx *registry.Tx) error {
		g, failed := s.lookup(tx, schema.ClassGroup, m.Group)
		if failed != nil {
			return failed
		}
		r.Object = g.id
		if r.Value, failed = s.nodeIDByName(tx, m.From); failed != nil {
			return failed
		}
		r.Node, failed = s.nodeIDByName(tx, m.To)
		return failed
	})
	if err != nil {
		return err
	}
	return s.do(r)
}

func (s *Session) nodeIDByName(tx *registry.Tx, name string) (uint32, error) {
	e, err := s.lookup(tx, schema.ClassNode, name)
	if err != nil {
		return 0, err
	}
	n, err := s.node(tx, named(schema.ClassNode, e).Object)
	return n.ID, err
}

func (s *Session) requireBalancing() error {
	if !s.db.AllKnow(balanceVersion) {
		return refusef(win32.ErrClusterUpgradeIncompatible, "a rebalance needs a newer version of clusd on every node: finish the upgrade first")
	}
	return nil
}

func describeRebalance(m *balance.Move) string {
	return "move group " + m.Group + " to node " + m.To + " to rebalance the cluster"
}

// rebalance implements control.Rebalance.
func rebalance(s *Session, m balance.Move) (int, error) {
	if m.Group == "" {
		return 0, win32.ErrInvalidParameter
	}
	return 1, s.Rebalance(&m)
}

// spreads reports whether the planner chooses the first node of a new object. An older planner
// would choose the same node for all.
func (c *creation) spreads(o *newObject) bool {
	return o.Spread && o.Class == bulk.ClassGroup && c.db.AllKnow(balanceVersion)
}

// leaveToPlanner removes the DefaultOwner of a new group that is to be spread.
func (c *creation) leaveToPlanner(o *newObject) error {
	if !c.spreads(o) {
		return nil
	}
	return c.tx.DeleteValue(o.stored.Key, failover.ValueDefaultOwner)
}

// awaitPlacement waits up to SettleTime until the groups that are to be spread have an owner, so
// that the client's next read names it. The groups exist however the wait ends.
func (c *creation) awaitPlacement() {
	_, neverPlaces := c.engine.(NoEngine)
	if neverPlaces || c.joined != nil || !slices.ContainsFunc(c.objects, c.spreads) {
		return
	}
	changes := c.db.Watch(0)
	defer changes.Close()
	ctx, cancel := context.WithTimeout(c.ctx, SettleTime)
	defer cancel()
	for {
		unplaced := false
		err := c.View(func(tx *registry.Tx) error {
			unplaced = slices.ContainsFunc(c.objects, func(o *newObject) bool {
				live, failed := c.engine.ViewGroup(tx, o.id)
				return c.spreads(o) && failed == nil && (live == nil || live.Owner == failover.NodeNone)
			})
			return nil
		})
		if err != nil || !unplaced {
			return
		}
		if _, err = changes.Next(ctx); err != nil && !errors.Is(err, clusdb.ErrLost) {
			return
		}
	}
}
