package metrics

import (
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
)

var (
	metricDatabaseState = metric{"clusd_postgresql_state", "1 for the state of an instance of a PostgreSQL clone, 0 for the others. No series unless the instance is online.", []string{"clone", "node", "state"}}
	metricSynchronous   = metric{"clusd_postgresql_synchronous", "1 if an online instance is a standby that can take over.", []string{"clone", "node"}}
	metricLag           = metric{"clusd_postgresql_lag_bytes", "WAL that a standby has not replayed, up to 5 s ago. No series unless it streams.", []string{"clone", "node"}}
	metricAlone         = metric{"clusd_postgresql_alone", "1 if an online instance is a primary without a synchronous standby.", []string{"clone", "node"}}
)

var databaseStates = []string{
	string(postgres.Primary), string(postgres.Streaming), string(postgres.CatchingUp), string(postgres.Waiting), string(postgres.Starting),
	string(postgres.Empty), string(postgres.Copying), string(postgres.Rewinding), string(postgres.Broken),
}

// databaseMetrics sends the reports of the instances of PostgreSQL clones.
func databaseMetrics(g gauges, list []health.Database) {
	for _, d := range list {
		for _, i := range d.Instances {
			if i.Report == nil {
				continue
			}
			g.setState(metricDatabaseState, databaseStates, string(i.Report.State), d.Name, i.Node)
			g.setBool(metricSynchronous, i.Report.Synchronous, d.Name, i.Node)
			g.setBool(metricAlone, i.Promoted && d.Alone(), d.Name, i.Node)
			if i.Report.State == postgres.Streaming {
				g.set(metricLag, float64(i.Report.LagBytes), d.Name, i.Node)
			}
		}
	}
}
