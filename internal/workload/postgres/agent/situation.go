package agent

import (
	"context"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// situation is a snapshot with the parts that only the tasks of this package read.
type situation struct {
	snapshot
	config   *config
	server   *server // nil while none runs; its plain fields belong to the loop
	answered bool    // the server has answered a query
}

// outline is the part of a situation whose change the tasks must see at once.
type outline struct {
	config            *config
	self              pgdata.Marker
	state             postgres.State
	run               string
	answered, primary bool
	epoch             string
	term              uint64
	instances         int
}

func (now *situation) outline() outline {
	o := outline{
		config: now.config, self: now.self, state: now.report.State, run: now.report.Run,
		answered: now.answered, primary: now.primary, instances: len(now.view.Peers),
	}
	if now.record != nil {
		o.epoch, o.term = now.record.Epoch, now.record.Term
	}
	return o
}

// share passes the state of the loop to the tasks, and wakes them if its outline has changed.
func (s *supervisor) share() {
	now := &situation{
		snapshot: snapshot{
			programs: s.programs, view: s.view, record: s.record, self: s.self,
			report: s.voice.last.report, primary: s.server != nil && s.server.promoted,
		},
		config: s.config, server: s.server, answered: s.server != nil && s.server.answered,
	}
	if old := s.situation.Swap(now); old == nil || old.outline() != now.outline() {
		s.changes.notify()
	}
}

// tasks returns the work that runs beside the loop, so that it cannot delay a failover. Each task
// returns when its context ends.
func (s *supervisor) tasks() []func(context.Context) {
	return []func(context.Context){
		s.checkHealth, s.checkPrimaryPort, s.backups.runTasks, s.runInspections, s.runTrials, s.runApplication, s.runRestoreTests,
	}
}
