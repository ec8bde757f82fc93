package postgres

import (
	api "clusd/internal/api/postgres"
	"clusd/internal/workload"
)

var (
	metricState = workload.Metric{
		Name: "clusd_postgresql_state", Labels: []string{"clone", "node", "state"},
		Help: "1 for the state of an instance of a PostgreSQL clone, 0 for the others. No series unless the instance is online.",
		States: []string{
			string(api.Primary), string(api.Streaming), string(api.CatchingUp), string(api.Waiting), string(api.Starting),
			string(api.Empty), string(api.Copying), string(api.Rewinding), string(api.Broken),
		},
	}
	metricSynchronous = workload.InstanceMetric("clusd_postgresql_synchronous", "1 if an online instance is a standby that can take over.")
	metricLag         = workload.InstanceMetric("clusd_postgresql_lag_bytes", "WAL that a standby has not replayed, up to 5 s ago. No series unless it streams.")
	metricAlone       = workload.InstanceMetric("clusd_postgresql_alone", "1 if an online instance is a primary without a synchronous standby.")
)

// Metrics lists the metrics that Measure sets.
func (Workload) Metrics() []workload.Metric {
	return []workload.Metric{metricState, metricSynchronous, metricLag, metricAlone}
}

// Measure sets the metrics of the instances that are online.
func (Workload) Measure(c *workload.Clone, g workload.Gauges) {
	d := observe(c)
	for _, i := range d.Instances {
		if i.Report == nil {
			continue
		}
		g.SetState(metricState, string(i.Report.State), d.Name, i.Node)
		g.SetBool(metricSynchronous, i.Report.Synchronous, d.Name, i.Node)
		g.SetBool(metricAlone, i.Promoted && d.Alone(), d.Name, i.Node)
		if i.Report.State == api.Streaming {
			g.Set(metricLag, float64(i.Report.LagBytes), d.Name, i.Node)
		}
	}
}
