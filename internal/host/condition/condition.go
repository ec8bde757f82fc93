// Package condition is a node's registry of background tasks and lasting faults. A task reports each
// result, and the registry lists the tasks that are failing. health.Assess judges that list.
//
// The registry has no goroutine and does no I/O. All methods are safe for concurrent use, and do
// nothing on a nil receiver.
package condition

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"clusd/internal/api/health"
)

// DefaultDelay is the default of Spec.Delay.
const DefaultDelay = 10 * time.Second

// AtOnce is the Spec.Delay of a task whose first failure is a finding.
const AtOnce time.Duration = -1

// Spec describes a task and the finding for its failure. Kind, Text, Peer and Network identify the
// task. health.Condition explains them.
type Spec struct {
	Kind    health.Kind // default health.TaskFailing
	Text    string
	Peer    uint32
	Network string
	Advice  string

	// Delay is how long the task must fail, without a success, before it is listed.
	Delay time.Duration
	// Times is how often it must have failed by then. The default is once.
	Times int
	// Within, if set, lists a task that has not succeeded for this long, even if it reports nothing.
	// Set it for every periodic task.
	Within time.Duration
	// Expires, if set, forgets a failure that is not reported again for this long. It is for events
	// that no success follows.
	Expires time.Duration
}

type key struct {
	kind          health.Kind
	text, network string
	peer          uint32
}

func (s *Spec) key() key { return key{s.Kind, s.Text, s.Network, s.Peer} }

// Registry holds the tasks of one node. The zero value is ready for use.
type Registry struct {
	mu      sync.Mutex // also guards the fields of the tasks
	tasks   map[key]*Task
	sources map[*func() []health.Condition]bool
}

// Task is a registered task.
type Task struct {
	registry    *Registry
	spec        Spec
	succeeded   time.Time // or registered
	first, last time.Time // of the failures since then; zero if there are none
	failures    int
	cause       string
}

// Register adds a task. If the task exists, Register updates its Spec and keeps its results.
func (r *Registry) Register(s Spec) *Task {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tasks[s.key()]
	if t == nil {
		if r.tasks == nil {
			r.tasks = map[key]*Task{}
		}
		t = &Task{registry: r, succeeded: time.Now()}
		r.tasks[s.key()] = t
	}
	t.spec = s
	return t
}

// Report records a result for a caller that keeps no Task. A success removes the task, unless it
// has Spec.Within.
func (r *Registry) Report(s Spec, err error) {
	if t := r.Register(s); err == nil && s.Within == 0 {
		t.Close()
	} else {
		t.Report(err)
	}
}

// Report records the result of one attempt. A nil error clears the condition.
func (t *Task) Report(err error) {
	if t == nil {
		return
	}
	t.registry.mu.Lock()
	defer t.registry.mu.Unlock()
	now := time.Now()
	if err == nil {
		t.succeeded, t.first, t.cause = now, time.Time{}, ""
		return
	}
	if !t.failing(now) {
		t.first, t.failures = now, 0
	}
	t.failures++
	t.last, t.cause = now, err.Error()
}

// Close removes the task and its condition.
func (t *Task) Close() {
	if t == nil {
		return
	}
	t.registry.mu.Lock()
	defer t.registry.mu.Unlock()
	if k := t.spec.key(); t.registry.tasks[k] == t {
		delete(t.registry.tasks, k)
	}
}

func (t *Task) failing(now time.Time) bool {
	return !t.first.IsZero() && (t.spec.Expires == 0 || now.Sub(t.last) < t.spec.Expires)
}

// condition returns the task's condition, and whether it has one.
func (t *Task) condition(now time.Time) (health.Condition, bool) {
	s := &t.spec
	c := health.Condition{Kind: cmp.Or(s.Kind, health.TaskFailing), Text: s.Text, Peer: s.Peer, Network: s.Network, Cause: t.cause, Advice: s.Advice}
	if s.Within != 0 && now.Sub(t.succeeded) > s.Within {
		c.Cause = cmp.Or(c.Cause, fmt.Sprintf("no attempt has finished within %v", s.Within))
		return c, true
	}
	return c, t.failing(now) && t.failures >= s.Times && now.Sub(t.first) >= cmp.Or(s.Delay, DefaultDelay)
}

// AddSource adds a function that derives conditions from state in memory. Each List calls it, so it
// must not block. Its conditions have no delay.
func (r *Registry) AddSource(source func() []health.Condition) (remove func()) {
	if r == nil {
		return func() {}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sources == nil {
		r.sources = map[*func() []health.Condition]bool{}
	}
	r.sources[&source] = true
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.sources, &source)
	}
}

// List returns the present conditions in the order of health.CompareConditions.
func (r *Registry) List() (list []health.Condition) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	now := time.Now()
	for _, t := range r.tasks {
		if c, ok := t.condition(now); ok {
			list = append(list, c)
		}
	}
	sources := slices.Collect(maps.Keys(r.sources))
	r.mu.Unlock()
	for _, source := range sources {
		list = append(list, (*source)()...)
	}
	slices.SortFunc(list, health.CompareConditions)
	return list
}
