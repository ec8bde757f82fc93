package failover

import (
	"cmp"
	"slices"
	"time"
)

// Step applies one event to the state and returns the actions to carry out, in order. It is
// deterministic; see the package comment.
//
// The event first changes the objects that it concerns (applyEvent). Then plan compares the wanted
// state with the actual one, so a decision that later events have outdated is simply made again.
func Step(s *State, e Event) []Action {
	s.begin(e)
	s.deferOthers(&e)
	s.applyEvent(e)
	s.plan()
	s.updateAgenda()
	return s.out
}

func (s *State) begin(e Event) {
	s.derive()
	s.out, s.edits, s.all, s.rest = nil, 0, s.Live.Cluster.Unfinished, false
	s.partners, s.asks, s.reconfigured, s.reviewedClones = nil, nil, map[string]bool{}, map[string]bool{}
	s.Changed = Changed{Groups: map[string]bool{}, Resources: map[string]bool{}, Nodes: map[uint32]bool{}}
	if due := e.At > s.Now && s.concernDue(e.At); !due && e.Kind == EventTick {
		s.all = true // no timer says what the tick is for
	}
	s.Now, s.Local = max(s.Now, e.At), e.Local
	s.cause, s.who = s.describe(e), e.Who
	if e.Request != nil {
		s.who = e.Request.Who
	}
}

func (s *State) applyEvent(e Event) {
	switch e.Kind {
	case EventConfig:
		if e.Partial() {
			s.onPartialConfig(e.Only, cmp.Or(e.Shared, &Shared{}), e.Config)
		} else {
			s.onConfig(e.Config)
		}
	case EventRequest:
		s.onRequest(e.Request)
	case EventResult:
		s.onResult(e)
	case EventHealth:
		s.onHealth(e)
	case EventNodeUp:
		s.onNodeUp(e.Node, e.Incarnation)
	case EventNodeDown:
		s.onNodeDown(e)
	case EventLease:
		s.onLease(e.Node, e.Incarnation, e.OK)
	case EventStray:
		s.onStray(e)
	case EventAbsent:
		s.onAbsent(e)
	case EventReadiness:
		s.onReadiness(e)
	case EventVerdict:
		s.onVerdict(e)
	case EventWork:
		s.onWork(e)
	case EventStopTook:
		s.onStopTook(e)
	case EventResumed:
		s.onResumed(e)
	case EventChecked:
		s.onChecked(Place{e.Node, e.Incarnation})
	case EventScores:
		s.onScores(e)
	case EventAttributes:
		s.onAttributes(e.Attributes)
	case EventNetworks:
		s.Config.Networks, s.all = e.Networks, true
	case EventNotified:
		s.onNotified(e)
	case EventFenced:
		s.onFenced(Place{e.Node, e.Incarnation})
	case EventOffer:
		s.onOffer(e)
	case EventAdmission:
		s.onAdmission(e)
	case EventTick: // begin has found the timers
	}
}

// maxRounds limits the planning passes of a step. A pass is repeated only if it changed something.
// Four are usually enough.
const maxRounds = 100

// plan emits the actions that lead to the wanted state.
func (s *State) plan() {
	for round := range maxRounds {
		before := s.edits
		s.planNodes()
		s.concernRelations()
		clones := s.concernClones()
		s.eachConcerned(s.abandonDeletion)
		// Whether a group may move depends on the maintenance mode of the groups that follow it.
		s.eachConcerned(s.unlessFull(s.syncMaintenance))
		// All owners come first, because the starts of groups depend on each other.
		s.eachConcerned(s.unlessFull(s.planOwner))
		s.planRules()
		s.eachConcerned(s.unlessFull(s.planMembers))
		s.planOrphans()
		s.planShutdown()
		for _, name := range clones {
			s.planClone(name)
		}
		s.eachConcerned(s.refresh)
		if s.edits == before {
			break
		}
		// A stop passes along a chain of relations by one group in each pass.
		s.rest = s.rest || round == maxRounds-1 && s.index.hasRelations()
	}
	s.persistStrays()
	if !s.rest { // they may be waiting for the deferred work
		s.answerWaiters()
	}
	if s.rest != s.Live.Cluster.Unfinished {
		s.editCluster().Unfinished = s.rest
	}
}

// DefaultMost is the default of State.Most. Twice as many records still fit into one database
// command.
const DefaultMost = 2000

// full reports whether the step has reached its limit of changed records. The next step then
// continues the work, whatever its event, and Next requests it at once. The engine commits each
// step as one command, and a node loss may affect thousands of groups.
func (s *State) full() bool {
	if len(s.Changed.Groups)+len(s.Changed.Resources) < cmp.Or(s.Most, DefaultMost) {
		return false
	}
	s.rest = true
	return true
}

// eachConcerned calls f for the groups that this step may change, in order of priority. That
// includes a group that f sets in motion before its turn, as a pass over all groups would.
func (s *State) eachConcerned(f func(g string)) {
	list := s.toPlan()
	for i := 0; i < len(list); i++ {
		if s.concerned(list[i]) {
			f(list[i])
		}
		for _, g := range s.agenda.late {
			if at, listed := slices.BinarySearchFunc(list, g, s.Config.compareGroups); !listed && at > i {
				list = slices.Insert(slices.Clip(list), at, g)
			}
		}
		s.agenda.late = nil
	}
}

// unlessFull wraps f so that it does nothing once the step is full.
func (s *State) unlessFull(f func(g string)) func(g string) {
	return func(g string) {
		if !s.full() {
			f(g)
		}
	}
}

// concerned reports whether this step may change a group: the event is about it, or it waits for
// others.
func (s *State) concerned(g string) bool {
	l := s.Live.Groups[g]
	return l != nil && (s.all || s.Changed.Groups[g] || s.reconfigured[g] || s.partners[g] || l.unsettled())
}

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

func millis(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }
