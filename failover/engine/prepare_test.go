package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// The primary sees a planned move in its view, and its attribute lets the move go on.
func TestPreparedMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		one := w.list[0]
		w.set(0, map[string]*string{"master-db": new("1000"), "prepared-db": new("0")})
		one.untilClone("node1* node2")
		w.set(1, map[string]*string{"master-db": new("100")})
		time.Sleep(time.Second)
		var group string
		w.must(one.db.View(t.Context(), func(tx *registry.Tx) error {
			clone, err := ViewClone(tx, "db")
			if err != nil {
				return err
			}
			role, err := peek[failover.ResourceLive](tx, resourceRecord(clone.Roles[0]))
			if err == nil {
				group = role.Group
			}
			return err
		}))

		one.do(failover.Request{Kind: failover.RequestMoveGroup, Object: group})
		time.Sleep(time.Minute)
		v := w.seenBy(0)
		if v.Move == nil || v.Move.To != "node2" || v.Move.Forced || !v.Peers[0].Role {
			t.Fatalf("the view is %+v with the move %+v", v, v.Move)
		}
		w.set(0, map[string]*string{"prepared-db": new(fmt.Sprint(v.Move.Number))})
		time.Sleep(time.Second)
		if v = w.seenBy(0); v.Move != nil || !v.Peers[1].Role {
			t.Errorf("after the answer, the view is %+v", v)
		}
	})
}
