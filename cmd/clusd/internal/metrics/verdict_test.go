package metrics

import (
	"fmt"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"clusd/internal/api/health"
)

// gathered returns the values of gauges by their names and the values of their labels.
func gathered(t *testing.T, send func(gauges)) map[string]float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) { send(gauges{ch}) }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			series[name] = m.GetGauge().GetValue()
		}
	}
	return series
}

// A clone that lacks its primary because a node is down has its own series, although the node is the
// only problem. Failed groups add no series.
func TestVerdictMetrics(t *testing.T) {
	s := health.Snapshot{
		Nodes:  []health.Node{{Name: "N1", State: "Up", Disk: health.DiskStalled}, {Name: "N2", State: "Down"}},
		Groups: []health.Group{{ID: "pg", Name: "PostgreSQL", State: "Offline", Role: "pg", Lacking: true, Nodes: []string{"N2"}}},
		Losses: []health.Loss{{Node: "N1", Groups: []health.Casualty{{Group: "A"}, {Group: "B"}, {Group: "C", Chosen: true}}}},
	}
	scrape := func() map[string]float64 {
		return gathered(t, func(g gauges) { verdictMetrics(g, new(health.Assess(s))) })
	}
	few := len(scrape())
	for i := range 100 {
		s.Groups = append(s.Groups, health.Group{ID: fmt.Sprint(i), Name: fmt.Sprint(i), State: "Failed"})
	}
	got := scrape()
	if len(got) != few {
		t.Errorf("%d series with failed groups, and %d without", len(got), few)
	}
	for name, want := range map[string]float64{
		"clusd_well": 0, "clusd_problems node-down critical": 1, "clusd_problems no-primary critical": 0, "clusd_problems group-failed critical": 100,
		"clusd_problem clone no-primary pg": 1, "clusd_problem node disk-stalled N1": 1,
		"clusd_node_loss_keeps_quorum N1": 0, "clusd_node_loss_groups false N1": 2, "clusd_node_loss_groups true N1": 1,
	} {
		if value, exported := got[name]; !exported || value != want {
			t.Errorf("%s is %v (exported: %t), want %v", name, value, exported, want)
		}
	}
}
