package engine

import (
	"cmp"
	"fmt"
	"time"

	"clusd/failover"
	"clusd/internal/api/application"
	"clusd/internal/api/output"
	"clusd/internal/cluster/incidents"
)

// This file finds why a group does not serve.

// recentFailure is how long a failure explains a missing resource that a new planner finds.
const recentFailure = time.Minute

// explain sets the cause of an observation, and moves its time back to the fault if that is known.
func (f stepFacts) explain(o *incidents.Observation, g string, was *front) {
	s, e := f.state, f.event
	v := s.Service(g)
	switch failed := f.failedAmong(v.Missing); {
	case e.Kind == failover.EventNodeDown && !e.Clean && f.isHitBy(g, was):
		f.explainLoss(o)
	case e.Outcome == failover.OutcomeHalted:
		o.Cause, o.AfterLease = application.LeaseLost, true
		o.Why = nodeName(&s.Config, e.Node) + " had no lease, and stopped it"
	case v.Cutoff != nil:
		o.Cause, o.Why = application.NetworkFailed, v.Cutoff.Reason
		o.At = f.wallTime(v.Cutoff.Since)
	case failed != "":
		f.explainFailure(o, failed)
	case f.isFailure():
		f.explainFailure(o, e.Resource) // of a clone or a group that this one needs
	case v.Refusing != "":
		l := s.Live.Resources[v.Refusing]
		o.Cause, o.At = application.CannotServe, f.wallTime(l.VerdictSince)
		o.Why, _ = output.Split(l.Verdict.Why) // the output may hold secrets
	default:
		o.Cause, o.Why = f.decision(g, v.Missing)
	}
}

// isHitBy reports whether the node of the event ran a group, or was to start it.
func (f stepFacts) isHitBy(g string, was *front) bool {
	for i := range f.actions {
		if a := &f.actions[i]; a.Kind == failover.ActionMoved && a.Group == g && a.Move.From == f.event.Node {
			return true
		}
	}
	return was.node == f.event.Node || f.state.Live.Groups[g].Owner == f.event.Node
}

func (f stepFacts) explainLoss(o *incidents.Observation) {
	e := f.event
	o.Cause, o.AfterLease = application.NodeLost, true
	o.Why = fmt.Sprintf("node %s was lost", nodeName(&f.state.Config, e.Node))
	ago, known := f.lastHeard(e.Node, e.Incarnation)
	o.At, o.Unheard = f.wall.Add(-ago), !known
}

// failedAmong returns a resource that has failed in this step, or "".
func (f stepFacts) failedAmong(resources []string) string {
	for _, r := range resources {
		l := f.state.Live.Resources[r]
		lately := f.firstSight && (l.State == failover.ResourceFailed || f.state.Now-l.FailedAt < recentFailure)
		if l.FailedAt != 0 && (l.FailedAt == f.state.Now || lately) {
			return r
		}
	}
	return ""
}

// isFailure reports whether the event is the failure of a resource.
func (f stepFacts) isFailure() bool {
	l := f.state.Live.Resources[f.event.Resource]
	return l != nil && l.FailedAt == f.state.Now
}

func (f stepFacts) explainFailure(o *incidents.Observation, resource string) {
	c, l := &f.state.Config, f.state.Live.Resources[resource]
	o.Cause = application.ResourceFailed
	o.Why = fmt.Sprintf("resource %q failed", resourceName(c, resource))
	if l.FailedOn != failover.NodeNone {
		o.Why += " on " + nodeName(c, l.FailedOn)
	}
	if cause, _ := output.Split(l.Failure); cause != "" { // the output may hold secrets
		o.Why += " (" + cause + ")"
	}
}

// moveCauses has the kinds of moves that follow a fault.
var moveCauses = map[failover.MoveKind]application.Cause{ //nolint:exhaustive // the others are planned
	failover.MoveFailover: application.ResourceFailed,
	failover.MoveReturn:   application.ResourceFailed,
	failover.MoveNodeLoss: application.NodeLost,
	failover.MoveNetwork:  application.NetworkFailed,
}

// decision returns the planner's own reason for stopping a group.
func (f stepFacts) decision(g string, missing []string) (application.Cause, string) {
	live := &f.state.Live
	if live.Cluster.Shutdown != nil {
		return application.Planned, "the cluster was shut down"
	}
	if m := live.Groups[g].Move; m != nil {
		cause, _ := output.Split(m.Reason.Cause)
		return cmp.Or(moveCauses[m.Kind], application.Planned), cmp.Or(cause, "it was moved")
	}
	for _, r := range missing {
		if why := live.Resources[r].Why; why != nil {
			cause, _ := output.Split(why.Reason.Cause)
			return application.Planned, cause
		}
	}
	return application.Planned, "it was stopped"
}
