package admin

import (
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/opnums/win32"
)

// SupposeClone returns the request that an action on a clone would send to the engine, for a
// forecast. The error is the refusal that the action would meet before that. Read access is enough.
// The action is offline, delete, switchover or promote. to may be nil, except for promote.
func (s *Session) SupposeClone(c *clones.Clone, action string, to *Named) (failover.Request, error) {
	if err := s.requireRead(); err != nil {
		return failover.Request{}, err
	}
	stop := failover.Request{Kind: failover.RequestOfflineClone, Object: strings.ToLower(c.Name)}
	e := &cloneEdit{Session: s, Change: &clones.Change{Verb: clones.Verb(action), Name: c.Name, Type: c.Type}}
	switch {
	case action == "switchover":
		r, _, err := s.planSwitchover(c, to)
		return r, err
	case e.Verb == clones.Promote && to != nil:
		e.Node = to.Name
		return e.promotion()
	case e.Verb == clones.TakeOffline && to == nil:
		return stop, nil
	case e.Verb == clones.Delete && to == nil:
		stop.Flags = failover.CloneInstancesOnly
		return stop, s.View(e.deletableOnceStopped)
	}
	return stop, refusef(win32.ErrInvalidParameter, "the action is switchover, promote with a node, or offline or delete without one")
}

func (e *cloneEdit) deletableOnceStopped(tx *registry.Tx) error {
	c, err := e.find(tx)
	if err != nil {
		return err
	}
	if _, err = e.planDeletion(tx, c); err != nil && !errors.Is(err, win32.ErrResourceOnline) {
		return err
	}
	return e.validateCheck(tx)
}
