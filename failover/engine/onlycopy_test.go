package engine

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
)

// The primary of a stopped database is on the first node, and its synchronous standby on the second.
func TestCopyOnLostNodeDoesNotCount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := addRecordClone(newHastyWorld(t, 3), postgres.Type)
		w.edit(func(tx *registry.Tx, c *clonestore.Clone) error {
			c.Online = false
			record := `{"term":1,"primary":{"node":"node1","id":"a"},"standbys":[{"node":"node2","id":"b"}]}`
			return errors.Join(c.Write(tx), c.SetRecord(tx, record))
		})
		w.list[0].do(failover.Request{Kind: failover.RequestOfflineClone, Object: "db"})
		time.Sleep(time.Second)
		removeFirst := func() (refusal error) {
			w.edit(func(tx *registry.Tx, c *clonestore.Clone) error {
				refusal = CheckCopies(tx, c, 1)
				return nil
			})
			return refusal
		}
		if err := removeFirst(); err != nil {
			t.Fatalf("while the standby's node is up: %v", err)
		}
		w.list[1].die()
		time.Sleep(time.Minute)
		if err := removeFirst(); !errors.Is(err, ErrOnlyCopy) {
			t.Errorf("while the standby's node is down: %v", err)
		}
	})
}
