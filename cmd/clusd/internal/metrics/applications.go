package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"clusd/clusdb/registry"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/cluster/incidents"
)

// A group and a clone may have the same name, so the label class tells them apart.
var (
	metricApplicationUp = metric{"clusd_application_up", "1 if an application serves, and 0 if it should and does not. No series while an administrator keeps it offline.", []string{"application", "class"}}
	metricAvailability  = metric{"clusd_application_availability_ratio", "Share of the last 30 days in which an application was not down, from 0 to 1. No series before it has served.", []string{"application", "class"}}
	metricDowntime      = metric{"clusd_application_downtime_seconds", "Time for which an application was down in the last 30 days. No series before it has served.", []string{"application", "class"}}
)

// applications collects the applications of a snapshot. A node without quorum has none.
func (m *clusterMetrics) applications(g gauges, now *health.Snapshot) error {
	if len(now.Applications) == 0 {
		return nil
	}
	var past map[string]incidents.Summary
	err := m.db.Local(func(tx *registry.Tx) (failed error) {
		past, failed = incidents.Summaries(tx, m.db.Now())
		return failed
	})
	applicationMetrics(g, health.Applications(*now), past)
	return err
}

func applicationMetrics(g gauges, list []application.Application, past map[string]incidents.Summary) {
	up := metricApplicationUp.desc()
	availability := metricAvailability.desc()
	downtime := metricDowntime.desc()
	for i := range list {
		a := &list[i]
		class := health.ClassGroup
		if strings.HasPrefix(a.ID, application.ClonePrefix) {
			class = health.ClassClone
		}
		send := func(desc *prometheus.Desc, value float64) {
			g.ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, a.Name, string(class))
		}
		switch a.Health {
		case application.Healthy, application.Warning, application.Critical:
			send(up, 1)
		case application.Starting, application.Down:
			send(up, 0)
		case application.Offline:
		}
		if recorded := past[a.ID].Availability; recorded != nil {
			send(availability, recorded.Ratio)
			send(downtime, recorded.DownSeconds)
		}
	}
}
