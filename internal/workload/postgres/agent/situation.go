package agent

import (
	"cmp"
	"context"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
)

// situation is a snapshot with the parts that only the tasks of this package read.
type situation struct {
	task.Snapshot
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
	discarded         string // the token
}

func (now *situation) outline() outline {
	o := outline{
		config: now.config, self: now.Self, state: now.Report.State, run: now.Report.Run,
		answered: now.answered, primary: now.Primary, instances: len(now.View.Peers),
	}
	if now.Record != nil {
		o.epoch, o.term = now.Record.Epoch, now.Record.Term
		o.discarded = cmp.Or(now.Record.Discarded, &rule.Discard{}).Token
	}
	return o
}

// share passes the state of the loop to the tasks, and wakes them if its outline has changed.
func (s *supervisor) share() {
	now := &situation{
		Snapshot: task.Snapshot{
			Programs: s.programs, View: s.view, Record: s.record, Self: s.self,
			Report: s.voice.last.report, Primary: s.server != nil && s.server.promoted,
		},
		config: s.config, server: s.server, answered: s.server != nil && s.server.answered,
	}
	if old := s.situation.Swap(now); old == nil || old.outline() != now.outline() {
		s.changes.Notify()
	}
}

// tasks returns the work that runs beside the loop, so that it cannot delay a failover. Each task
// returns when its context ends.
func (s *supervisor) tasks() []func(context.Context) {
	return []func(context.Context){
		s.checkHealth, s.checkPrimaryPort, s.backups.Run, s.runInspections, s.runTrials, s.runApplication, s.runRestoreTests,
	}
}
