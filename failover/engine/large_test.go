package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/resmon"
)

// A request whose plan is too large for a command is refused, and blocks no other input.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		var members []string
		for i := range 10 {
			members = append(members, fmt.Sprint("r", i))
		}
		w.group("g", members...)
		m := w.list[0]
		code, err := m.e.Do(t.Context(), w.who, failover.Request{Kind: failover.RequestOnlineGroup, Object: "g", Input: make([]byte, 320<<10)})
		if err != nil || code != codeInternal {
			t.Errorf("code %d, %v", code, err)
		}
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
	})
}

// A move continues without its buffer if the copies for all members make the plan too large.
func TestTooLargeLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		var members []string
		for i := range 10 {
			members = append(members, fmt.Sprint("r", i))
		}
		w.group("g", members...)
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1})
		begun := m.hold(members[len(members)-1])
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		<-begun
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2, Flags: failover.MoveQueue, Input: make([]byte, 320<<10)})
		m.mon.Release()
		m.until(failover.GroupOnline, 2)
		if slices.ContainsFunc(w.list[1].mon.Done(), func(c resmon.Command) bool { return c.In != nil }) {
			t.Error("the buffer was there after all")
		}
	})
}

// Very long key names and values do not block planning.
func TestLongNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r1")
		w.group(strings.Repeat("\u7fa4", 84))
		m := w.list[0]
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			key, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\g`)
			if err != nil {
				return err
			}
			return tx.SetString(key, schema.ValName, strings.Repeat("g", registry.MaxVolatileSize-1))
		}))
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
	})
}
