package httpapi

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
)

func TestCloneHasReportOfCopy(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u := f.as("admin")
	report := drbd.Report{State: drbd.Resyncing, Detail: "slow", Device: "/dev/a", Connected: true, Percent: 40, RemainingBytes: 512}
	f.ok(f.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		c := &clonestore.Clone{Name: "Data", Type: drbd.Type, PromotedMax: 1, Online: true}
		return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx),
			engine.WriteAttributes(tx, 1, attribute.Reboot, map[string]*string{drbd.ReportAttribute(c.Name): new(report.Encode())}))
	}))
	u.await("GET /clones", `"resyncing"`)
	var list []clones.Clone
	f.ok(json.Unmarshal([]byte(u.want(200, "GET /clones", "")), &list))
	if i := list[0].Instances[0]; i.Copy.Encode() != report.Encode() || !i.Behind || len(i.Attributes) > 0 {
		t.Errorf("the instance is %+v with %+v", i, i.Copy)
	}
	u.await("GET /overview", `"kind":"copy-resyncing"`)
	refusal := u.want(409, "POST /clones/Data/promote", `{"node":"N1","acceptDataLoss":true}`)
	if !strings.Contains(refusal, "wait for that") {
		t.Errorf("the refusal is %s", refusal)
	}
}
