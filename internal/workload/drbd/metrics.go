package drbd

import (
	api "clusd/internal/api/drbd"
	"clusd/internal/workload"
)

var (
	metricState = workload.Metric{
		Name: "clusd_disk_copy_state", Labels: []string{"clone", "node", "state"},
		Help: "1 for the state of a copy of a replicated disk, 0 for the others. No series unless its instance is online.",
		States: []string{
			string(api.Primary), string(api.UpToDate), string(api.Resyncing), string(api.Stale), string(api.Waiting), string(api.Broken),
		},
	}
	metricConnected  = workload.InstanceMetric("clusd_disk_copy_connected", "1 if a copy of a replicated disk is connected to the other.")
	metricResyncDone = workload.InstanceMetric("clusd_disk_resync_done_ratio", "Finished part of a resync. No series unless the copy is resyncing.")
	metricResyncLeft = workload.InstanceMetric("clusd_disk_resync_remaining_bytes", "What a resync has yet to copy. No series unless the copy is resyncing.")
)

// Metrics lists the metrics that Measure sets.
func (Workload) Metrics() []workload.Metric {
	return []workload.Metric{metricState, metricConnected, metricResyncDone, metricResyncLeft}
}

// Measure sets the metrics of the copies.
func (Workload) Measure(c *workload.Clone, g workload.Gauges) {
	const percent = 100
	for _, i := range c.Instances {
		r := reportOf(i)
		g.SetBool(metricConnected, r != nil && r.Connected, c.Name, i.Node)
		if r == nil {
			continue
		}
		g.SetState(metricState, string(r.State), c.Name, i.Node)
		if r.State == api.Resyncing {
			g.Set(metricResyncDone, float64(r.Percent)/percent, c.Name, i.Node)
			g.Set(metricResyncLeft, float64(r.RemainingBytes), c.Name, i.Node)
		}
	}
}
