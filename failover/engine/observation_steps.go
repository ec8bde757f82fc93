package engine

import (
	"maps"
	"slices"

	"clusd/failover"
)

// stepObserver finds the observations of a step. They are part of the step's plan, so they need no
// commit of their own, and a change of leader neither repeats nor drops one. It belongs to one
// planner, and looks only at the groups that a step has changed.
type stepObserver struct {
	groups map[string]restingState // nil until begin
	formed bool                    // a node has come up in this boot session
}

// restingState is the last state of a group, apart from Pending.
type restingState int

const (
	restedOffline restingState = iota // also a group that is new, has moved, or has lost its node
	restedOnline                      // also in part
	restedFailed
	restedUnknown // it was Pending when the planner was loaded
)

func restingStateOf(l *failover.GroupLive) restingState {
	switch l.State {
	case failover.GroupOnline, failover.GroupPartialOnline:
		return restedOnline
	case failover.GroupFailed:
		return restedFailed
	case failover.GroupPending:
		return restedUnknown
	}
	return restedOffline
}

// begin notes the state that the planner has loaded. Only the first call has an effect.
func (w *stepObserver) begin(s *failover.State) {
	if w.groups != nil {
		return
	}
	w.groups = map[string]restingState{}
	w.formed = s.Live.Cluster.Started != 0
	for id, l := range s.Live.Groups {
		w.groups[id] = restingStateOf(l)
	}
}

// causes returns the observations that precede the decisions of a step.
func (w *stepObserver) causes(s *failover.State, e failover.Event) (list []observed) {
	if !w.formed && s.Live.Cluster.Started != 0 {
		w.formed = true
		list = append(list, observed{Kind: ObservedClusterFormed, Node: e.Node})
	}
	l := s.Live.Resources[e.Resource]
	if e.Outcome == failover.OutcomeEmbedded && l != nil && s.Changed.Resources[e.Resource] {
		list = append(list, observed{Kind: ObservedEmbeddedFailure, Node: e.Node, Group: l.Group, Resource: e.Resource})
	}
	return list
}

// ofActions returns the observations that the actions of a step imply. A group that moves stays
// Pending, but its resources have stopped on the old owner.
func (w *stepObserver) ofActions(s *failover.State, actions []failover.Action) (list []observed) {
	for i := range actions {
		switch a := &actions[i]; {
		case a.Kind == failover.ActionMoved:
			if w.groups[a.Group] != restedOffline && isUp(s, a.Move.From) {
				list = append(list, observed{Kind: ObservedGroupOffline, Node: a.Move.From, Group: a.Group})
			}
			w.groups[a.Group] = restedOffline
		case a.Kind == failover.ActionPersist && a.Name == failover.ValueMaintenance && a.Resource != "":
			list = append(list, maintenanceOf(s, a))
		}
	}
	return list
}

func maintenanceOf(s *failover.State, persist *failover.Action) observed {
	o := observed{Kind: ObservedMaintenanceBegan, Resource: persist.Resource}
	if persist.Value == 0 {
		o.Kind = ObservedMaintenanceEnded
	}
	if r := s.Live.Resources[persist.Resource]; r != nil && s.Live.Groups[r.Group] != nil {
		o.Group, o.Node = r.Group, s.Live.Groups[r.Group].Owner
	}
	return o
}

// ofGroups returns the new states of groups. A group that goes down with its node was not taken
// offline.
func (w *stepObserver) ofGroups(s *failover.State) (list []observed) {
	for _, id := range slices.Sorted(maps.Keys(s.Changed.Groups)) {
		l := s.Live.Groups[id]
		if l == nil || !isUp(s, l.Owner) {
			delete(w.groups, id)
			continue
		}
		now := restingStateOf(l)
		if now == restedUnknown || now == w.groups[id] {
			continue
		}
		w.groups[id] = now
		o := observed{Kind: ObservedGroupOffline, Node: l.Owner, Group: id}
		if now == restedOnline {
			o.Kind = ObservedGroupOnline
		}
		if now != restedFailed { // the decision about the failure has the facts
			list = append(list, o)
		}
	}
	return list
}

func isUp(s *failover.State, node uint32) bool {
	l := s.Live.Nodes[node]
	return l != nil && l.Up
}

// takeObserved is take, and also adds the observations of the step to the history.
func (b *batch) takeObserved(e failover.Event, actions []failover.Action) error {
	w, s := &b.p.stepObserver, b.p.state
	if err := b.observeAll(w.causes(s, e)); err != nil {
		return err
	}
	if err := b.take(e, actions); err != nil {
		return err
	}
	list := w.ofActions(s, actions)
	return b.observeAll(append(list, w.ofGroups(s)...))
}

func (b *batch) observeAll(list []observed) error {
	for _, o := range list {
		if err := b.observe(o); err != nil {
			return err
		}
	}
	return nil
}
