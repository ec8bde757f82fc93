package engine

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/resmon/types/stonith"
)

// The prediction follows the database on every node, and knows of types, disks and fencing devices.
func TestLosses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		first := w.list[0]
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			for _, m := range w.list {
				snapshot, err := m.e.Health(t.Context())
				losses := snapshot.Losses
				got := ""
				for _, l := range losses {
					for _, c := range l.Groups {
						got += fmt.Sprint(c.Group, " ", c.Cause)
					}
				}
				if got != want || len(losses) != 2 || err != nil {
					t.Fatalf("node %d: want %q, got %+v, %v", m.id, want, losses, err)
				}
			}
		}
		set := func(path string, f func(tx *registry.Tx, key registry.KeyID) error) {
			t.Helper()
			w.must(first.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
				key, _, err := tx.CreateKey(registry.Root, path, nil)
				return errors.Join(err, f(tx, key))
			}))
		}
		list := func(path, name string, values ...string) {
			t.Helper()
			set(path, func(tx *registry.Tx, key registry.KeyID) error { return tx.SetStrings(key, name, values) })
		}
		text := func(path, name, value string) {
			t.Helper()
			set(path, func(tx *registry.Tx, key registry.KeyID) error { return tx.SetString(key, name, value) })
		}
		const resource, device = schema.KeyResources + `\r1`, schema.KeyResources + `\power`
		expect("")
		w.group("g", "r1")
		first.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		first.settle(2)
		expect("")
		first.do(failover.Request{Kind: failover.RequestPauseNode, Node: 1})
		expect("g paused")
		first.do(failover.Request{Kind: failover.RequestResumeNode, Node: 1})
		list(resource, schema.ValPossibleOwners, "2")
		expect("g owners")
		list(resource, schema.ValPossibleOwners, "1", "2")
		list(schema.KeyResourceTypes+`\Generic Application`, schema.ValPossibleNodes, "2")
		expect("g type")
		text(resource, schema.ValType, "ocf:heartbeat:Filesystem")
		expect("g disk")
		text(device, schema.ValName, "power")
		text(device, schema.ValType, "stonith:fence_ipmilan")
		list(device+`\`+schema.KeyParameters, stonith.Plugs, "NODE2")
		set(device, func(tx *registry.Tx, key registry.KeyID) error { return tx.SetDWord(key, schema.ValPersistentState, 1) })
		expect("")
		text(device, schema.ValType, "stonith:fence_sbd") // as an earlier release may have stored it
		expect("g disk")
		text(resource, schema.ValType, "ocf:heartbeat:IPaddr2")
		expect("")
		set(schema.KeyGroups+`\g\`+schema.KeyParameters, func(tx *registry.Tx, key registry.KeyID) error {
			return tx.SetDWord(key, failover.ValueWaitForPowerOff, 1)
		})
		expect("g disk")
		text(device, schema.ValType, "stonith:fence_ipmilan")
		expect("")
	})
}
