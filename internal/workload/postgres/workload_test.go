package postgres

import (
	"testing"

	"clusd/internal/api/clones"
	api "clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// A standby's report may be from before the last promotion.
func TestRecordDecidesWhoIsSynchronous(t *testing.T) {
	report := api.Report{State: api.Streaming, Synchronous: true}.Encode()
	record := rule.Record{System: "1", Standbys: []rule.Member{{Node: "node2"}}}.Encode()
	for node, want := range map[string]bool{"NODE2": true, "NODE3": false} {
		i := clones.Instance{Member: clones.Member{Node: node}}
		Workload{}.Describe(report, record, types.Properties{}, &i)
		if i.InService() != want || i.Behind == want {
			t.Errorf("%s is described as %+v", node, i.Database)
		}
	}
}
