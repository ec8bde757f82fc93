package failover

import (
	"maps"
	"slices"
	"time"
)

// Forecast predicts the effect of events, assuming that every action succeeds at once.
type Forecast struct {
	Actions []Action             `json:"actions"` // in order
	Moves   map[string][2]uint32 `json:"moves"`   // groups whose owner would change: from, to
	States  map[string]uint32    `json:"states"`  // the new state of each group that would change
	Settled bool                 `json:"settled"` // false if work was still pending at the end
}

// Limits on how far WhatIf looks ahead.
const (
	horizon  = time.Hour
	maxSteps = 100_000
)

// WhatIf predicts the effect of events by running Step on a copy of the state. That may take many
// steps. If enough is not nil, WhatIf calls it before each follow-up step, and returns an unsettled
// forecast when it returns true.
func WhatIf(s *State, enough func() bool, events ...Event) *Forecast {
	t := s.Clone()
	f := &Forecast{Moves: map[string][2]uint32{}, States: map[string]uint32{}}
	take := func(e Event) { f.Actions = append(f.Actions, Step(t, e)...) }
	for _, e := range events {
		e.At, e.Local = max(e.At, t.Now), t.Local
		take(e)
	}
	for range maxSteps {
		if enough != nil && enough() {
			break
		}
		if next, ok := goodResult(t); ok {
			next.At, next.Local = t.Now, t.Local
			take(next)
			continue
		}
		at, ok := t.Next()
		if !ok || at > s.Now+horizon {
			f.Settled = true
			break
		}
		minutes := int((at - t.Now) / time.Minute)
		take(Event{Kind: EventTick, At: at, Local: (t.Local + minutes) % (24 * 60)})
	}
	for g, now := range t.Live.Groups {
		old := s.Live.Groups[g]
		if old == nil {
			old = &GroupLive{State: GroupOffline}
		}
		if old.Owner != now.Owner {
			f.Moves[g] = [2]uint32{old.Owner, now.Owner}
		}
		if old.State != now.State {
			f.States[g] = now.State
		}
	}
	return f
}

// goodResult returns a successful result for the pending action with the lowest number.
func goodResult(s *State) (Event, bool) {
	var best *ResourceLive
	var id string
	for r, l := range s.Live.Resources { // in any order: numbers are unique
		if l.Op != nil && l.Blocked == "" && (best == nil || l.Op.Number < best.Op.Number) {
			best, id = l, r
		}
	}
	if best == nil {
		return goodReport(s)
	}
	e := Event{
		Kind: EventResult, Resource: id, Number: best.Op.Number, Node: best.Op.Place.Node, Incarnation: best.Op.Place.Incarnation,
		Outcome: OutcomeStopped,
	}
	if best.Op.Kind == ActionOnline {
		e.Outcome = OutcomeOnline
	}
	return e, true
}

// goodReport returns the next report that the plan waits for, from a node that has found nothing.
func goodReport(s *State) (Event, bool) {
	for _, n := range slices.Sorted(maps.Keys(s.Live.Nodes)) {
		if l := s.Live.Nodes[n]; l.Unchecked {
			return Event{Kind: EventChecked, Node: n, Incarnation: l.Incarnation}, true
		}
	}
	for _, name := range sortedKeys(s.Live.Clones) {
		if t := s.Live.Clones[name].Transition; t != nil && len(t.Pending) > 0 {
			to := t.Pending[0]
			return Event{Kind: EventNotified, Node: to.Place.Node, Incarnation: to.Place.Incarnation, Resource: to.Resource, Number: t.Number}, true
		}
	}
	for _, r := range sortedKeys(s.Config.Resources) {
		for _, at := range s.unanswered(r) {
			l := s.Live.Resources[r]
			if _, stuck := l.strayOn(at.Node); !stuck {
				return Event{Kind: EventAbsent, Node: at.Node, Incarnation: at.Incarnation, Resource: r, Number: l.Probe.Number}, true
			}
		}
	}
	return Event{}, false
}

// Clone returns a deep copy of the state.
func (s *State) Clone() *State {
	t := &State{Config: s.Config.clone(), Now: s.Now, Local: s.Local}
	t.Live.Cluster = s.Live.Cluster
	if d := s.Live.Cluster.Shutdown; d != nil {
		e := *d
		t.Live.Cluster.Shutdown = &e
	}
	t.Live.Nodes = cloneMap(s.Live.Nodes, func(l *NodeLive) {
		l.Losses = slices.Clone(l.Losses)
		l.Vacate = clonePointer(l.Vacate)
	})
	t.Live.Groups = cloneMap(s.Live.Groups, func(l *GroupLive) {
		l.Move, l.Queued, l.Start = clonePointer(l.Move), clonePointer(l.Queued), clonePointer(l.Start)
		l.Tried, l.Earlier, l.Failovers = slices.Clone(l.Tried), slices.Clone(l.Earlier), slices.Clone(l.Failovers)
		l.Waiters, l.Why = slices.Clone(l.Waiters), slices.Clone(l.Why)
	})
	t.Live.Resources = cloneMap(s.Live.Resources, func(l *ResourceLive) {
		l.At, l.Op, l.Why = clonePointer(l.At), clonePointer(l.Op), clonePointer(l.Why)
		l.Clone = clonePointer(l.Clone)
		if l.Op != nil {
			l.Op.After, l.Op.Next = maps.Clone(l.Op.After), slices.Clone(l.Op.Next)
		}
		l.Restarts, l.Strays = slices.Clone(l.Restarts), slices.Clone(l.Strays)
		if l.Probe = clonePointer(l.Probe); l.Probe != nil {
			l.Probe.Pending = slices.Clone(l.Probe.Pending)
		}
	})
	if s.Live.Clones != nil {
		t.Live.Clones = cloneMap(s.Live.Clones, (*CloneLive).deepen)
	}
	return t
}

func clonePointer[T any](p *T) *T {
	if p == nil {
		return nil
	}
	v := *p
	return &v
}
