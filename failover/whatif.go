package failover

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/forecast"
)

// Forecast predicts the effect of events. It names only the groups that end otherwise than they
// would without the events.
type Forecast struct {
	Actions []Action             `json:"actions"` // in order
	Moves   map[string][2]uint32 `json:"moves"`   // groups whose owner would change: from, to
	States  map[string]uint32    `json:"states"`  // the final state of a group, unless only its owner changes
	Settled bool                 `json:"settled"` // false if work was still pending at the end

	Effects map[string]Effect `json:"effects,omitempty"` // one for each group in Moves or States

	Summary *forecast.Forecast `json:"summary,omitempty"` // what users are shown
}

// Effect explains the outcome for one group of a forecast.
type Effect struct {
	Why       string `json:"why,omitempty"`       // why it would move, followed by NotOnline
	NotOnline string `json:"notOnline,omitempty"` // why it would not be online
	// Outage means that the event keeps the group from being online. The instance of a clone on a
	// node that is down is no outage, and neither is a failed group, unless its last resources stop.
	Outage bool `json:"outage,omitempty"`
}

// WhatIf predicts the effect of events. It runs Step on two copies of the state, with the events and
// without, and reports the differences. That may take many steps. If enough is not nil, WhatIf calls
// it before each follow-up step, and returns an unsettled forecast when it returns true.
func WhatIf(s *State, enough func() bool, events ...Event) *Forecast {
	run := NewForecaster(s.Clone())
	run.Enough = enough
	for _, e := range events {
		run.Step(e)
	}
	return run.Forecast()
}

// twoRuns holds the ends of a forecast with its events and without, and the facts of its start.
type twoRuns struct {
	with, without *State
	start         map[string]standing
	broken        map[string]bool // see State.broken
}

// Forecast lets the state settle, and compares it with a run that lacks the events. It ends the use
// of Step.
func (f *Forecaster) Forecast() *Forecast {
	other := newRun(f.unchanged)
	other.Enough = f.Enough
	c := &twoRuns{with: f.State, without: other.State, start: map[string]standing{}, broken: other.State.broken()}
	for g := range c.without.Live.Groups {
		c.start[g] = c.without.standing(g, nil)
	}
	out := &Forecast{Moves: map[string][2]uint32{}, States: map[string]uint32{}, Effects: map[string]Effect{}}
	out.Settled = f.Settle(always) && other.Settle(always)
	out.Actions = f.Actions
	c.compare(out)
	out.dropUnrelated(c.with, other.Actions)
	out.Summary = c.summarize(out)
	return out
}

// compare adds the groups that end differently to a forecast.
func (c *twoRuns) compare(f *Forecast) {
	with := c.with
	moved := map[string]Reason{}
	for i := range f.Actions {
		if a := &f.Actions[i]; a.Move != nil {
			moved[a.Group] = a.Reason
		}
	}
	for g := range with.Live.Groups {
		now, end, other := c.start[g], with.standing(g, c.broken), c.without.standing(g, c.broken)
		if end == other || c.without.Live.Groups[g] == nil && !with.wantsOnline(g) {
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
			served := other.state == GroupOnline || other.state == GroupPartialOnline && end.state != other.state ||
				other.state == GroupFailed && c.without.anyOnline(g) && !with.anyOnline(g)
			effect.Outage = served && (with.up(end.owner) || !with.isBound(g))
			effect.NotOnline = with.whyNotOnline(g, c.broken)
			effect.Why = strings.TrimPrefix(effect.Why+"; "+effect.NotOnline, "; ")
		}
		f.Effects[g] = effect
	}
}

// standing is the owner and the state of a group.
type standing struct{ owner, state uint32 }

// standing returns the owner and the state of a group. A broken resource does not count as repaired.
func (s *State) standing(g string, broken map[string]bool) standing {
	l := s.Live.Groups[g]
	switch {
	case l == nil:
		return standing{state: GroupOffline}
	case s.unproven(g, broken) != "":
		return standing{l.Owner, GroupFailed}
	}
	return standing{l.Owner, l.State}
}

// unproven returns a member of a group that is online only by the assumption of a forecast: at its
// start, the member had failed and had not recovered. It returns "" if there is none.
func (s *State) unproven(g string, broken map[string]bool) string {
	for _, r := range s.members(g) {
		if broken[r] && s.online(r) {
			return r
		}
	}
	return ""
}

// broken returns the resources that have failed by themselves, and have not recovered.
func (s *State) broken() map[string]bool {
	set := map[string]bool{}
	for r, c := range s.Config.Resources {
		l := s.Live.Resources[r]
		if l == nil {
			continue
		}
		retrying := l.State == ResourceOnlinePending && l.Failure != "" && (len(l.Restarts) > 0 || len(s.Live.Groups[c.Group].Tried) > 0)
		if (l.State == ResourceFailed || retrying) && !l.Refused && l.ForeignOn == NodeNone && !s.spared(r) {
			set[r] = true
		}
	}
	return set
}

// whyNotOnline says why a group is not online at the end of a forecast.
func (s *State) whyNotOnline(g string, broken map[string]bool) string {
	l := s.Live.Groups[g]
	if r := s.unproven(g, broken); r != "" {
		return s.resourceName(r) + " has failed, and nothing shows that it would start"
	}
	switch {
	case !slices.ContainsFunc(s.members(g), func(r string) bool { return s.Config.Resources[r].Online }):
		return "it is not meant to be online"
	case s.Live.Cluster.Shutdown != nil:
		return "the cluster is shut down"
	case !s.up(l.Owner) && s.isBound(g):
		return "it holds the instance of a clone that runs only on " + s.nodeName(l.Owner)
	case !s.up(l.Owner) && s.pinned(g):
		return "maintenance mode keeps it on " + s.nodeName(l.Owner) + ", which is down"
	case l.State == GroupFailed && s.unready(g, l.Owner) != "":
		return "on " + s.nodeName(l.Owner) + ", " + s.unready(g, l.Owner)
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
