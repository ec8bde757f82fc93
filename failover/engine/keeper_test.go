package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

// recordWorld has a clone with a record on two nodes. Its stored settings contradict its type.
type recordWorld struct {
	*world
	views     [2]agentView
	instances [2]string
}

func newRecordWorld(t *testing.T) *recordWorld {
	t.Helper()
	return addRecordClone(newWorld(t, 2), postgres.Type)
}

func addRecordClone(base *world, kind string) *recordWorld {
	base.t.Helper()
	w := &recordWorld{world: base}
	w.update(func(tx *registry.Tx) error {
		c := &clonestore.Clone{Name: "Db", Type: kind, Nodes: []uint32{1, 2}, PromotedMax: 1, Notify: true, Online: true}
		return errors.Join(c.AddSet(tx), c.AddRole(tx), c.Write(tx), c.SetPromoteByScore(tx, false))
	})
	w.list[0].untilClone("node1 node2")
	w.edit(func(_ *registry.Tx, c *clonestore.Clone) error {
		for i, m := range w.list[:2] {
			w.views[i], w.instances[i] = agentView{m.e}, c.Instances[i].Resource
		}
		return nil
	})
	return w
}

func (w *recordWorld) update(fn func(*registry.Tx) error) {
	w.t.Helper()
	w.must(w.list[0].db.Update(w.t.Context(), w.who, fn))
}

func (w *recordWorld) edit(fn func(*registry.Tx, *clonestore.Clone) error) {
	w.t.Helper()
	w.update(func(tx *registry.Tx) error {
		c, err := clonestore.Find(tx, "db")
		if err != nil {
			return err
		}
		return fn(tx, c)
	})
}

func (w *recordWorld) seenBy(i int) *types.CloneView {
	w.t.Helper()
	v, err := w.views[i].ViewClone(w.t.Context(), w.instances[i])
	w.must(err)
	return v
}

func (w *recordWorld) swap(i int, old, next string) error {
	return w.views[i].SwapRecord(w.t.Context(), w.instances[i], old, next)
}

func (w *recordWorld) set(i int, values map[string]*string) {
	w.t.Helper()
	w.must(w.views[i].SetAttributes(w.t.Context(), w.instances[i], values))
}

func TestSwapRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		record := ""
		for round := range 10 {
			var errs [2]error
			var wg sync.WaitGroup
			for i := range errs {
				wg.Go(func() { errs[i] = w.swap(i, record, fmt.Sprint(round, i)) })
			}
			wg.Wait()
			winner := slices.Index(errs[:], nil)
			if winner < 0 || !errors.Is(errs[1-winner], types.ErrRecordChanged) || w.seenBy(1-winner).Record != fmt.Sprint(round, winner) {
				t.Fatalf("round %d: %v", round, errs)
			}
			w.must(w.swap(winner, record, fmt.Sprint(round, winner))) // repeated
			record = fmt.Sprint(round, winner)
		}
		if w.swap(0, record, strings.Repeat("x", clonestore.MaxRecordBytes+1)) == nil {
			t.Error("a record above the limit was stored")
		}
		if err := w.views[0].SwapRecord(t.Context(), w.instances[1], record, "x"); !errors.Is(err, types.ErrNoClone) {
			t.Errorf("for another node's instance: %v", err)
		}
		w.edit(func(tx *registry.Tx, c *clonestore.Clone) error { return c.Write(tx) })
		if got := w.seenBy(1).Record; got != record {
			t.Errorf("after a change of the clone, the record is %q", got)
		}
		w.edit(func(tx *registry.Tx, c *clonestore.Clone) error { return c.Delete(tx) })
		if err := w.swap(0, "", "x"); !errors.Is(err, types.ErrNoClone) {
			t.Errorf("for a deleted clone: %v", err)
		}
		w.update(func(tx *registry.Tx) error {
			return tx.EachHidden(registry.HiddenCloneRecord, func(name string, _ []byte) error { return fmt.Errorf("%s is left", name) })
		})
	})
}

func TestViewOfClone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		one := w.list[0]
		w.set(1, map[string]*string{"Objection-Db": new("it waits for node1"), "other": new("x")})
		time.Sleep(time.Second)
		w.must(one.db.View(t.Context(), func(tx *registry.Tx) error {
			l, err := ViewClone(tx, "db")
			if l.Objections[2] != "it waits for node1" || l.Active != nil {
				t.Errorf("the planner has %+v", l)
			}
			return err
		}))

		one.do(failover.Request{Kind: failover.RequestNamePrimary, Object: "db", Node: 2})
		one.untilClone("node1 node2*")
		v := w.seenBy(0)
		if p := v.Peers[1]; v.Named != "node2" || v.Peers[0].Role || !p.Role || !p.Up || p.Name != "NODE2" || p.Node != "node2" ||
			slices.Index(p.Addresses, w.list[1].host()) != 0 ||
			!maps.Equal(p.Attributes, map[string]string{"objection-db": "it waits for node1"}) {
			t.Errorf("the view is %+v", v)
		}
		w.set(1, map[string]*string{"objection-db": nil, "master-db": new("1000")})
		time.Sleep(time.Second)
		if v = w.seenBy(1); v.Named != "" || !v.Peers[1].Role || len(v.Peers[1].Attributes) != 1 {
			t.Errorf("with a score, the view is %+v", v)
		}
	})
}

// An instance reports often. Neither that nor the record gives the planner work.
func TestReportsCauseNoPlan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		version := func() (n uint64) {
			time.Sleep(time.Second)
			w.must(w.list[0].db.View(t.Context(), func(tx *registry.Tx) error {
				p, err := peek[plan](tx, planRecord)
				n = p.Version
				return err
			}))
			return n
		}
		before, report := version(), map[string]*string{}
		for i := range 5 {
			report[postgres.ReportAttribute("Db")] = new(fmt.Sprint(i, strings.Repeat("x", 2<<10)))
			w.set(0, report)
		}
		w.must(w.swap(0, "", "x"))
		applied := w.list[0].db.Applied()
		if w.set(0, report); w.list[0].db.Applied() != applied {
			t.Error("an unchanged report was written")
		}
		if after := version(); after != before {
			t.Errorf("the plan went from version %d to %d", before, after)
		}
	})
}

func TestNamesForCertificates(t *testing.T) {
	t.Parallel()
	for want, p := range map[string]types.Provider{
		"2001:db8::1":       {Type: "IPv6 Address", Properties: types.Properties{"Address": "2001:DB8::1"}},
		"db db.example.com": {Type: "Network Name", Properties: types.Properties{"Name": "DB", "DnsZone": "example.com."}},
		"":                  {Type: "IP Address", Properties: types.Properties{"Address": "0.0.0.0"}},
	} {
		if got := strings.Join(namesOf(p), " "); got != want {
			t.Errorf("%+v has the names %q", p, got)
		}
	}
}

func TestAddressesOfAgents(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]int{"ocf:heartbeat:IPaddr2": 1, "ocf:heartbeat:portblock": 0} {
		if got := addressesOf(types.Provider{Type: kind, Properties: types.Properties{"ip": "192.0.2.9"}}); len(got) != want {
			t.Errorf("%s has the addresses %v", kind, got)
		}
	}
}
