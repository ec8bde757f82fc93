package update

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/health"
	"clusd/opnums/client"
)

const bootTime = 3 * time.Second

// fake is a cluster of the nodes A, B and C in virtual time. It fails the test if a node is drained
// or resumed while a reboot is due elsewhere or there.
type fake struct {
	t       *testing.T
	command func(node string) error // called with mu held
	edit    func(*Status)
	fault   func() error // consulted before and after each call

	mu       sync.Mutex
	nodes    map[string]*fakeNode
	forecast client.Forecast
	record   []byte
	ran      string // the nodes for which the command ran
}

type fakeNode struct {
	Node
	paused bool
	boots  []time.Time // the beginnings of unfinished reboots
}

func scenario(t *testing.T, name string, test func(*fake)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{t: t, nodes: map[string]*fakeNode{"A": {}, "B": {}, "C": {}}}
			f.repair()
			test(f)
		})
	})
}

// repair ends all injected faults, and makes the command request a reboot.
func (f *fake) repair() {
	f.edit, f.fault = func(*Status) {}, func() error { return nil }
	f.command = func(node string) error { return f.reboot(node, time.Second) }
}

func (f *fake) reboot(node string, delay time.Duration) error {
	f.nodes[node].boots = append(f.nodes[node].boots, time.Now().Add(delay))
	return nil
}

func (f *fake) call(ctx context.Context, fn func()) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := errors.Join(f.fault(), ctx.Err()); err != nil {
		return err
	}
	for _, n := range f.nodes {
		for len(n.boots) > 0 && time.Since(n.boots[0]) >= bootTime {
			n.CameUp, n.boots = n.boots[0].Add(bootTime), n.boots[1:]
		}
		switch {
		case len(n.boots) > 0 && time.Since(n.boots[0]) >= 0:
			n.State = stateDown
		case n.paused:
			n.State = statePaused
		default:
			n.State = stateUp
		}
	}
	fn()
	return errors.Join(f.fault(), ctx.Err())
}

func (f *fake) Status(ctx context.Context) (*Status, error) {
	s := &Status{}
	return s, f.call(ctx, func() {
		var facts health.Snapshot
		s.Nodes = slices.Sorted(maps.Keys(f.nodes))
		for _, name := range s.Nodes {
			facts.Nodes = append(facts.Nodes, health.Node{Name: name, State: f.nodes[name].State, KeepsQuorum: true})
			if f.nodes[name].State == stateDown {
				s.Down = append(s.Down, name)
			}
		}
		verdict := health.Assess(facts)
		s.Problems, s.Survives = verdict.Problems, verdict.Survives
		f.edit(s)
	})
}

func (f *fake) Node(ctx context.Context, name string) (n Node, err error) {
	err = f.call(ctx, func() { n = f.nodes[name].Node })
	return n, err
}

func (f *fake) ForecastDrain(context.Context, string) (*client.Forecast, error) {
	return &f.forecast, nil
}

func (f *fake) Drain(ctx context.Context, node string) error {
	return f.call(ctx, func() {
		for name, n := range f.nodes {
			if name != node && len(n.boots) > 0 {
				f.t.Errorf("%s is drained before %s has rebooted", node, name)
			}
		}
		f.nodes[node].paused, f.nodes[node].Drain = true, "2"
	})
}

func (f *fake) Resume(ctx context.Context, node string) error {
	return f.call(ctx, func() {
		if len(f.nodes[node].boots) > 0 {
			f.t.Errorf("%s is resumed before it has rebooted", node)
		}
		f.nodes[node].paused, f.nodes[node].Drain = false, drainNone
	})
}

func (f *fake) Record(ctx context.Context) (data []byte, err error) {
	err = f.call(ctx, func() { data = f.record })
	return data, err
}

func (f *fake) SwapRecord(ctx context.Context, old, data []byte) error {
	conflict := errors.New("conflict")
	err := f.call(ctx, func() {
		if sameRecord(f.record, old) {
			f.record, conflict = data, nil
		}
	})
	return errors.Join(err, conflict)
}

func (f *fake) update(o Options) *Update {
	o.Timeout = 5 * time.Minute
	command := func(_ context.Context, node string) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if !f.nodes[node].paused {
			f.t.Errorf("the command runs for %s, which is not paused", node)
		}
		f.ran += node
		return f.command(node)
	}
	return &Update{Options: o, Cluster: f, Command: command, Progress: func(string) {}, Machine: "desk", Owner: "alice"}
}

func (f *fake) planned(o Options) *Update {
	f.t.Helper()
	u := f.update(o)
	if _, err := u.Plan(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	return u
}

func (f *fake) run(o Options) error {
	u := f.update(o)
	if _, err := u.Plan(f.t.Context()); err != nil {
		return err
	}
	return u.Run(f.t.Context())
}

// want checks a part of the error's message, the commands so far, and the paused nodes.
func (f *fake) want(err error, message, ran, paused string) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if (err == nil) != (message == "") || err != nil && !strings.Contains(err.Error(), message) {
		f.t.Fatalf("got the error %v, want %q", err, message)
	}
	if f.ran != ran {
		f.t.Errorf("the command ran for %q, want %q", f.ran, ran)
	}
	for name, n := range f.nodes {
		if n.paused != strings.Contains(paused, name) {
			f.t.Errorf("%s is paused: %v", name, n.paused)
		}
	}
	if err == nil && f.record != nil {
		f.t.Errorf("the record remains: %s", f.record)
	}
}
