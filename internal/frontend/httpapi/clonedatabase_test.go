package httpapi

import (
	"encoding/json"
	"errors"
	"maps"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

func TestCloneHasReportOfDatabase(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.as("admin")
	f.ok(f.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		c := &clonestore.Clone{Name: "Shop", Type: postgres.Type, PromotedMax: 1, Online: true}
		return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx))
	}))
	report := func(score *string, r postgres.Report) {
		f.ok(f.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
			return engine.WriteAttributes(tx, 1, attribute.Reboot, map[string]*string{
				postgres.ReportAttribute("Shop"): new(r.Encode()), types.ObjectionPrefix + "shop": new("no"), "master-shop": score, "shop-rack": new("1"),
			})
		}))
	}
	clone := func(awaited string) (c clones.Clone) {
		u.await("GET /clones", awaited)
		var list []clones.Clone
		f.ok(json.Unmarshal([]byte(u.want(200, "GET /clones", "")), &list))
		return list[0]
	}

	all := postgres.Report{State: postgres.Streaming, Detail: "<b>", LagBytes: 5, Strict: true, PendingRestart: true, Kept: "/d/k", Run: "1"}
	all.Findings = []postgres.Finding{{Kind: postgres.LowSpace, Detail: "full", Advice: "enlarge it"}}
	report(nil, all)
	if i := clone(`"streaming"`).Instances[0]; i.Database.Encode() != all.Encode() || !i.Behind || !maps.Equal(i.Attributes, map[string]string{"shop-rack": "1"}) {
		t.Errorf("a standby is %+v with %+v", i, i.Database)
	}
	report(nil, postgres.Report{State: postgres.Waiting, Synchronous: true})
	if clone(`"waiting"`).Instances[0].Behind {
		t.Error("a synchronous standby is behind")
	}
	report(new("1000"), postgres.Report{State: postgres.Primary, Alone: true})
	if clone(`"state":"Online","promoted":["N1"]`).Instances[0].Behind {
		t.Error("the primary is behind")
	}
	u.await("GET /overview", `"well":true`)
	report(new("1000"), postgres.Report{State: postgres.Broken, Detail: "no space"})
	if c := clone(`"broken"`); c.State != clones.PartialOnline {
		t.Errorf("a clone with a broken instance is %s", c.State)
	}
	u.await("GET /overview", `"kind":"instance-broken"`)
	u.want(202, "POST /clones/Shop/offline", "")
	if r := clone(`"group":"Shop-N1","state":"Offline"`).Instances[0].Database; r != nil {
		t.Errorf("an instance that is offline reports %+v", r)
	}
}
