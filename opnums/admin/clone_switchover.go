package admin

import (
	"cmp"
	"errors"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/opnums/win32"
)

// SwitchOver moves the primary role of a clone to a node, or for nil to the best other instance. It
// does not wait, and returns an observer of the outcome.
func (s *Session) SwitchOver(name string, to *Named) (*CloneObserver, error) {
	s.ask("switch over clone %s", name)
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	c, err := s.FindClone(name)
	if err != nil {
		return nil, err
	}
	r, w, err := s.planSwitchover(c, to)
	if err != nil {
		return nil, err
	}
	if err = s.do(r); err != nil && !errors.Is(err, win32.ErrIOPending) {
		return nil, err
	}
	return w, nil
}

// planSwitchover validates a switchover, and returns its request and its observer.
func (s *Session) planSwitchover(c *clones.Clone, to *Named) (r failover.Request, w *CloneObserver, err error) {
	target := cmp.Or(to, &Named{}).Name
	role, err := c.SwitchableRole(target)
	if err != nil {
		return r, nil, err
	}
	group, err := s.Find(schema.ClassGroup, role.Group)
	if err != nil {
		return r, nil, err
	}
	objects := []Object{group.Object}
	if r.Kind = failover.RequestMoveGroup; to != nil {
		r.Kind, objects = failover.RequestMoveGroupTo, append(objects, to.Object)
	}
	err = s.View(func(tx *registry.Tx) error { return s.fillRequest(tx, &r, objects) })
	w = &CloneObserver{Name: c.Name, Goal: clones.SwitchedFrom(role.Node, target), moving: &Observer{Object: group, Goal: health.GoalSettled}}
	return r, w, err
}
