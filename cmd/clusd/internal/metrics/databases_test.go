package metrics

import (
	"maps"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
	"clusd/resmon/types"
)

func TestDatabaseMetrics(t *testing.T) {
	online := func(node string, r postgres.Report) workload.Instance {
		return workload.Instance{Node: node, Online: true, Promoted: r.State == postgres.Primary, Report: r.Encode()}
	}
	measure := func(g gauges, name string, instances ...workload.Instance) {
		all.Find(postgres.Type).Measure(&workload.Clone{Name: name, Properties: types.Properties{}, Instances: instances}, workloadGauges{g})
	}
	got := gathered(t, func(g gauges) {
		measure(g, "a", online("N1", postgres.Report{State: postgres.Primary}),
			online("N2", postgres.Report{State: postgres.Streaming, Synchronous: true, LagBytes: 512}), workload.Instance{Node: "N3"})
		measure(g, "b", online("N1", postgres.Report{State: postgres.Primary, Strict: true}),
			online("N2", postgres.Report{State: postgres.Copying, LagBytes: 7}))
	})
	const states = 9
	if want := 4*(states+2) + 1; len(got) != want {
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
