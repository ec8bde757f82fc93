package httpapi

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/attribute"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon"
)

// carryOutOrders plays the instance of the database pg until the test ends. An upgrade to
// version 19 fails, and one to version 20 never ends.
func (u *user) carryOutOrders() {
	data := rule.Data{Member: rule.Member{Node: "n1"}, System: "1", Major: 15, Epoch: "e"}
	step := func(tx *registry.Tx) error {
		c, err := clonestore.Find(tx, "pg")
		if err != nil {
			return err
		}
		text, err := c.Record(tx)
		r, _ := rule.DecodeRecord(text) // only the server and this function write it
		switch {
		case err != nil:
			return err
		case text == "":
			r = r.Forced(data)
		case r.Replacement == nil, r.Replacement.Major == 20:
			return nil
		case r.Replacement.Major == 19:
			r = r.Abandoned("pg_upgrade has failed")
		default:
			data.Epoch += "+"
			r = r.Replaced(data, nil, "after the "+string(r.Replacement.Action)).WithFloor(1)
		}
		return c.SetRecord(tx, r.Encode())
	}
	u.ok(u.db.Update(u.Context(), registry.Who{}, step))
	var wg sync.WaitGroup
	u.Cleanup(wg.Wait)
	wg.Go(func() {
		for ; u.Context().Err() == nil; time.Sleep(20 * time.Millisecond) {
			if err := u.db.Update(context.WithoutCancel(u.Context()), registry.Who{}, step); err != nil {
				u.Error(err)
			}
		}
	})
}

func TestDatabaseReplacement(t *testing.T) {
	t.Parallel()
	u := simulatedDatabase(t)
	const post = "POST /postgresql/pg/"
	u.want(200, "PATCH /postgresql/pg/backups", `{"repository":{"location":"/b"},"verifySchedule":"2d"}`)
	u.want(200, "GET /postgresql/pg/backups", "", `"verifySchedule":"2d"`)
	u.monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) {
		return []byte(`{"backups":[{"label":"1F"}],"backup":{"label":"1F"},"kept":["/d~kept"]}`), 0
	})
	u.ok(u.db.Update(u.Context(), registry.Who{}, func(tx *registry.Tx) error { // the node gets the type
		key, err := tx.OpenKey(registry.Root, schema.KeyResourceTypes+`\`+postgres.Type)
		return errors.Join(err, tx.SetStrings(key, schema.ValPossibleNodes, []string{"1"}))
	}))
	u.carryOutOrders()
	u.want(200, post+"backups/test", "", `"node":"N1"`, `"label":"1F"`)
	u.as("reader").want(403, post+"restore", "")
	u.inert(400, post+"restore", `{"time":"noon"}`, "a time with a zone")
	u.inert(400, post+"upgrade", `{"major":15}`, "name a later major version")
	u.inert(409, post+"undo", "", "no data that a restore or an upgrade has replaced")
	u.inert(200, post+"upgrade", `{"major":18,"check":true}`, "N1 upgrades from PostgreSQL 15 to 18")
	u.want(409, post+"upgrade", `{"major":19}`, "pg_upgrade has failed")
	u.inert(409, post+"cancel", "", "no restore, upgrade or undo under way")
	u.want(504, post+"upgrade?wait=1", `{"major":20}`)
	u.want(200, post+"cancel", "", "its upgrade is cancelled")
	u.want(200, post+"upgrade", `{"major":18}`, "after the upgrade")
	u.want(200, post+"restore", "", "after the restore")
	u.as("reader").want(200, "GET /postgresql/pg/history", "", `"endedBy":"upgrade"`, `"endedBy":"restore"`, `"backups":1`)
	u.want(200, post+"undo", "", "after the undo")
	u.want(200, post+"discard", "", "N1:/d~kept")
	u.inert(409, post+"undo", "", "no data that a restore or an upgrade has replaced")
	u.inert(409, post+"recreate", "", "has not shown that it has no data")
	u.ok(u.db.Update(u.Context(), registry.Who{}, func(tx *registry.Tx) error {
		empty := postgres.Report{State: postgres.Empty}.Encode()
		return engine.WriteAttributes(tx, 1, attribute.Reboot, map[string]*string{postgres.ReportAttribute("pg"): &empty})
	}))
	u.want(200, post+"recreate", `{"check":true}`, "as at its creation")
}
