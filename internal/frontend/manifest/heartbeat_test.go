package manifest

import (
	"testing"

	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/timing"
	"clusd/opnums/proplist"
)

// A restore sets heartbeat properties to numbers, also if the backup has none or has the default.
func TestRestoreNamesHeartbeatValues(t *testing.T) {
	threshold := func(n byte) []bulk.Property {
		return []bulk.Property{{Name: schema.ValSameSubnetThreshold, Syntax: proplist.SyntaxDWord, Data: []byte{n, 0, 0, 0}}}
	}
	for _, c := range []struct {
		saved, now []bulk.Property
		want       string
	}{
		{nil, threshold(88), "set properties of the cluster: SameSubnetThreshold=4"},
		{threshold(19), threshold(88), "set properties of the cluster: SameSubnetThreshold=19"},
		{threshold(19), nil, "set properties of the cluster: SameSubnetThreshold=19"},
		{threshold(4), nil, ""},
	} {
		r := &restorer{saved: &Saved{}, now: &configuration{properties: c.now}}
		r.saved.properties = c.saved
		got := ""
		for _, step := range r.clusterProperties() {
			got += step.Description
		}
		if got != c.want {
			t.Errorf("from %v back to %v: %q, want %q", c.now, c.saved, got, c.want)
		}
	}
	if name := timing.Values(schema.DefaultHeartbeat()).Name(); name != timing.Fast {
		t.Errorf("a cluster without heartbeat properties has the profile %s", name)
	}
}
