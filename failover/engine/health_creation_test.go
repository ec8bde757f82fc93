package engine

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// objects publishes the report of an instance that has no score.
func (w *recordWorld) objects(i int, state postgres.State) {
	w.set(i, map[string]*string{types.ObjectionPrefix + "db": new("not yet"), postgres.ReportAttribute("Db"): new(postgres.Report{State: state}.Encode())})
}

// judged returns the verdict once the cluster has settled.
func (w *recordWorld) judged() health.Report {
	time.Sleep(time.Second)
	s, err := w.list[0].e.Health(w.t.Context())
	w.must(err)
	return health.Assess(s)
}

// A new database is a note until all instances report that they are in sync. Data that it finds
// ends that early.
func TestHealthOfNewDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		want := func(creating bool) {
			t.Helper()
			r := w.judged()
			if r.Well != creating || slices.ContainsFunc(r.Notes, func(p health.Problem) bool { return p.Kind == health.BeingCreated }) != creating {
				t.Fatalf("problems %q, notes %q", health.Lines(r.Problems), health.Lines(r.Notes))
			}
		}
		record := func(r rule.Record) {
			text, err := json.Marshal(r)
			w.must(err)
			w.edit(func(tx *registry.Tx, c *clonestore.Clone) error { return c.SetRecord(tx, string(text)) })
		}
		w.objects(0, postgres.Starting)
		w.objects(1, postgres.Empty)
		want(false) // as after forced quorum
		w.edit(func(tx *registry.Tx, c *clonestore.Clone) error { return c.MarkNew(tx) })
		want(true)
		w.objects(0, postgres.Waiting)
		want(false)
		record(rule.Record{Term: 1})
		want(true)
		record(rule.Record{Term: 1, Standbys: []rule.Member{{Node: "node2"}}})
		want(true) // the reports lag behind the record
		report := func(i int, r postgres.Report) {
			w.set(i, map[string]*string{postgres.ReportAttribute("Db"): new(r.Encode())})
		}
		report(0, postgres.Report{State: postgres.Primary})
		report(1, postgres.Report{State: postgres.Streaming})
		want(true)
		report(1, postgres.Report{State: postgres.Streaming, Synchronous: true})
		want(false)

		w.edit(func(tx *registry.Tx, c *clonestore.Clone) error { return c.MarkNew(tx) })
		want(true)
		record(rule.Record{Term: 2})
		want(false)
	})
}

func TestSimultaneousReportsEndCreation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		reports := []postgres.Report{{State: postgres.Primary}, {State: postgres.Streaming, Synchronous: true}}
		for round := range 5 {
			w.objects(0, postgres.Starting)
			w.objects(1, postgres.Empty)
			w.edit(func(tx *registry.Tx, c *clonestore.Clone) error { return c.MarkNew(tx) })
			var wg sync.WaitGroup
			for i, r := range reports {
				wg.Go(func() { w.set(i, map[string]*string{postgres.ReportAttribute("Db"): new(r.Encode())}) })
			}
			wg.Wait()
			if slices.ContainsFunc(w.judged().Notes, func(p health.Problem) bool { return p.Kind == health.BeingCreated }) {
				t.Fatalf("the creation has not ended in round %d", round)
			}
		}
	})
}

func TestForcedPromotionIsAdvisedLast(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newRecordWorld(t)
		for _, c := range []struct {
			first, second postgres.State
			advised       bool
		}{
			{postgres.Empty, postgres.Empty, false},
			{postgres.Waiting, postgres.Starting, false},
			{postgres.Waiting, postgres.Waiting, true},
			{postgres.Starting, postgres.Empty, false},
			{postgres.Waiting, postgres.Empty, true},
		} {
			w.objects(0, c.first)
			w.objects(1, c.second)
			text := strings.Join(health.Lines(w.judged().Problems), "\n")
			if !strings.Contains(text, "lacks its primary") || strings.Contains(text, "clusctl clone promote") != c.advised {
				t.Errorf("%s and %s: %s", c.first, c.second, text)
			}
		}
	})
}
