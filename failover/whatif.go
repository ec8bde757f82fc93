package failover

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Forecast predicts the effect of events. It names only the groups that end otherwise than they
// would without the events.
type Forecast struct {
	Actions []Action             `json:"actions"` // in order
	Moves   map[string][2]uint32 `json:"moves"`   // groups whose owner would change: from, to
	States  map[string]uint32    `json:"states"`  // the final state of a group, unless only its owner changes
	Settled bool                 `json:"settled"` // false if work was still pending at the end

	Effects map[string]Effect `json:"effects,omitempty"` // one for each group in Moves or States
}

// Effect explains the outcome for one group of a forecast.
type Effect struct {
	Why       string `json:"why,omitempty"`       // why it would move, followed by NotOnline
	NotOnline string `json:"notOnline,omitempty"` // why it would not be online
	// Outage means that the event keeps the group from being online. The instance of a clone on a
	// node that is down is no outage, and neither is a group that has failed already.
	Outage bool `json:"outage,omitempty"`
}

// Limits on how far WhatIf looks ahead.
const (
	horizon  = time.Hour
	maxSteps = 100_000
)

// WhatIf predicts the effect of events. It runs Step on two copies of the state, with the events and
// without, and reports the differences. That may take many steps. If enough is not nil, WhatIf calls
// it before each follow-up step, and returns an unsettled forecast when it returns true.
func WhatIf(s *State, enough func() bool, events ...Event) *Forecast {
	f := &Forecast{Moves: map[string][2]uint32{}, States: map[string]uint32{}, Effects: map[string]Effect{}}
	with, without := s.Clone(), s.Clone()
	var anyway []Action
	if f.Actions, f.Settled = with.play(enough, events); f.Settled {
		anyway, f.Settled = without.play(enough, nil)
	}
	s.derive()
	without.derive()
	moved := map[string]Reason{}
	for i := range f.Actions {
		if a := &f.Actions[i]; a.Move != nil {
			moved[a.Group] = a.Reason
		}
	}
	for g := range with.Live.Groups {
		now, end, other := s.standing(g, nil), with.standing(g, s), without.standing(g, s)
		if end == other {
			continue
		}
		if end.owner != now.owner {
			f.Moves[g] = [2]uint32{now.owner, end.owner}
		}
		if end.state != now.state || end.owner == now.owner {
			f.States[g] = end.state
		}
		effect := Effect{Why: moved[g].text()}
		if end.state != GroupOnline {
			served := other.state == GroupOnline || other.state == GroupPartialOnline && end.state != other.state
			effect.Outage = served && (with.up(end.owner) || !with.isBound(g))
			effect.NotOnline = with.whyNotOnline(g, s)
			effect.Why = strings.TrimPrefix(effect.Why+"; "+effect.NotOnline, "; ")
		}
		f.Effects[g] = effect
	}
	f.dropUnrelated(with, anyway)
	return f
}

// play applies events, and then lets every action succeed at once until nothing is pending. Events
// that only the passing of time would bring stay out: retries of failed resources, the ends of
// quarantines, and the opening of failback windows.
func (s *State) play(enough func() bool, events []Event) (actions []Action, settled bool) {
	end := s.Now + horizon
	for _, l := range s.Live.Resources {
		if l.State == ResourceFailed && l.RestartAt > s.Now {
			l.RestartAt += horizon
		}
	}
	for _, l := range s.Live.Nodes {
		if l.Quarantine > s.Now {
			l.Quarantine += horizon
		}
	}
	take := func(e Event) {
		e.At, e.Local = max(e.At, s.Now), s.Local
		actions = append(actions, Step(s, e)...)
	}
	s.derive()
	for _, e := range events {
		take(e)
	}
	for range maxSteps {
		if enough != nil && enough() {
			break
		}
		next, ok := goodResult(s)
		if !ok {
			next.Kind = EventTick
			if next.At, ok = s.Next(); !ok || next.At > end {
				return actions, true
			}
		}
		take(next)
	}
	return actions, false
}

