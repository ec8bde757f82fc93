// Package fakemon is a Monitor for tests. Every resource comes online and goes offline at once,
// unless a script says otherwise.
//
// It behaves like resmon and its guardian: one event ends each command, no command number is
// carried out twice, and all resources stop when the run lease expires.
package fakemon

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/api/control"
	"clusd/resmon"
	"clusd/resmon/types"
)

// Behaviour is the scripted outcome of a command.
type Behaviour struct {
	Fail     bool          // OnlineFailed, NotStopped or OpenFailed
	Unproved bool          // with Fail: the resource may still run
	Retry    types.Retry   // with Fail: where another Online may succeed, or RetryKept for an Offline
	Delay    time.Duration // before anything happens
	Hold     bool          // nothing happens until Release
	Active   bool          // Check finds it running, although it was not started
	Forced   bool          // an Offline ends only after a Terminate
}

// stopBudget is how long before the end of the lease a guardian begins to stop.
const stopBudget = 250 * time.Millisecond

// Monitor simulates resources without running anything. It is safe for concurrent use.
type Monitor struct {
	clock    func() int64
	events   chan resmon.Event
	wake     chan struct{}
	watchdog atomic.Bool
	alone    atomic.Bool // there is no guardian
	stop     chan struct{}
	over     sync.WaitGroup

	mu       sync.Mutex // protects the following
	script   func(resmon.Command) Behaviour
	changed  func(resource string, runs bool)
	queue    []resmon.Event
	seen     map[string]map[uint64]*resmon.Event // by resource and number; nil: not ended
	runs     map[string]uint64                   // number of the Online
	held     []func()
	done     []resmon.Command
	inc      uint64
	lease    *time.Timer
	controls func(resmon.ControlRequest) ([]byte, uint32)
	left     map[string]bool
	dead     bool
}

// New returns a monitor. clock reads CLOCK_BOOTTIME in nanoseconds; if it is nil, leases never
// expire. changed, if not nil, is called with the monitor's lock held whenever a resource starts or
// stops.
func New(clock func() int64, changed func(resource string, runs bool)) *Monitor {
	m := &Monitor{
		clock: clock, changed: changed, events: make(chan resmon.Event), wake: make(chan struct{}, 1), stop: make(chan struct{}),
		seen: map[string]map[uint64]*resmon.Event{}, runs: map[string]uint64{}, left: map[string]bool{},
	}
	m.over.Go(m.deliver)
	return m
}

func (m *Monitor) deliver() {
	defer close(m.events)
	for {
		m.mu.Lock()
		batch := m.queue
		m.queue = nil
		m.mu.Unlock()
		for _, e := range batch {
			select {
			case m.events <- e:
			case <-m.stop:
				return
			}
		}
		if len(batch) > 0 {
			continue
		}
		select {
		case <-m.wake:
		case <-m.stop:
			return
		}
	}
}

// emit queues an event; m.mu is held.
func (m *Monitor) emit(e resmon.Event) {
	if m.dead {
		return
	}
	m.queue = append(m.queue, e)
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Leave marks resources as running leftovers of an earlier process.
func (m *Monitor) Leave(resources ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range resources {
		m.left[id] = true
		m.set(id, true, 0)
	}
}

// Script sets the function that decides the outcome of commands. With nil, they succeed at once.
func (m *Monitor) Script(fn func(resmon.Command) Behaviour) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.script = fn
}

// Answer sets the handler for Control and for Receive commands. With nil, Control returns
// ERROR_INVALID_FUNCTION.
func (m *Monitor) Answer(fn func(resmon.ControlRequest) ([]byte, uint32)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.controls = fn
}

