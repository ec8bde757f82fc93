package admin

import (
	"time"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
)

// DatabaseRestart is a restart of all servers of a database. Only Session.AdvanceRestart moves it
// on. It may be abandoned at any time, because the cluster completes each step itself.
type DatabaseRestart struct {
	name  string
	steps *progress.DatabaseRestart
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
	return &DatabaseRestart{name: db.Name, steps: &progress.DatabaseRestart{Plan: plan}}, nil
}

// AdvanceRestart starts the next step if the previous one is complete and every standby can take
// over. It does not wait. In a dry run it takes all steps at once.
func (s *Session) AdvanceRestart(r *DatabaseRestart) (Progress, error) {
	if err := s.requireAll(); err != nil {
		return Progress{}, err
	}
	db, err := s.FindClone(r.name)
	if err != nil {
		return Progress{}, err
	}
	if s.InDryRun() {
		return Progress{Result: health.Reached}, r.steps.Rehearse(byName{s}, db)
	}
	report, err := r.steps.Advance(byName{s}, db, time.Now())
	return cloneProgress(db, report), err
}

// byName adapts a Session to progress.Cluster.
type byName struct{ s *Session }

func (b byName) GroupState(name string) (string, error) {
	group, err := b.s.Find(schema.ClassGroup, name)
	if err != nil {
		return "", err
	}
	now, err := b.s.GroupState(group.Object)
	return health.GroupStates[now.State], err
}

func (b byName) MoveGroup(name string) error {
	return b.request(failover.RequestMoveGroup, schema.ClassGroup, name)
}

func (b byName) RestartResource(name string) error {
	return b.request(failover.RequestRestartResource, schema.ClassResource, name)
}

func (b byName) request(kind failover.RequestKind, class schema.Class, name string) error {
	o, err := b.s.Find(class, name)
	if err != nil {
		return err
	}
	return b.s.do(failover.Request{Kind: kind, Object: o.ID})
}
