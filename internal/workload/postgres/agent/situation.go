package agent

import (
	"context"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// situation is what the supervisor's loop knew after its last tick. The tasks that run beside the
// loop read it, and must not change it.
type situation struct {
	config   *config
	programs programs
	view     *types.CloneView
	record   *rule.Record // nil if the clone has none
	self     marker
	report   postgres.Report // its Run is "" while no server runs
	server   *server         // nil while none runs; its plain fields belong to the loop
	answered bool            // the server has answered a query
	primary  bool            // the server has been promoted
}

// share passes the state of the loop to the tasks.
func (s *supervisor) share() {
	s.situation.Store(&situation{
		config: s.config, programs: s.programs, view: s.view, record: s.record, self: s.self,
		report: s.voice.last.report, primary: s.server != nil && s.server.promoted,
		server: s.server, answered: s.server != nil && s.server.answered,
	})
}

// tasks returns the work that runs beside the loop, so that it cannot delay a failover. Each task
// returns when its context ends.
func (s *supervisor) tasks() []func(context.Context) {
	return []func(context.Context){s.checkHealth, s.checkPrimaryPort, s.runBackups, s.runInspections, s.runTrials, s.runApplication}
}
