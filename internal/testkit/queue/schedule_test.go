package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pretender is a worker whose jobs take their cost in virtual time. Those whose names begin with "bad"
// fail, and those that begin with "old" have passed earlier. Those that begin with "slow" report three
// times their CPU time, and those that begin with "fast" a third.
type pretender struct {
	began  time.Time
	mu     sync.Mutex
	starts map[string]float64 // in seconds
}

func (p *pretender) recall(o *outcome) bool { return strings.HasPrefix(o.name, "old") }
func (p *pretender) report(*outcome)        {}

func (p *pretender) run(ctx context.Context, o *outcome) {
	p.mu.Lock()
	if _, again := p.starts[o.name]; again {
		panic(o.name + " runs twice")
	}
	p.starts[o.name] = time.Since(p.began).Seconds()
	p.mu.Unlock()
	o.CPU = time.Duration(o.cost.cpu * float64(time.Second))
	switch {
	case strings.HasPrefix(o.name, "slow"):
		o.CPU *= 3
	case strings.HasPrefix(o.name, "fast"):
		o.CPU /= 3
	}
	select {
	case <-ctx.Done():
		o.Failures = []string{"killed"}
	case <-time.After(time.Duration(o.cost.seconds) * time.Second):
		if strings.HasPrefix(o.name, "bad") {
			o.Failures = []string{"wrong"}
		}
	}
}

// pretend runs jobs on 1.8 cores, and returns the start and the final state of each.
func pretend(t *testing.T, s scheduler, jobs ...*job) (starts map[string]float64, states map[string]state) {
	t.Helper()
	states = map[string]state{}
	synctest.Test(t, func(t *testing.T) {
		p := &pretender{began: time.Now(), starts: map[string]float64{}}
		s.worker, s.capacity = p, 1.8
		for _, o := range s.run(t.Context(), jobs) {
			states[o.name] = o.state
		}
		starts = p.starts
	})
	return starts, states
}

func costing(name string, seconds, cores float64, needs ...*job) *job {
	return &job{name: name, cost: cost{seconds, seconds * cores}, needs: needs}
}

func inLane(l lane, j *job) *job {
	j.lane = l
	return j
}

func wantMap[V comparable](t *testing.T, got, want map[string]V) {
	t.Helper()
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAdmission(t *testing.T) {
	starts, _ := pretend(t, scheduler{},
		costing("first", 10, 1), costing("second", 10, 1), costing("small", 30, 0.5), costing("too big", 5, 3),
		inLane(laneCompile, costing("vet", 7, 2)), inLane(laneCompile, costing("lint", 7, 2)), inLane(laneVirtual, costing("simulation", 7, 2)))
	wantMap(t, starts, map[string]float64{"first": 0, "small": 0, "second": 10, "too big": 30, "vet": 0, "lint": 7, "simulation": 0})
}

// A job that computes for half of its time does so for three quarters on a machine with a third of
// the speed. A fast machine admits no more than the recorded costs allow.
func TestAdmissionFollowsTheMachine(t *testing.T) {
	for first, want := range map[string]map[string]float64{
		"slow":   {"a": 600, "b": 600, "c": 610, "d": 610},
		"normal": {"a": 600, "b": 600, "c": 600, "d": 610},
		"fast":   {"a": 600, "b": 600, "c": 600, "d": 610},
	} {
		starts, _ := pretend(t, scheduler{}, costing(first, 600, 1.8),
			costing("a", 10, 0.5), costing("b", 10, 0.5), costing("c", 10, 0.5), costing("d", 10, 0.5))
		delete(starts, first)
		wantMap(t, starts, want)
	}
}

// Only a job that has passed with a recorded cost says how fast the machine is.
func TestPaceIgnoresGuesses(t *testing.T) {
	unknown := &job{name: "slow and new", cost: unknownCost}
	for _, first := range []*job{unknown, inLane(laneCompile, costing("slow compiler", 30, 2))} {
		starts, _ := pretend(t, scheduler{}, first,
			costing("a", 10, 0.6, first), costing("b", 10, 0.6, first), costing("c", 10, 0.55, first))
		wantMap(t, starts, map[string]float64{first.name: 0, "a": 30, "b": 30, "c": 30})
	}
}

func TestRandomJobsNeverOverloadTheMachine(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var jobs []*job
		for i := range 60 {
			j := costing(fmt.Sprint(i), float64(1+random.IntN(40)), 1.8*random.Float64()*random.Float64())
			if i > 0 && random.IntN(4) == 0 {
				j.needs = []*job{jobs[random.IntN(i)]}
			}
			jobs = append(jobs, j)
		}
		starts, states := pretend(t, scheduler{}, jobs...)
		for _, j := range jobs {
			now, load := starts[j.name], 0.0
			for _, other := range jobs {
				if start := starts[other.name]; start <= now && now < start+other.cost.seconds {
					load += other.load(1)
				}
			}
			early := len(j.needs) > 0 && now < starts[j.needs[0].name]+j.needs[0].cost.seconds
			if load > 1.8001 || early || states[j.name] != passed {
				t.Fatalf("seed %d, job %s: load %.2f, before its need %t, state %d", seed, j.name, load, early, states[j.name])
			}
		}
	}
}

