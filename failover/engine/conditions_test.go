package engine

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/attribute"
	"clusd/resmon/types"
)

// A new condition comes with its values, an attribute that none reads causes no step, and a node
// that restarts has lost its reboot attributes.
func TestAttributesReachThePlanner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		first := w.list[0]
		set := func(lifetime types.Lifetime, node, name, value string) {
			t.Helper()
			w.must(agentView{first.e}.SetAttribute(t.Context(), "", types.Attribute{Lifetime: lifetime, Node: node, Name: name}, &value))
			time.Sleep(time.Second)
		}
		w.group("g", "r1")
		first.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		first.until(failover.GroupOnline, 0)
		first.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		first.until(failover.GroupOnline, 2)
		set(types.Forever, "node2", "site", "a")
		set(types.Reboot, "node3", "site", "a")
		before := w.commands()
		w.must(first.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, _, err := tx.CreateKey(registry.Root, schema.KeyGroups+`\g\`+schema.KeyParameters, nil)
			return errors.Join(err, tx.SetStrings(key, attribute.NeedsProperty, []string{"site=a"}))
		}))
		time.Sleep(time.Second)
		if commands := since(w.commands(), before); len(commands) > 0 {
			t.Errorf("a condition that holds caused %v", commands)
		}

		var steps atomic.Int32
		w.set(func(at point) error {
			if at == onStep {
				steps.Add(1)
			}
			return nil
		})
		set(types.Reboot, "node2", "lag", "1")
		set(types.Forever, "node2", "lag", "2")
		if steps.Load() > 0 {
			t.Errorf("attributes that no condition reads caused %d steps", steps.Load())
		}

		set(types.Reboot, "node2", "site", "b")
		first.until(failover.GroupOnline, 3)
		three := w.list[2]
		incarnation, _ := three.db.RunLease()
		three.db.ReportLeft(incarnation)
		three.die()
		first.until(failover.GroupOffline, 0)
		three.start()
		three.ready()
		time.Sleep(10 * time.Second)
		first.until(failover.GroupOffline, 0)
		set(types.Reboot, "node3", "site", "a")
		first.until(failover.GroupOnline, 3)
	})
}