// Do implements the engine's Monitor.
func (m *Monitor) Do(c resmon.Command) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dead {
		return
	}
	id := c.Resource.ID
	if m.seen[id] == nil {
		m.seen[id] = map[uint64]*resmon.Event{}
	}
	if e, ok := m.seen[id][c.Number]; ok {
		if e != nil {
			m.emit(*e)
		}
		return
	}
	m.seen[id][c.Number] = nil
	m.done = append(m.done, c)
	var b Behaviour
	if m.script != nil {
		b = m.script(c)
	}
	inc := m.inc
	end := func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if !m.dead && (inc == m.inc || c.Kind != resmon.Online) {
			m.end(c, b)
		}
	}
	switch {
	case b.Hold:
		m.held = append(m.held, end)
	case b.Delay > 0:
		time.AfterFunc(b.Delay, end)
	default:
		m.end(c, b)
	}
}

// end carries a command out; m.mu is held.
func (m *Monitor) end(c resmon.Command, b Behaviour) {
	id := c.Resource.ID
	e := resmon.Event{Number: c.Number, Resource: id, Proved: true}
	if b.Fail {
		e.Reason = "the script says so"
	}
	switch c.Kind {
	case resmon.Open:
		e.Kind = resmon.Opened
		if b.Fail {
			e.Kind = resmon.OpenFailed
		}
	case resmon.Online:
		e.Kind = resmon.Onlined
		m.set(id, !b.Fail || b.Unproved, c.Number)
		if b.Fail {
			e.Kind, e.Proved, e.Retry = resmon.OnlineFailed, !b.Unproved, b.Retry
		}
	case resmon.Offline, resmon.Terminate:
		switch {
		case b.Fail && b.Retry == types.RetryKept:
			e.Kind, e.Proved = resmon.Kept, false
		case b.Fail:
			e.Kind, e.Proved = resmon.NotStopped, false
		default:
			_, ran := m.runs[id]
			e.Kind, e.Graceful = resmon.Stopped, ran && c.Kind == resmon.Offline && !b.Forced
			m.set(id, false, 0)
		}
	case resmon.Receive:
		e.Kind, e.Proved = resmon.Received, false
		if m.controls != nil {
			e.Out, _ = m.controls(resmon.ControlRequest{Resource: c.Resource, Code: control.MigrateGuest, In: c.In})
		}
	case resmon.Close:
		e.Kind = resmon.Closed
		m.set(id, false, 0)
	case resmon.Check:
		e.Kind = resmon.Stopped
		if _, on := m.runs[id]; on || b.Active {
			e.Kind = resmon.Active
		}
	case resmon.Configure:
		e.Kind = resmon.Configured
	}
	m.seen[id][c.Number] = &e
	m.emit(e)
}

// set records whether a resource runs; m.mu is held.
func (m *Monitor) set(id string, runs bool, number uint64) {
	_, was := m.runs[id]
	if runs {
		m.runs[id] = number
	} else {
		delete(m.runs, id)
	}
	if !runs {
		delete(m.left, id)
	}
	if was != runs && m.changed != nil {
		m.changed(id, runs)
	}
}

// Events implements the engine's Monitor.
func (m *Monitor) Events() <-chan resmon.Event { return m.events }

// Lease implements the engine's Monitor. All resources stop before until, or at once if it is 0.
func (m *Monitor) Lease(incarnation uint64, until int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if until == 0 && !m.dead {
		m.stopAll()
	}
	if m.clock == nil || m.dead {
		m.inc = incarnation
		return
	}
	if m.lease != nil {
		m.lease.Stop()
	}
	m.inc = incarnation
	left := max(0, time.Duration(until-m.clock())-stopBudget)
	m.lease = time.AfterFunc(left, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.inc == incarnation {
			m.stopAll()
		}
	})
}

// Report emits an event that no command causes.
func (m *Monitor) Report(e resmon.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e.Number = m.runs[e.Resource]
	m.emit(e)
}

// Say reports a new StatusInformation for a running resource.
func (m *Monitor) Say(resource string, information uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.emit(resmon.Event{Kind: resmon.StatusText, Number: m.runs[resource], Resource: resource, StatusInformation: information})
}

