package failover

import (
	"maps"
	"slices"
)

// While many groups move, each step visits all of them, so their results would take quadratic time.
// A brief step plans only for the group of its result, and defers the rest as a full step does.
//
// That is safe because deferring only delays actions. Each action that a brief step emits passes
// the same checks on the same records. Unfinished makes the next step visit every group, also under
// another leader.

// minBacklog is the number of results in a row that pays for one visit of all groups.
const minBacklog = 16

// MarkBacklog sets Event.Backlog in a list of events that will be stepped without a pause.
func MarkBacklog(events []*Event) {
	for len(events) > 0 {
		run := slices.IndexFunc(events, func(e *Event) bool { return !e.succeeded() })
		if run < 0 {
			run = len(events)
		}
		for i, e := range events[:run] {
			e.Backlog = run >= minBacklog && i < run-1
		}
		events = events[min(run+1, len(events)):]
	}
}

func (e *Event) succeeded() bool {
	return e.Kind == EventResult && (e.Outcome == OutcomeOnline || e.Outcome == OutcomeStopped)
}

// deferOthers makes the step brief if it would otherwise go through most groups.
func (s *State) deferOthers(e *Event) {
	if s.brief = e.Backlog && e.succeeded() && s.standsAlone(e.Resource) && s.visitsMany(); s.brief {
		s.all, s.rest = false, true
	}
}

// standsAlone reports whether a resource's group is no part of a clone, needs no other group on its
// node, and has no guest that could lose its memory.
func (s *State) standsAlone(r string) bool {
	c := s.Config.Resources[r]
	return c != nil && s.Config.Groups[c.Group] != nil && !s.isBound(c.Group) && s.roleOf(c.Group) == "" && !s.hasNeeds(c.Group) &&
		!s.migrating(c.Group) && s.runningGuests(c.Group) == nil
}

func (s *State) visitsMany() bool {
	for _, n := range s.Live.Nodes {
		if n.Vacate != nil {
			return true
		}
	}
	return s.all || s.Live.Cluster.Shutdown != nil || len(s.agenda.groups) > len(s.index.groups)/minBacklog
}

// toPlan returns, in order of priority, at least the groups that this step plans for.
func (s *State) toPlan() []string {
	if !s.brief || s.all {
		return s.candidates()
	}
	list := slices.AppendSeq(slices.Collect(maps.Keys(s.Changed.Groups)), maps.Keys(s.partners))
	list = slices.DeleteFunc(list, func(g string) bool { return s.Config.Groups[g] == nil })
	slices.SortFunc(list, s.Config.compareGroups)
	return slices.Compact(list)
}
