package failover

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Limits on how far a forecast looks ahead.
const (
	horizon  = time.Hour
	maxSteps = 1_000_000
)

// Forecaster steps a private state, and plays the part of nodes on which every action succeeds at
// once, except for a start on a node that is not ready. Events that only the passing of time would
// bring stay out: retries of failed resources, the ends of quarantines, and the opening of failback
// windows.
type Forecaster struct {
	State   *State
	Actions []Action // in order
	// Enough, if set, is called before each follow-up step. The run ends when it returns true.
	Enough func() bool
	// OnStep, if set, is called after each step, while State.Changed describes it.
	OnStep func(actions []Action)

	unchanged *State // the state at the start, until Forecast runs it without the events
	end       time.Duration
	steps     int
	waiting   map[string]bool // at least the resources that wait for a result or a probe
}

// NewForecaster takes over a state that nothing else uses.
func NewForecaster(s *State) *Forecaster {
	unchanged := s.Clone()
	f := newRun(s)
	f.unchanged = unchanged
	return f
}

// newRun returns a Forecaster that has nothing to compare its state with.
func newRun(s *State) *Forecaster {
	f := &Forecaster{State: s, end: s.Now + horizon, waiting: map[string]bool{}}
	for r, l := range s.Live.Resources {
		if l.State == ResourceFailed && l.RestartAt > s.Now {
			l.RestartAt += horizon
		}
		if l.Op != nil || l.Probe != nil || l.Ticket != nil {
			f.waiting[r] = true
		}
	}
	for _, l := range s.Live.Nodes {
		if l.Quarantine > s.Now {
			l.Quarantine += horizon
		}
	}
	s.derive()
	return f
}

// Step applies one event.
func (f *Forecaster) Step(e Event) {
	s := f.State
	e.At, e.Local = max(e.At, s.Now), s.Local
	actions := Step(s, e)
	f.steps++
	f.Actions = append(f.Actions, actions...)
	maps.Copy(f.waiting, s.Changed.Resources)
	if l := s.Live.Resources[e.Resource]; e.Kind == EventResult && e.Outcome == OutcomeFailed && l != nil && l.Retried && l.RestartAt != 0 {
		l.RestartAt += horizon
	}
	if f.OnStep != nil {
		f.OnStep(actions)
	}
}

// Settle lets all pending actions succeed. It lets time pass only while wait returns true. It
// reports false if it has given up.
func (f *Forecaster) Settle(wait func() bool) bool {
	for {
		events := f.results()
		if len(events) == 0 {
			events = f.reports()
		}
		if len(events) == 0 {
			events = f.admissions()
		}
		if len(events) == 0 {
			at, ok := f.State.Next()
			if !ok || at > f.end || !f.State.Live.Cluster.Unfinished && !wait() {
				return true
			}
			events = []*Event{{Kind: EventTick, At: at}}
		}
		MarkBacklog(events)
		for _, e := range events {
			if f.steps > maxSteps || f.Enough != nil && f.Enough() {
				return false
			}
			f.assumeScore(e)
			f.Step(*e)
		}
	}
}

func always() bool { return true }

// ForgetObstacles assumes that a resource could start on every node.
func (f *Forecaster) ForgetObstacles(r string) {
	l := f.State.Live.Resources[r]
	l.Obstacles, l.Setbacks = nil, nil
}

// results returns a result for each pending action, in the order of their numbers.
func (f *Forecaster) results() (events []*Event) {
	for r := range f.waiting {
		switch l := f.State.Live.Resources[r]; {
		case l == nil || l.Op == nil && l.Probe == nil && !l.Ticket.at(TicketAsked):
			f.waiting = include(f.waiting, r, false)
		case l.Op != nil && l.Blocked == "":
			events = append(events, f.result(r, l.Op))
		}
	}
	slices.SortFunc(events, func(a, b *Event) int { return cmp.Compare(a.Number, b.Number) })
	return events
}

// result returns the expected result of an action.
func (f *Forecaster) result(r string, op *Op) *Event {
	e := f.State.goodEnd(r, op)
	if why := f.State.cannotStart(r, op.Place.Node); why != "" && op.Kind == ActionOnline {
		e.Outcome = OutcomeFailed
		e.Code = CodeResourceFailed
		e.Text = why
		e.Retry = RetryElsewhere
	}
	return e
}

// goodEnd returns the result of an action that goes as ordered. A send that was cancelled keeps its guest.
func (s *State) goodEnd(r string, op *Op) *Event {
	e := success(r, op)
	if t := s.Live.Resources[r].Ticket; t.at(TicketSending) && t.Cancelled {
		e.Outcome = OutcomeKept
	} else {
		e.Sent = t.at(TicketSending)
	}
	return e
}

func success(r string, op *Op) *Event {
	e := &Event{Kind: EventResult, Resource: r, Number: op.Number, Node: op.Place.Node, Incarnation: op.Place.Incarnation, Outcome: OutcomeStopped}
	if op.Kind == ActionOnline {
		e.Outcome = OutcomeOnline
	}
	return e
}

// reports returns the next reports that the plan waits for, from nodes that have found nothing.
func (f *Forecaster) reports() (events []*Event) {
	s := f.State
	for _, n := range slices.Sorted(maps.Keys(s.Live.Nodes)) {
		if l := s.Live.Nodes[n]; l.Unchecked {
			return []*Event{{Kind: EventChecked, Node: n, Incarnation: l.Incarnation}}
		}
	}
	for _, name := range sortedKeys(s.Live.Clones) {
		if t := s.Live.Clones[name].Transition; t != nil && len(t.Pending) > 0 {
			to := t.Pending[0]
			return []*Event{{Kind: EventNotified, Node: to.Place.Node, Incarnation: to.Place.Incarnation, Resource: to.Resource, Number: t.Number}}
		}
	}
	if e := s.lateScore(); e != nil {
		return []*Event{e}
	}
	for _, r := range sortedKeys(f.waiting) {
		if s.Config.Resources[r] == nil {
			continue
		}
		for _, at := range s.unanswered(r) {
			l := s.Live.Resources[r]
			if _, stuck := l.strayOn(at.Node); !stuck {
				events = append(events, &Event{Kind: EventAbsent, Node: at.Node, Incarnation: at.Incarnation, Resource: r, Number: l.Probe.Number})
			}
		}
	}
	return events
}

// assumeScore gives an instance the lowest usable promotion score before its start succeeds, unless
// it has a score. Only its agent knows the real one.
func (f *Forecaster) assumeScore(e *Event) {
	s := f.State
	c := s.Config.Resources[e.Resource]
	if e.Outcome != OutcomeOnline || c == nil || c.Role || s.Config.Clones[c.Clone] == nil || s.Config.Clones[c.Clone].PromotedMax == 0 {
		return
	}
	f.Step(s.scoreEvent(c.Clone, e.Node))
}
