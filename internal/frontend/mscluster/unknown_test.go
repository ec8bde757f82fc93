package mscluster

import (
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/refusal"
)

func TestArgumentsAreRefusedAndReported(t *testing.T) {
	const shop, set = `MSCluster_ResourceGroup.Name="Shop"`, `MSCluster_GroupSet.Name="S"`
	f := newFixture(t)
	f.addShop()
	f.invoke("MSCluster_GroupSet", "CreateSet", "Name", "S")
	f.engine.states.Store(f.find(schema.ClassResource, awkward).ID, failover.ResourceOnline)
	for _, c := range []struct {
		path, method string
		args         []any
		want         cim.Status
		note         string
	}{
		{shop, "MoveToNewNodeEx", guestAction(5), cim.InvalidParameter, "input property Virtual Machine = 5"},
		{shop, "CancelOperation", []any{"Flags", 1}, cim.InvalidParameter, "flags 0x1"},
		{shop, "DestroyGroup", []any{"Options", 3}, cim.InvalidParameter, "flags 0x2"},
		{set, "AddGroupToSetEx", []any{"Group", "Shop", "FaultDomain", 1}, cim.NotSupported, "input property FaultDomain"},
		{`MSCluster_Node.Name="N1"`, "Pause", []any{"DrainType", 3}, cim.InvalidParameter, "drain type 3"},
	} {
		_, err := f.try(c.path, c.method, c.args...)
		f.wantStatus(c.method, err, c.want)
		all := f.server.cfg.Refusals.Entries()
		if !slices.ContainsFunc(all, func(e refusal.Entry) bool { return strings.HasSuffix(e.What, c.method+": "+c.note) }) {
			t.Errorf("%s: the report lacks %q: %v", c.method, c.note, all)
		}
	}
	if _, err := f.try("MSCluster_FaultDomain", "GetFaultDomainXML", "Flags", 1); err != nil {
		t.Errorf("a method that only reads has refused a flag: %v", err)
	}
	if len(f.engine.requests) > 0 {
		t.Errorf("a refused request reached the engine: %+v", <-f.engine.requests)
	}
}
