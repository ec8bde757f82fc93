package clustersim

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/schema"
	"clusd/internal/api/forecast"
	"clusd/internal/api/health"
	"clusd/internal/api/timing"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/admin"
)

// TestForecastsComeTrue makes a dry run of random actions, carries each out, and compares.
func TestForecastsComeTrue(t *testing.T) {
	t.Parallel()
	verbs := []sequence.Verb{
		sequence.Move, sequence.Move, sequence.Switchover, sequence.Drain, sequence.Undrain, sequence.Undrain, sequence.Offline, sequence.Online,
		sequence.Online, sequence.Maintain, sequence.Unmaintain, sequence.Unmaintain, sequence.KeepApart, sequence.KeepTogether, sequence.DropRule,
	}
	for seed := range fromEnvironment(t, "SEEDS", defaultSeeds/5) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 1))
				w := newWorld(t, sequence.Sequence{Shape: sequence.Shape{Nodes: 3 + int(seed%2), Witness: sequence.NoWitness, Timing: timing.Standard}})
				defer w.end()
				if err := w.form(); err != nil {
					t.Fatal(err)
				}
				for range 20 {
					w.compareForecast(t, w.withOperands(t, random, verbs[random.IntN(len(verbs))]))
				}
				w.compareForecast(t, w.withOperands(t, random, sequence.Evict))
			})
		})
	}
}

func (w *world) withOperands(t *testing.T, random *rand.Rand, verb sequence.Verb) func(*admin.Session) error {
	t.Helper()
	a := sequence.Action{Verb: verb, Group: 1 + random.IntN(sequence.Groups), Nodes: []int{1 + random.IntN(w.Nodes)}}
	t.Log(a)
	return func(s *admin.Session) error {
		switch verb { //nolint:exhaustive // the others take a node
		case sequence.KeepApart, sequence.KeepTogether, sequence.DropRule:
			return changeRule(s, verb)
		case sequence.Offline, sequence.Online, sequence.Maintain, sequence.Unmaintain:
			return actOnGroup(s, a)
		}
		return actOnNode(s, a, w.machines[a.Nodes[0]-1].name)
	}
}

func (w *world) compareForecast(t *testing.T, act func(*admin.Session) error) {
	t.Helper()
	want, f := w.groupsAtRest(t), forecast.New()
	predicted := w.asAdministrator(func(s *admin.Session, _ *process) error {
		got, err := s.DryRun(func() error { return act(s) })
		if err == nil {
			f = got
		}
		return err
	})
	if got := w.groups(t); !maps.Equal(got, want) {
		t.Fatalf("the dry run has changed %v into %v", want, got)
	}
	if err := w.asAdministrator(func(s *admin.Session, _ *process) error { return act(s) }); fmt.Sprint(err) != fmt.Sprint(predicted) {
		t.Fatalf("the answer is %v, but that of the dry run is %v", err, predicted)
	}
	for _, g := range f.Groups {
		if want[g.Name] = g.State + " on " + g.To; g.Why == "it would be deleted" {
			delete(want, g.Name)
		}
	}
	if got := w.groupsAtRest(t); !maps.Equal(got, want) {
		t.Fatalf("the groups are\n%v, but the forecast is\n%v", got, want)
	}
}

func (w *world) groupsAtRest(t *testing.T) map[string]string {
	t.Helper()
	time.Sleep(2 * w.Lease())
	return w.groups(t)
}

func (w *world) groups(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := w.asAdministrator(func(s *admin.Session, _ *process) error {
		groups, err := s.List(schema.ClassGroup)
		for _, g := range groups {
			g.Level = admin.LevelRead
			now, failed := s.GroupState(g.Object)
			all[g.Name], err = health.GroupStates[now.State]+" on "+now.Node, errors.Join(err, failed)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}
