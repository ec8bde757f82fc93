package engine

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/units"
	"clusd/resmon"
)

// runUnits makes a node say that every unit runs there, with some dependents.
func (m *machine) runUnits(dependents ...string) {
	m.mon.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		var request units.SurveyRequest
		m.w.must(json.Unmarshal(r.In, &request))
		answer := units.Survey{Found: map[string]units.State{}}
		for _, name := range request.Names {
			answer.Found[name] = units.State{Main: name, Running: []string{name}, Dependents: dependents}
		}
		out, err := json.Marshal(answer)
		m.w.must(err)
		return out, 0
	})
}

// wantUnitWarnings compares the warnings about units in the dry run of a new name, if any, and of
// some requests.
func (w *world) wantUnitWarnings(service string, requests []failover.Request, want ...string) {
	w.t.Helper()
	ctx := w.t.Context()
	d, err := w.list[0].e.BeginDryRun(ctx)
	w.must(err)
	if service != "" {
		w.must(d.Update(ctx, w.who, func(tx *registry.Tx) error {
			key, missing := tx.OpenKey(registry.Root, schema.KeyResources+`\r1\`+schema.KeyParameters)
			return errors.Join(missing, tx.SetString(key, units.PropertyName, service))
		}))
	}
	for _, r := range requests {
		_, _, _, err = d.DoExplained(ctx, w.who, r)
		w.must(err)
	}
	f, err := d.Forecast(ctx)
	w.must(err)
	got := slices.DeleteFunc(f.Summary.Warnings, func(text string) bool { return strings.Contains(text, "lose its protection") })
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		w.t.Errorf("the warnings are %q, want %q", got, want)
	}
}

func TestForecastNamesUnits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		owner, standby := w.list[0], w.list[1]
		w.group("g", "r1")
		w.service("a")
		start := []failover.Request{online("g")}
		stop := []failover.Request{{Kind: failover.RequestOfflineGroup, Object: "g"}}
		w.wantUnitWarnings("", start) // the nodes answer as an earlier release does

		owner.runUnits()
		standby.runUnits("shop.service")
		w.wantUnitWarnings("", start,
			`The start of resource "r1" would stop the copy on NODE2: a.service.`,
			"The stop of a.service on NODE2 would also stop shop.service.")
		w.wantUnitWarnings("b", nil, `Resource "r1" would reserve b.service on NODE1`, `Resource "r1" would reserve b.service on NODE2`)
		w.wantUnitWarnings("a.service", nil)

		owner.do(online("g"))
		owner.until(failover.GroupOnline, 1)
		w.wantUnitWarnings("", stop)
		owner.runUnits("till.service")
		w.wantUnitWarnings("", stop, "The stop of a.service on NODE1 would also stop till.service.")
		owner.mon.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return nil, 5 })
		w.wantUnitWarnings("", stop, "Further units may stop on NODE1: it has not answered.")
	})
}

// A stored resource of a needed unit starts and moves. Status reports it, and so does the forecast
// of its stop.
func TestStoredNeededUnit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		owner := w.list[0]
		w.group("g", "r1")
		w.service("ssh")
		owner.do(online("g"))
		owner.until(failover.GroupOnline, 1)
		if _, lines := owner.report(); !strings.Contains(lines, string(health.UnitNeeded)+`: resource "r1" has ssh.service`) {
			t.Errorf("the findings are %q", lines)
		}
		w.wantUnitWarnings("", []failover.Request{{Kind: failover.RequestMoveGroup, Object: "g"}})
		w.wantUnitWarnings("", []failover.Request{{Kind: failover.RequestOfflineGroup, Object: "g"}},
			`Take care: without resource "r1", ssh.service is stopped on all nodes`)
	})
}