func TestFailureStopsOnlyWhatNeedsIt(t *testing.T) {
	build := costing("bad build", 1, 1)
	compile := costing("compile", 1, 1, build)
	_, states := pretend(t, scheduler{}, build, compile, costing("test", 1, 1, compile), costing("other", 5, 1), costing("old", 1, 1))
	wantMap(t, states, map[string]state{"bad build": failed, "compile": notRun, "test": notRun, "other": passed, "old": passedEarlier})
}

func TestFailedGateEndsTheRun(t *testing.T) {
	gate := inLane(laneCompile, costing("bad lint", 5, 1))
	gate.gate = true
	_, states := pretend(t, scheduler{}, gate, costing("quick", 1, 1), costing("slow", 60, 1), costing("late", 1, 1))
	wantMap(t, states, map[string]state{"bad lint": failed, "quick": passed, "slow": interrupted, "late": notRun})
}

func TestSlice(t *testing.T) {
	build := inLane(laneCompile, costing("build", 500, 1))
	build.prepares = true
	starts, states := pretend(t, scheduler{slice: time.Minute}, build,
		costing("oldest", 1, 1, build), costing("a", 40, 1, build), costing("b", 40, 1, build), costing("c", 15, 1, build))
	wantMap(t, starts, map[string]float64{"build": 0, "a": 500, "c": 540})
	if states["b"] != leftOver {
		t.Errorf("b has the state %d", states["b"])
	}
	starts, _ = pretend(t, scheduler{slice: time.Minute}, costing("longer than the slice", 600, 1), costing("next", 1, 1))
	wantMap(t, starts, map[string]float64{"longer than the slice": 0})
}

func TestOrder(t *testing.T) {
	history := map[string]record{
		"failed": {result: result{tally: tally{Failures: []string{"wrong"}}}, LastPass: time.Unix(9, 0)},
		"long":   {LastPass: time.Unix(8, 0)},
		"short":  {LastPass: time.Unix(7, 0)},
	}
	for slice, want := range map[bool][]string{false: {"failed", "long", "new", "short"}, true: {"failed", "new", "short", "long"}} {
		jobs := []*job{costing("short", 2, 1), costing("new", 5, 1), costing("long", 9, 1), costing("failed", 1, 1)}
		sortJobs(jobs, history, slice)
		if got := namesOf(jobs); !slices.Equal(got, want) {
			t.Errorf("slice %t: %q, want %q", slice, got, want)
		}
	}
}

func namesOf(jobs []*job) (names []string) {
	for _, j := range jobs {
		names = append(names, j.name)
	}
	return names
}
