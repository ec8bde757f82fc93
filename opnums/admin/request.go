package admin

import (
	"context"
	"errors"
	"time"

	"clusd/failover/engine"
	"clusd/internal/api/reason"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/progress"
	"clusd/opnums/win32"
)

// SettleTime is how long an online or offline operation waits for its outcome before it returns
// ERROR_IO_PENDING. Clients written for fast resource types rely on ERROR_SUCCESS.
const SettleTime = 2 * time.Second

// Action holds the optional arguments of a request to bring online, take offline or move.
type Action struct {
	Flags uint32 // the CLUSAPI_* flags of the request
	Input []byte // a property list for the resources

	// Migration says how guests move, unless Input does. For a stop, Quick saves them and None does not.
	Migration migration.Kind
}

func (a Action) request(kind failover.RequestKind) failover.Request {
	return failover.Request{Kind: kind, Flags: a.Flags, Input: a.Input, Migration: a.Migration}
}

// request sends the engine a request about some objects. The engine commits the effects, such as
// the persistent state or a paused node, together with its decision, so nothing is written here.
func (s *Session) request(r failover.Request, objects ...Object) error {
	if err := s.requireAll(objects...); err != nil {
		return err
	}
	if err := s.View(func(tx *registry.Tx) error { return s.fillRequest(tx, &r, objects) }); err != nil {
		return err
	}
	err := s.do(r)
	if errors.Is(err, win32.ErrInvalidParameter) && r.Kind != failover.RequestResumeNode {
		s.noteFlags(r.Flags)
	}
	return err
}

// explainer is an Engine that gives the reasons of its refusals.
type explainer interface {
	DoExplained(context.Context, registry.Who, failover.Request) (code uint32, cause string, next reason.Step, err error)
}

var _ explainer = (*engine.Engine)(nil)

func (s *Session) do(r failover.Request) (err error) {
	if s.rehearsing {
		return errRehearsed
	}
	code, cause, next := uint32(0), "", reason.Step{}
	if e, ok := s.engine.(explainer); ok {
		code, cause, next, err = e.DoExplained(s.ctx, s.whoRequests(&r), r)
	} else {
		code, err = s.engine.Do(s.ctx, s.whoRequests(&r), r)
	}
	switch {
	case err != nil || code == 0:
		return err
	case cause == "":
		return win32.Status(code)
	}
	return next.Errorf(win32.Status(code), "%s", cause)
}

// fillRequest stores the IDs of the objects in a request, and checks its input. A node in second
// place is the destination.
func (s *Session) fillRequest(tx *registry.Tx, r *failover.Request, objects []Object) error {
	for i, o := range objects {
		if o.Class != schema.ClassNode {
			e, err := s.entry(tx, o)
			if err != nil {
				return err
			}
			r.Object = e.id
			if err = s.checkInput(tx, r, o); err != nil {
				return err
			}
			continue
		}
		n, err := s.node(tx, o)
		switch {
		case err == nil && r.Kind == failover.RequestPauseNode && i > 0:
			r.Target = n.ID
		case err == nil:
			r.Node = n.ID
		case i > 0 && r.Kind == failover.RequestPauseNode && errors.Is(err, win32.ErrNodeNotAvailable):
			return win32.ErrHostNodeNotAvailable
		case i > 0 && errors.Is(err, win32.ErrNodeNotAvailable):
			return win32.ErrClusterNodeNotFound
		default:
			return err
		}
	}
	return nil
}

// settle sends a request and waits up to SettleTime for o to reach the goal.
func (s *Session) settle(r failover.Request, o Object, goal health.Goal) error {
	changes := s.db.Watch(0)
	defer changes.Close()
	err := s.request(r, o)
	if !errors.Is(err, win32.ErrIOPending) || s.InDryRun() {
		return err
	}
	ctx, cancel := context.WithTimeout(s.ctx, SettleTime)
	defer cancel()
	for {
		result, serr := s.Outcome(o, goal)
		if result == health.Reached {
			return nil
		}
		if serr != nil || result == health.Failed {
			return err // the request was accepted; the client must poll for the outcome
		}
		if _, werr := changes.Next(ctx); werr != nil && !errors.Is(werr, clusdb.ErrLost) {
			return err
		}
	}
}

// Outcome judges the present state of a group or resource against the goal of a request.
func (s *Session) Outcome(o Object, goal health.Goal) (result health.Result, err error) {
	err = s.readEntry(o, func(tx *registry.Tx, e *entry) error {
		state, failed := s.stateName(tx, o.Class, e)
		if failed == nil {
			result = progress.Instant(goal, state)
		}
		return failed
	})
	return result, err
}

func (s *Session) stateName(tx *registry.Tx, class schema.Class, e *entry) (string, error) {
	if class == schema.ClassGroup {
		live, err := s.liveGroup(tx, e)
		return health.GroupStates[live.State], err
	}
	state, err := s.resourceState(tx, e)
	return health.ResourceStates[state], err
}