// Suspend reports that resources were suspended for a while, and have resumed.
func (m *Monitor) Suspend(d time.Duration, resources ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.emit(resmon.Event{Kind: resmon.Suspended, Resources: resources})
	m.emit(resmon.Event{Kind: resmon.Resumed, Resources: resources, Duration: d})
}

// Halt stops all resources, like a guardian whose lease is renewed just too late.
func (m *Monitor) Halt() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopAll()
}

func (m *Monitor) stopAll() {
	const reason = "the run lease is over"
	m.emit(resmon.Event{Kind: resmon.Halting, Reason: reason})
	defer m.emit(resmon.Event{Kind: resmon.Halted, Reason: reason})
	for _, id := range slices.Sorted(maps.Keys(m.runs)) {
		number := m.runs[id]
		m.set(id, false, 0)
		m.emit(resmon.Event{Kind: resmon.Failed, Number: number, Resource: id, Proved: true, Reason: reason, Blameless: true})
	}
}

// Control implements the engine's Monitor.
func (m *Monitor) Control(_ context.Context, r resmon.ControlRequest) ([]byte, uint32, error) {
	m.mu.Lock()
	fn := m.controls
	m.mu.Unlock()
	if fn == nil {
		return nil, 1, nil
	}
	out, code := fn(r)
	return out, code, nil
}

// FindType implements the engine's Monitor: it has the generic types.
func (*Monitor) FindType(name string) (resmon.TypeInfo, error) {
	r, err := types.NewRegistry(types.Generic())
	if err != nil {
		return resmon.TypeInfo{}, err
	}
	k, err := r.Find(name)
	return k.Info, err
}

// Validate implements the engine's Monitor.
func (m *Monitor) Validate(typeName string, p resmon.Properties) error {
	info, err := m.FindType(typeName)
	if err != nil {
		return nil //nolint:nilerr // another node may have the type
	}
	return info.Validate(p)
}

// Status implements the engine's Monitor.
func (m *Monitor) Status() resmon.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := resmon.Status{Unfenced: true, Leftovers: slices.Sorted(maps.Keys(m.left))}
	if !m.alone.Load() {
		s.Guardian, s.Unfenced = 1, !m.watchdog.Load()
	}
	return s
}

// Watchdog makes the node report that it can be fenced.
func (m *Monitor) Watchdog() { m.watchdog.Store(true) }

// Guardian sets whether the node has a guardian. By default it has one.
func (m *Monitor) Guardian(is bool) { m.alone.Store(!is) }

// Fail makes an online resource fail. It returns false if the resource is not online.
func (m *Monitor) Fail(id, reason string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	number, on := m.runs[id]
	if !on {
		return false
	}
	m.set(id, false, 0)
	m.emit(resmon.Event{Kind: resmon.Failing, Number: number, Resource: id, Reason: reason})
	m.emit(resmon.Event{Kind: resmon.Failed, Number: number, Resource: id, Proved: true, Reason: reason})
	return true
}

// Lose stops a resource without an event, as if clusd was not running.
func (m *Monitor) Lose(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(id, false, 0)
}

// Release lets the held commands continue.
func (m *Monitor) Release() {
	m.mu.Lock()
	held := m.held
	m.held = nil
	m.mu.Unlock()
	for _, f := range held {
		f()
	}
}

// Running lists the resources that run, in order of their ids.
func (m *Monitor) Running() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.runs))
}

// Done returns the commands that were begun.
func (m *Monitor) Done() []resmon.Command {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.done)
}

// Stop stops all resources and the monitor.
func (m *Monitor) Stop(context.Context) error {
	m.mu.Lock()
	was := m.dead
	if !was {
		m.stopAll()
		m.dead = true
		if m.lease != nil {
			m.lease.Stop()
		}
		close(m.stop)
	}
	m.mu.Unlock()
	m.over.Wait()
	return nil
}
