package task

import (
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// Snapshot is what the supervisor's loop knew after its last tick. The tasks that run beside the
// loop read it, and must not change it.
type Snapshot struct {
	Programs pgdata.Programs
	View     *types.CloneView
	Record   *rule.Record // nil if the clone has none
	Self     pgdata.Marker
	Report   postgres.Report // its Run is "" while no server runs
	Primary  bool            // the server has been promoted
}

// RunsMember reports whether a server runs in a directory of the recorded epoch.
func (now *Snapshot) RunsMember() bool {
	return now.Record != nil && now.Self.Epoch == now.Record.Epoch && now.Report.Run != "" &&
		now.Report.State != postgres.Copying && now.Report.State != postgres.Rewinding
}

// RunsPrimary reports whether the server of a member runs as the primary.
func (now *Snapshot) RunsPrimary() bool {
	return now.RunsMember() && now.Primary && now.Report.State == postgres.Primary
}

// HoldsEpoch reports whether the directory is a member of the recorded epoch, and is not being
// repaired. Its server need not run.
func (now *Snapshot) HoldsEpoch() bool {
	return now.Record != nil && now.Self.ID != "" && now.Self.Epoch == now.Record.Epoch &&
		now.Report.State != postgres.Copying && now.Report.State != postgres.Rewinding
}

// ReportOf returns what a node has published about a clone, or a zero report.
func ReportOf(p types.PeerView, clone string) *postgres.Report {
	if r := postgres.DecodeReport(p.Attributes[postgres.ReportAttribute(clone)]); r != nil {
		return r
	}
	return &postgres.Report{}
}

// ReportsFullDisk reports whether a node is up, and has no room for a clone.
func ReportsFullDisk(p types.PeerView, clone string) bool {
	return p.Up && HasFinding(ReportOf(p, clone).Findings, postgres.DiskFull)
}
