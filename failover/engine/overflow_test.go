//go:build system || long

package engine

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// records counts the volatile records with a prefix.
func (m *machine) records(at string) (count int) {
	err := m.db.Local(func(tx *registry.Tx) error {
		for _, err := range tx.Volatiles(at) {
			if err != nil {
				return err
			}
			count++
		}
		return nil
	})
	if err != nil {
		m.w.t.Error(err)
	}
	return count
}

// addOffline creates a group of offline resources.
func addOffline(tx *registry.Tx, group string, count int) error {
	var members []string
	for i := range count {
		members = append(members, fmt.Sprint(group, "-", i))
		key, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\`+members[i], nil)
		if err = errors.Join(err, tx.SetString(key, schema.ValType, "Generic Application")); err != nil {
			return err
		}
	}
	key, _, err := tx.CreateKey(registry.Root, schema.KeyGroups+`\`+group, nil)
	return errors.Join(err, tx.SetStrings(key, schema.ValContains, members))
}

// A cold start creates more records than a command holds. The planner is lost while it unpacks
// them, and the next one finishes that.
func TestOverflow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const members = 100
		w := newHastyWorld(t, 1)
		m := w.list[0]
		w.group("g", "r1")
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		m.stop()
		for i := range registry.MaxCommandOps / members {
			w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error { return addOffline(tx, fmt.Sprint("many", i), members) }))
		}
		m.die()
		w.must(m.mon.Stop(t.Context()))

		var unpacks atomic.Int32
		w.set(func(p point) error {
			if p != onStep && p != beforeCommit || m.records(overflowAt) == 0 {
				return nil
			}
			if p == onStep {
				t.Error("the planner steps before the overflow is unpacked")
			} else if unpacks.Add(1) == 2 {
				return errors.New("the planner is lost")
			}
			return nil
		})
		m.start()
		m.ready()
		m.until(failover.GroupOnline, 1)
		time.Sleep(time.Second)
		got, left := m.records(resourcesAt+"many"), m.records(overflowAt)
		if got != registry.MaxCommandOps || left != 0 || unpacks.Load() < 3 {
			t.Errorf("%d resources have a record, and %d parts are left after %d attempts", got, left, unpacks.Load())
		}
		if running := m.mon.Running(); !slices.Contains(running, "r1") {
			t.Errorf("only %v run", running)
		}
	})
}
