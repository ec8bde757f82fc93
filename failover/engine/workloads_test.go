package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/drbd"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon"
	"clusd/resmon/types"
)

func TestHealthOfDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHastyWorld(t, 3)
		one, three := w.list[0], w.list[2]
		report := func(node, score string, r postgres.Report) {
			for name, value := range map[string]string{"master-db": score, postgres.ReportAttribute("Db"): r.Encode()} {
				w.must(agentView{one.e}.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Node: node, Name: name}, &value))
			}
		}
		w.must(one.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			c := &clonestore.Clone{Name: "Db", Type: postgres.Type, PromotedMax: 1, Online: true}
			return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx))
		}))
		report("NODE1", "1000", postgres.Report{State: postgres.Primary, Alone: true})
		report("NODE2", "", postgres.Report{State: postgres.Copying, Detail: "40%"})
		three.untilJudged(`on NODE2 does not stream: copying: 40%; clone "Db" has no synchronous standby`, "on NODE3 does not stream: starting")
		report("NODE1", "1000", postgres.Report{State: postgres.Primary})
		report("NODE2", "100", postgres.Report{State: postgres.Streaming, Synchronous: true})
		report("NODE3", "100", postgres.Report{State: postgres.Streaming, Synchronous: true})
		one.untilJudged()
		report("NODE2", "", postgres.Report{State: postgres.Broken, Detail: "no space"})
		one.untilJudged("on NODE2 is broken: no space")

		var group string
		w.must(one.db.View(t.Context(), func(tx *registry.Tx) error {
			list, err := Databases(tx)
			if err == nil {
				group = list[0].Instances[1].Group
			}
			return err
		}))
		one.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: group})
		one.untilJudged() // the report of an instance that is offline does not count
		three.die()
		report("NODE1", "1000", postgres.Report{State: postgres.Primary, Strict: true})
		one.untilJudged(`node "NODE3" is Down: clone "Db" has no synchronous standby, so its commits wait`)
	})
}

// A switchover whose demotion hangs is an outage, although nothing has failed.
func TestHealthOfHangingSwitchover(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		one, report := w.list[0], postgres.ReportAttribute("Db")
		w.set(0, map[string]*string{"master-db": new("1000"), report: new(postgres.Report{State: postgres.Primary}.Encode())})
		w.set(1, map[string]*string{"master-db": new("100"), report: new(postgres.Report{State: postgres.Streaming, Synchronous: true}.Encode())})
		time.Sleep(10 * time.Second)
		one.untilJudged()
		s, err := one.e.Health(t.Context())
		w.must(err)
		role := s.Groups[slices.IndexFunc(s.Groups, func(g health.Group) bool { return g.Role != "" })]
		one.mon.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Hold: c.Kind == resmon.Offline} })
		one.do(failover.Request{Kind: failover.RequestMoveGroup, Object: role.ID})
		one.untilJudged(`clone "Db" lacks its primary: group "Db-primary" has been Pending`)
	})
}

func TestHealthOfReplicatedDisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newDiskWorld(t)
		three := w.list[2]
		devices := func(list ...string) {
			w.parameters(clonestore.KeyClones, `Db\`+clonestore.KeyTemplate, drbd.PropDevices, list)
		}
		devices("gone=/dev/a", "node2=/dev/a")
		three.untilJudged("on gone is missing")
		devices("node1=/dev/a", "node2=/dev/a")
		three.untilJudged()
		w.report(0, drbd.Report{State: drbd.Resyncing, Percent: 40, Connected: true})
		three.untilJudged("on NODE1 is resyncing: 40% done")
		w.report(0, drbd.Report{State: drbd.Stale})
		w.list[1].die()
		three.untilJudged(`NODE2 may only be rebooting; clone "Db" lacks its primary`, "let it connect")
		if text := strings.Join(health.Lines(w.judged().Problems), "\n"); strings.Contains(text, "clone promote") {
			t.Errorf("during a reboot, status says: %s", text)
		}
		time.Sleep(10 * time.Minute)
		three.untilJudged(`clone "Db" lacks its primary`, "clusctl clone promote Db NODE1")
	})
}
