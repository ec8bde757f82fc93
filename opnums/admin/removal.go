package admin

import (
	"context"
	"errors"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/removal"
	"clusd/opnums/win32"
)

// This file stops and deletes the objects that removal_plan.go has chosen.

// errStillRunning ends the update of a removal without a change.
var errStillRunning = errors.New("a resource has yet to stop")

func describeRemoval(r *removal.Request) string {
	return "delete " + string(r.Kind) + " " + r.Name
}

// PlanRemoval returns what Remove would delete, or its refusal. It requires LevelAll.
func (s *Session) PlanRemoval(req removal.Request) (removal.Plan, error) {
	if err := s.requireAll(); err != nil {
		return removal.Plan{}, err
	}
	r := &remover{}
	err := s.View(func(tx *registry.Tx) error {
		r = &remover{Session: s}
		return r.prepare(tx, req)
	})
	return r.plan, err
}

// Remove stops the objects of a database, a file server or a disk, and deletes them in one
// transaction. It stops nothing if it could not delete them. If they have not stopped within
// SettleTime, the result names them as Running, and the caller repeats the request.
func (s *Session) Remove(req removal.Request) (removal.Plan, error) {
	s.ask("%s", describeRemoval(&req))
	if err := s.requireAll(); err != nil {
		return removal.Plan{}, err
	}
	changes := s.db.Watch(0)
	defer changes.Close()
	r, err := s.removeIfStopped(req)
	if err != nil || r.plan.Running == nil {
		return r.plan, err
	}
	s.OnlyIf(nil) // the caller's condition has held, and stopping changes the objects
	if s.InDryRun() {
		return r.rehearse(req)
	}
	if err = r.stop(); err != nil {
		return r.plan, err
	}
	ctx, cancel := context.WithTimeout(s.ctx, SettleTime)
	defer cancel()
	for {
		if r, err = s.removeIfStopped(req); err != nil || r.plan.Running == nil {
			return r.plan, err
		}
		if _, ended := changes.Next(ctx); ended != nil && !errors.Is(ended, clusdb.ErrLost) {
			return r.plan, s.ctx.Err()
		}
	}
}

// rehearse is the rest of Remove in a dry run, where only requests advance the time.
func (r *remover) rehearse(req removal.Request) (_ removal.Plan, err error) {
	const attempts = 3 // a request that finds its group busy succeeds when it is repeated
	for range attempts {
		if err = r.stop(); err != nil {
			return r.plan, err
		}
		if r, err = r.removeIfStopped(req); err != nil || r.plan.Running == nil {
			return r.plan, err
		}
	}
	return r.plan, refusef(win32.ErrResourceOnline, "resource %q would not stop: take it offline first", r.plan.Running[0])
}

// removeIfStopped deletes the objects, unless the plan of its result has Running.
func (s *Session) removeIfStopped(req removal.Request) (*remover, error) {
	s.setAction(describeRemoval(&req))
	r := &remover{}
	err := s.Update(func(tx *registry.Tx) error {
		r = &remover{Session: s}
		if failed := r.prepare(tx, req); failed != nil {
			return failed
		}
		if r.plan.Running != nil {
			return errStillRunning
		}
		return r.delete(tx)
	})
	if errors.Is(err, errStillRunning) {
		return r, nil
	}
	return r, err
}

// stop asks the engine to stop the objects, and no other resource of their groups.
func (r *remover) stop() error {
	sharesGroup := slices.ContainsFunc(r.resources, func(m member) bool { return r.others(m.group) != nil })
	if r.clone != nil && !sharesGroup && len(r.groups) <= 1 { // a second group is no part of the clone
		return r.ChangeClone(clones.Change{Verb: clones.TakeOffline, Name: r.clone.Name})
	}
	for _, m := range r.resources {
		// A busy resource refuses the request, and gets another from the next call.
		err := r.do(failover.Request{Kind: failover.RequestOfflineResource, Object: m.id})
		if err != nil && !errors.Is(err, win32.ErrIOPending) && !errors.Is(err, win32.ErrInvalidState) && !errors.Is(err, win32.ErrResourceFailed) {
			return err
		}
	}
	if r.clone == nil {
		return nil
	}
	return r.ChangeClone(clones.Change{Verb: clones.TakeOffline, Name: r.clone.Name, InstancesOnly: true})
}

// delete writes the removal. It reads no catalog after its first step, because writes outdate them.
func (r *remover) delete(tx *registry.Tx) error {
	var groups []string
	for _, g := range r.groups {
		groups = append(groups, g.id)
	}
	if groups != nil {
		if err := r.forgetGroup(tx, groups...); err != nil {
			return err
		}
	}
	for _, m := range r.resources {
		if err := changeList(tx, m.group.key, schema.ValContains, func(ids []string) []string { return without(ids, m.id) }); err != nil {
			return err
		}
		if err := r.dropResource(tx, m.entry); err != nil {
			return err
		}
	}
	for _, g := range r.groups {
		if err := r.dropObject(tx, schema.ClassGroup, g); err != nil {
			return err
		}
	}
	if r.clone == nil {
		return schema.Touch(tx, schema.ClassGroup)
	}
	for _, i := range slices.Clone(r.clone.Instances) {
		if err := r.clone.Remove(tx, i); err != nil {
			return err
		}
	}
	r.deleted = append(r.deleted, r.clone.Name)
	return r.clone.Delete(tx)
}
