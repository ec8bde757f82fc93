package engine

import (
	"errors"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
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
