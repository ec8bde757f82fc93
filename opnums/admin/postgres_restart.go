package admin

import (
	"errors"
	"slices"
	"time"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/opnums/win32"
)

// DatabaseRestart is a restart of all servers of a database. Only Session.AdvanceRestart moves it
// on. It may be abandoned at any time, because the cluster completes each step itself.
type DatabaseRestart struct {
	name      string
	plan      *clones.Restart
	current   *clones.Instance // as it was before its step; nil between steps
	switching bool             // the current step is a switchover
	healthyAt time.Time        // when the database was last seen not to be stuck
}

// BeginRestart checks that a database can be restarted. It changes nothing yet.
func (s *Session) BeginRestart(name string) (*DatabaseRestart, error) {
	s.ask("restart database %s", name)
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	db, err := s.FindClone(name)
	if err != nil {
		return nil, err
	}
	plan, err := clones.NewRestart(db)
	if err != nil {
		return nil, err
	}
	return &DatabaseRestart{name: db.Name, plan: plan, healthyAt: time.Now()}, nil
}

// AdvanceRestart starts the next step if the previous one is complete and every standby can take
// over. It does not wait.
func (s *Session) AdvanceRestart(r *DatabaseRestart) (Progress, error) {
	if err := s.requireAll(); err != nil {
		return Progress{}, err
	}
	db, err := s.FindClone(r.name)
	if err != nil {
		return Progress{}, err
	}
	cause, stuck, err := s.restartObstacle(r, db)
	if err != nil {
		return Progress{}, err
	}
	p := cloneProgress(db, cause)
	if !stuck {
		r.healthyAt = time.Now()
	}
	switch {
	case time.Since(r.healthyAt) > clones.GiveUpTime:
		p.Result = health.Failed
	case cause != "":
	case r.switching && slices.Contains(db.Promoted, r.current.Node):
		p.Result, p.Cause = health.Failed, "all servers were restarted, but the primary has not moved"
	default:
		p.Result, err = s.restartNext(r, db)
	}
	return p, err
}

// restartObstacle returns what the next step waits for, or "". stuck is true if the cluster does
// not seem to be resolving it.
func (s *Session) restartObstacle(r *DatabaseRestart, db *clones.Clone) (cause string, stuck bool, err error) {
	switch {
	case r.current != nil && !db.Restarted(r.current):
		return "the server on " + r.current.Node + " is not back in service", db.Stuck(), nil
	case !db.Replicated():
		return "it lacks a primary, or a standby cannot take over", db.Stuck(), nil
	}
	group, err := s.Find(schema.ClassGroup, db.Roles[0].Group)
	if err != nil {
		return "", false, err
	}
	now, err := s.GroupState(group.Object)
	state := health.GroupStates[now.State]
	if err != nil || state == clones.Online {
		return "", false, err
	}
	return "the group with its address is " + state, health.Steady(state), nil
}

// restartNext starts the next step. A step that comes too early is left to a later call.
func (s *Session) restartNext(r *DatabaseRestart, db *clones.Clone) (health.Result, error) {
	r.current, r.switching = nil, false
	next, switchOver := r.plan.Next(db)
	if next == nil {
		return health.Reached, nil
	}
	kind, class, name := failover.RequestRestartResource, schema.ClassResource, next.Resource
	if switchOver {
		role, obstacle := db.SwitchableRole("")
		if obstacle != nil { // a restarted standby may not have its score yet
			return health.Pending, nil
		}
		kind, class, name = failover.RequestMoveGroup, schema.ClassGroup, role.Group
	}
	o, err := s.Find(class, name)
	if err != nil {
		return health.Pending, err
	}
	switch err = s.do(failover.Request{Kind: kind, Object: o.ID}); {
	case errors.Is(err, win32.ErrInvalidState): // its group is still busy
	case err != nil && !errors.Is(err, win32.ErrIOPending):
		return health.Pending, err
	default:
		r.current, r.switching = next, switchOver
	}
	return health.Pending, nil
}
