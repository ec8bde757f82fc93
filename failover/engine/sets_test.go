package engine

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// A group whose provider set waits for application readiness starts when the provider's resource
// signals it.
func TestSignsOfLife(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("p", "r1")
		w.group("g", "r2")
		m := w.list[0]
		w.must(m.db.Update(t.Context(), w.who, func(tx *registry.Tx) error {
			set, _, err := tx.CreateKey(registry.Root, schema.KeyGroupSets+`\S`, nil)
			g, gerr := tx.OpenKey(registry.Root, schema.KeyGroups+`\g`)
			return errors.Join(err, gerr, tx.SetString(set, schema.ValName, "S"), tx.SetStrings(set, schema.ValGroups, []string{"p"}),
				tx.SetDWord(set, "StartupSetting", failover.SetReady), tx.SetString(g, schema.ValDependsOnSet, "S"))
		}))
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "p"})
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		for deadline := time.Now().Add(limit); !slices.Contains(m.mon.Running(), "r1") || m.waitsFor() != "it waits for group set S"; {
			if time.Now().After(deadline) {
				t.Fatalf("%v run, and g waits for %q", m.mon.Running(), m.waitsFor())
			}
			<-time.After(time.Millisecond)
		}
		m.mon.Say("r1", uint64(failover.SignHeartbeat|failover.SignReady))
		m.until(failover.GroupOnline, 1)
	})
}

// waitsFor returns what group g waits for before it starts.
func (m *machine) waitsFor() (reason string) {
	m.w.t.Helper()
	m.w.must(m.db.View(m.w.t.Context(), func(tx *registry.Tx) error {
		g, err := m.e.ViewGroup(tx, "g")
		if g != nil && g.Start != nil {
			reason = g.Start.Reason
		}
		return err
	}))
	return reason
}

// A suspect node gets no group while another node is available. A group that must go there starts
// when the lease is renewed.
func TestDoubtfulNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.group("g", "r1")
		m := w.list[0]
		doubt := func(node uint32) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.doubtful = node
		}
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 0)
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 1})
		m.until(failover.GroupOnline, 1)
		doubt(2)
		m.do(failover.Request{Kind: failover.RequestMoveGroup, Object: "g"})
		m.until(failover.GroupOnline, 3)
		m.do(failover.Request{Kind: failover.RequestMoveGroupTo, Object: "g", Node: 2})
		m.until(failover.GroupOffline, 2)
		doubt(0)
		m.until(failover.GroupOnline, 2)
	})
}

// A resource that reports an embedded failure is restarted, which is the default
// EmbeddedFailureAction.
func TestEmbeddedFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.group("g", "r")
		m := w.list[0]
		m.do(failover.Request{Kind: failover.RequestOnlineGroup, Object: "g"})
		m.until(failover.GroupOnline, 1)
		m.mon.Say("r", uint64(failover.SignEmbedded))
		for deadline := time.Now().Add(limit); len(m.told()) < 3; <-time.After(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("done: %v", m.told())
			}
		}
		m.until(failover.GroupOnline, 1)
		if got := m.told(); !slices.Equal(got, []string{"2 r", "4 r", "2 r"}) {
			t.Errorf("done: %v", got)
		}
	})
}
