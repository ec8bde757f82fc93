package engine

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

// The agent mariadb scores a replica only after the loss of the primary. Other agents must do so before.
func TestHealthWithLateScores(t *testing.T) {
	t.Parallel()
	for kind, late := range map[string]bool{"ocf:heartbeat:mariadb": true, "ocf:heartbeat:redis": false} {
		synctest.Test(t, func(t *testing.T) {
			w := &recordWorld{world: newHastyWorld(t, 3)}
			one := w.list[0]
			var replica string
			w.update(func(tx *registry.Tx) error {
				c := &clonestore.Clone{Name: "Db", Type: kind, Nodes: []uint32{1, 2}, PromotedMax: 1, Online: true}
				return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx), c.SetPromoteByScore(tx, true))
			})
			w.must(agentView{one.e}.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Node: "NODE1", Name: "master-Db"}, new("100")))
			if late {
				one.untilJudged()
			} else {
				one.untilJudged("has no replica that could take over")
			}
			if r := w.judged(); r.SurvivesAny != late {
				t.Errorf("%s: %s", kind, r.NextFailure)
			}
			w.edit(func(_ *registry.Tx, c *clonestore.Clone) error {
				replica = c.Instances[1].Group
				return nil
			})
			one.do(failover.Request{Kind: failover.RequestOfflineGroup, Object: replica})
			if r := w.judged(); r.SurvivesAny || !strings.Contains(strings.Join(health.Lines(r.Problems), ""), "has no replica") {
				t.Errorf("%s without its replica: %q, %s", kind, health.Lines(r.Problems), r.NextFailure)
			}
		})
	}
}
