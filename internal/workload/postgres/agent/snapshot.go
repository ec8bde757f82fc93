package agent

import (
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// snapshot is what the supervisor's loop knew after its last tick. The tasks that run beside the
// loop read it, and must not change it.
type snapshot struct {
	programs pgdata.Programs
	view     *types.CloneView
	record   *rule.Record // nil if the clone has none
	self     pgdata.Marker
	report   postgres.Report // its Run is "" while no server runs
	primary  bool            // the server has been promoted
}

// runsMember reports whether a server runs in a directory of the recorded epoch.
func (now *snapshot) runsMember() bool {
	return now.record != nil && now.self.Epoch == now.record.Epoch && now.report.Run != "" &&
		now.report.State != postgres.Copying && now.report.State != postgres.Rewinding
}

func (now *snapshot) runsPrimary() bool {
	return now.runsMember() && now.primary && now.report.State == postgres.Primary
}

// holdsEpoch reports whether the directory is a member of the recorded epoch, and is not being
// repaired. Its server need not run.
func (now *snapshot) holdsEpoch() bool {
	return now.record != nil && now.self.ID != "" && now.self.Epoch == now.record.Epoch &&
		now.report.State != postgres.Copying && now.report.State != postgres.Rewinding
}

func reportOf(p types.PeerView, clone string) *postgres.Report {
	if r := postgres.DecodeReport(p.Attributes[postgres.ReportAttribute(clone)]); r != nil {
		return r
	}
	return &postgres.Report{}
}

func reportsFullDisk(p types.PeerView, clone string) bool {
	return p.Up && hasFinding(reportOf(p, clone).Findings, postgres.DiskFull)
}
