package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine/fakemon"
	"clusd/resmon"
)

// The poll intervals of a type reach its running resources at once.
func TestTypeIntervalsReachRunningResources(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.list[0]
		w.group("g", "r")
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 0)
		configured := make(chan resmon.Resource, 100)
		m.mon.Script(func(c resmon.Command) (b fakemon.Behaviour) {
			if c.Kind == resmon.Configure && c.Resource.IsAlive == time.Second {
				configured <- c.Resource
			}
			return b
		})
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, _, err := tx.CreateKey(registry.Root, schema.KeyResourceTypes+`\generic application`, nil)
			return errors.Join(err, tx.SetDWord(key, schema.ValLooksAlive, 300), tx.SetDWord(key, schema.ValIsAlive, 1000))
		}))
		select {
		case r := <-configured:
			if r.ID != "r" || r.LooksAlive != 300*time.Millisecond {
				t.Errorf("%+v", r)
			}
		case <-time.After(limit):
			t.Error("the monitor has not received the intervals")
		}
	})
}
