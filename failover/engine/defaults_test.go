package engine

import (
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/proptable"
)

// The planner's defaults are those that clients see: storing the default of the table changes
// nothing in the configuration.
func TestDefaultsMatchTable(t *testing.T) {
	readers := map[[2]string]func(*read, valueMap) any{
		{"cluster", ""}:              func(_ *read, b valueMap) any { return readCluster(b) },
		{"group", ""}:                func(o *read, b valueMap) any { o.readGroup(b); return o.group },
		{"group", proptable.Private}: func(o *read, b valueMap) any { o.readGroup(nil); readPrivate(o.group, b); return o.group },
		{"resource", ""}:             func(o *read, b valueMap) any { o.readResource(b); o.resource.KeepTrying = 0; return o.resource }, // see TestKeepTrying
		{"groupset", ""}:             func(o *read, b valueMap) any { o.readSet(b); return o.set },
	}
	for scope, load := range readers {
		want := describe(load(&read{}, nil))
		for _, row := range proptable.Of(scope[0], scope[1]) {
			// ReadySetting overrides StartupSetting only if it is stored, and Windows documents
			// different defaults for the two.
			if row.Syntax != proptable.Formats["DWORD"] || row.Default == proptable.NoDefault || row.Name == "ReadySetting" {
				continue
			}
			stored := valueMap{strings.ToLower(row.Name): {Type: registry.TypeDWord, Data: registry.EncodeDWord(uint32(row.Number))}}
			if got := describe(load(&read{}, stored)); got != want {
				t.Errorf("%s %s: the table's default gives\n%s, and the planner's\n%s", row.Class, row.Name, got, want)
			}
		}
	}
	if got := proptable.Find("group", failover.ValueCleanStopTime).Max; got != failover.MaxStopTime {
		t.Errorf("the table limits %s to %d, and the planner to %d", failover.ValueCleanStopTime, got, failover.MaxStopTime)
	}
}