// standing is the owner and the state of a group.
type standing struct{ owner, state uint32 }

// standing returns the owner and the state of a group. If s is the end of a forecast that began at
// start, a resource that was broken then does not count as repaired.
func (s *State) standing(g string, start *State) standing {
	l := s.Live.Groups[g]
	switch {
	case l == nil:
		return standing{state: GroupOffline}
	case start != nil && s.unproven(g, start) != "":
		return standing{l.Owner, GroupFailed}
	}
	return standing{l.Owner, l.State}
}

// unproven returns a member of a group that is online only by the assumption of a forecast: at its
// start, the member had failed and had not recovered. It returns "" if there is none.
func (s *State) unproven(g string, start *State) string {
	for _, r := range s.members(g) {
		l := start.Live.Resources[r]
		if l == nil || !s.online(r) || l.Refused || l.ForeignOn != NodeNone || start.spared(r) {
			continue // it has not failed by itself
		}
		retrying := l.State == ResourceOnlinePending && l.Failure != "" && (len(l.Restarts) > 0 || len(start.Live.Groups[l.Group].Tried) > 0)
		if l.State == ResourceFailed || retrying {
			return r
		}
	}
	return ""
}

// whyNotOnline says why a group is not online at the end of a forecast that began at start.
func (s *State) whyNotOnline(g string, start *State) string {
	l := s.Live.Groups[g]
	if r := s.unproven(g, start); r != "" {
		return s.resourceName(r) + " has failed, and nothing shows that it would start"
	}
	switch {
	case !slices.ContainsFunc(s.members(g), func(r string) bool { return s.Config.Resources[r].Online }):
		return "it is not meant to be online"
	case !s.up(l.Owner) && s.isBound(g):
		return "it holds the instance of a clone that runs only on " + s.nodeName(l.Owner)
	case !s.up(l.Owner) && s.pinned(g):
		return "maintenance mode keeps it on " + s.nodeName(l.Owner) + ", which is down"
	case l.Waits:
		return "a lost node that is not fenced " + s.lostNodeRisk(g)
	case l.WaitsFor() != "":
		return l.WaitsFor()
	}
	if to, considered := s.choose(choice{group: g, run: true}); to == NodeNone {
		return "no node can run it (" + considered + ")"
	}
	for _, r := range s.members(g) {
		m := s.Live.Resources[r]
		switch why := cmp.Or(m.Waits, s.refusal(r), m.Blocked, m.Recovery); {
		case why != "":
			return s.resourceName(r) + ": " + why
		case m.State == ResourceFailed:
			return s.resourceName(r) + " has failed"
		case m.State == ResourceOffline && !s.wanted(r):
			return s.resourceName(r) + " is not meant to be online"
		}
	}
	if why := s.excluded(choice{group: g, run: true}, l.Owner); why != "" {
		return "its owner cannot run it (" + s.nodeName(l.Owner) + ": " + why + ")"
	}
	return "it would not have started within an hour"
}

// dropUnrelated removes the actions for groups that the forecast does not name and that have work
// anyway, and the notes about nodes that are made anyway.
func (f *Forecast) dropUnrelated(s *State, anyway []Action) {
	type subject struct {
		group string
		node  uint32
		event NodeEvent
	}
	subjectOf := func(a *Action) subject {
		if l := s.Live.Resources[a.Resource]; l != nil {
			return subject{group: l.Group}
		}
		return subject{a.Group, a.Node, a.Event}
	}
	busy := map[subject]bool{}
	for i := range anyway {
		busy[subjectOf(&anyway[i])] = true
	}
	f.Actions = slices.DeleteFunc(f.Actions, func(a Action) bool {
		of := subjectOf(&a)
		_, named := f.Effects[of.group]
		return busy[of] && !named && a.Kind != ActionReply
	})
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
