package eventhook

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/cluster/alertstore"
	"clusd/internal/testkit/testnode"
)

func TestDebouncer(t *testing.T) {
	// Each character is a check that finds a warning, a critical problem or nothing.
	for checks, want := range map[string]string{
		"ww............ww":      "",
		"wwwwww............":    "2 warning, 17 info",
		"w.w.w.w...........w.w": "4 warning",
		"wwwcwcwc":              "2 warning, 3 error",
		"ccc............ccc":    "2 error, 14 info, 17 error",
	} {
		d, open := debouncer{}, announced{}
		var got []string
		for i, c := range checks {
			var problems []health.Problem
			if severity := map[rune]health.Severity{'w': health.Warning, 'c': health.Critical}[c]; severity != "" {
				problems = []health.Problem{{Kind: health.NodeDown, Severity: severity, Text: strconv.Itoa(i)}}
			}
			for _, e := range d.step(open, problems) {
				open.apply(e)
				got = append(got, fmt.Sprint(i, " ", e.Severity))
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", checks, got, want)
		}
	}
}

// Many failed groups make few events. A condition stays one problem while its reporter changes.
func TestNoFlood(t *testing.T) {
	var facts health.Snapshot
	for i := range 1000 {
		facts.Groups = append(facts.Groups, health.Group{ID: strconv.Itoa(i), State: "Failed"})
	}
	d, open := debouncer{}, announced{}
	events := 0
	for i := range 3 * checksToEnd {
		facts.Nodes = []health.Node{{ID: strconv.Itoa(i), Conditions: []health.Condition{
			{Kind: health.TaskFailing, Text: "one"}, {Kind: health.TaskFailing, Text: "another"},
		}}}
		for _, e := range d.step(open, health.Assess(facts).Problems) {
			open.apply(e)
			events++
		}
	}
	if want := maxOfKind + 1 + 2; events != want {
		t.Errorf("%d events, want %d", events, want)
	}
}

func TestProblemsAcrossLeaders(t *testing.T) {
	db := testnode.OpenDB(t)
	r, events := collector(t, "ops")
	r.ProblemsOnly = true
	testnode.Update(t, db, func(tx *registry.Tx) error { return alertstore.Set(tx, r) })
	s := Start(t.Context(), Config{DB: db, Node: "N1"})
	defer s.Stop()
	lead := func(facts health.Snapshot, err error) {
		w := s.newProblemWatch(func(context.Context) ([]health.Problem, error) { return health.Assess(facts).Problems, err })
		for range checksToEnd {
			w.check()
		}
	}
	expect := func(want string) Event {
		e := receive(t, events)
		if got := e.Cluster + " " + e.Kind + ": " + e.Text; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		return e
	}
	testnode.Update(t, db, func(tx *registry.Tx) error { return tx.SetVolatile(resourceRecord+"r", []byte(`{"FailedAt":1}`)) })
	down := health.Snapshot{Nodes: []health.Node{{ID: "2", Name: "N2", State: "Down"}}}
	lead(down, nil)
	began := expect(`C1 problem: node "N2" is Down`)
	lead(health.Snapshot{Node: "N1", NoQuorum: true}, nil)
	expect("C1 problem: no quorum on N1")
	lead(health.Snapshot{}, errors.New("stalled"))
	expect("C1 problem: problems cannot be announced on N1")
	lead(down, nil)
	lead(health.Snapshot{}, nil)
	if ended := expect(`C1 problem-ended: ended: node "N2" is Down`); ended.Key != began.Key || ended.ID == began.ID {
		t.Errorf("%+v ends %+v", ended, began)
	}
}
