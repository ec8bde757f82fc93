package failover

import (
	"cmp"
	"fmt"
	"time"
)

// Step applies one event to the state and returns the actions to carry out, in order. It is
// deterministic; see the package comment.
//
// The event first changes the objects that it concerns (applyEvent). Then plan compares the wanted
// state with the actual one, so a decision that later events have outdated is simply made again.
func Step(s *State, e Event) []Action {
	s.begin(e)
	s.applyEvent(e)
	s.plan()
	return s.out
}

func (s *State) begin(e Event) {
	s.out, s.edits, s.all, s.rest = nil, 0, s.Live.Cluster.Unfinished, false
	s.Changed = Changed{Groups: map[string]bool{}, Resources: map[string]bool{}, Nodes: map[uint32]bool{}}
	if e.At > s.Now {
		at, ok := s.Next()
		s.all = s.all || ok && at <= e.At // a tick was due, and Next will not request it again
	}
	s.Now, s.Local = max(s.Now, e.At), e.Local
	if s.index == nil {
		s.index = newIndex(&s.Config)
	}
	s.cause = s.describe(e)
}

func (s *State) applyEvent(e Event) {
	switch e.Kind {
	case EventConfig:
		s.onConfig(e.Config)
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
	case EventResumed:
		s.onResumed(e)
	case EventChecked:
		s.onChecked(Place{e.Node, e.Incarnation})
	case EventTick:
		s.all = true
	}
}

// maxRounds limits the planning passes of a step. A pass is repeated only if it changed something.
// Four are usually enough.
const maxRounds = 100

// plan emits the actions that lead to the wanted state.
func (s *State) plan() {
	for range maxRounds {
		before := s.edits
		s.planNodes()
		s.eachConcerned(s.abandonDeletion)
		// All owners come first, because the starts of groups depend on each other.
		s.eachConcerned(s.unlessFull(s.planOwner))
		s.eachConcerned(s.unlessFull(s.planMembers))
		s.planOrphans()
		s.planShutdown()
		s.eachConcerned(s.refresh)
		if s.edits == before {
			break
		}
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

// eachConcerned calls f for the groups that this step may change, in order of priority.
func (s *State) eachConcerned(f func(g string)) {
	for _, g := range s.index.groups {
		if s.concerned(g) {
			f(g)
		}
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
	return l != nil && (s.all || s.Changed.Groups[g] || l.Start != nil || l.Queued != nil || l.Move != nil || l.Failback != nil ||
		l.Parked)
}

// describe returns the text of an event for Reason.Cause.
func (s *State) describe(e Event) string {
	switch e.Kind {
	case EventConfig:
		return "the configuration changed"
	case EventRequest:
		return s.describeRequest(e.Request)
	case EventResult:
		return fmt.Sprintf("action %d for %s: %s%s", e.Number, s.resourceName(e.Resource), e.Outcome, suffix(e.Code, e.Text))
	case EventHealth:
		return fmt.Sprintf("%s on %s: %s%s", s.resourceName(e.Resource), s.nodeName(e.Node), e.Outcome, suffix(e.Code, e.Text))
	case EventNodeUp:
		return "node " + s.nodeName(e.Node) + " came up"
	case EventNodeDown:
		if e.Clean {
			return "node " + s.nodeName(e.Node) + " left"
		}
		return "node " + s.nodeName(e.Node) + " went down"
	case EventLease:
		if e.OK {
			return "node " + s.nodeName(e.Node) + " renews its lease again"
		}
		return "node " + s.nodeName(e.Node) + " does not renew its lease"
	case EventStray, EventAbsent:
		return fmt.Sprintf("%s looked for %s%s", s.nodeName(e.Node), s.resourceName(e.Resource), suffix(0, e.Text))
	case EventResumed:
		return "the run lease of " + s.nodeName(e.Node) + " had ended, and was renewed"
	case EventChecked:
		return "node " + s.nodeName(e.Node) + " has checked its resources"
	case EventTick:
		return "time has passed"
	}
	return string(e.Kind)
}

func (s *State) describeRequest(r *Request) string {
	if r == nil {
		return "an empty request"
	}
	text := "request " + string(r.Kind)
	switch {
	case s.Config.Groups[r.Object] != nil:
		text += " " + s.groupName(r.Object)
	case s.Config.Resources[r.Object] != nil:
		text += " " + s.resourceName(r.Object)
	}
	if r.Node != NodeNone {
		text += " " + s.nodeName(r.Node)
	}
	if r.Who != "" {
		text += " by " + r.Who
	}
	return text
}

func suffix(code uint32, text string) string {
	switch {
	case text != "" && code != 0:
		return fmt.Sprintf(" (%s, code %d)", text, code)
	case text != "":
		return " (" + text + ")"
	case code != 0:
		return fmt.Sprintf(" (code %d)", code)
	}
	return ""
}

func seconds(n uint32) time.Duration { return time.Duration(n) * time.Second }

func millis(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }
