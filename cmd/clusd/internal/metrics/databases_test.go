package metrics

import (
	"maps"
	"testing"

	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
)

func TestDatabaseMetrics(t *testing.T) {
	got := gathered(t, func(g gauges) {
		databaseMetrics(g, []health.Database{{Name: "a", Instances: []health.DatabaseInstance{
			{Node: "N1", Promoted: true, Report: &postgres.Report{State: postgres.Primary}},
			{Node: "N2", Report: &postgres.Report{State: postgres.Streaming, Synchronous: true, LagBytes: 512}},
			{Node: "N3"},
		}}, {Name: "b", Instances: []health.DatabaseInstance{
			{Node: "N1", Promoted: true, Report: &postgres.Report{State: postgres.Primary, Strict: true}},
			{Node: "N2", Report: &postgres.Report{State: postgres.Copying, LagBytes: 7}},
		}}})
	})
	if want := 4*(len(databaseStates)+2) + 1; len(got) != want {
		t.Errorf("%d series, not %d", len(got), want)
	}
	maps.DeleteFunc(got, func(_ string, value float64) bool { return value == 0 })
	if want := map[string]float64{
		"clusd_postgresql_state a N1 primary": 1, "clusd_postgresql_state a N2 streaming": 1,
		"clusd_postgresql_synchronous a N2": 1, "clusd_postgresql_lag_bytes a N2": 512,
		"clusd_postgresql_state b N1 primary": 1, "clusd_postgresql_state b N2 copying": 1, "clusd_postgresql_alone b N1": 1,
	}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
