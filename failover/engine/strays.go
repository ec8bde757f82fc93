package engine

import (
	"cmp"
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/resmon"
)

// This file connects the sweep with the planner: the node reports the resources that it cannot
// prove stopped, answers probes, and stops a resource that the plan does not have on this node.

// plannerKnowsStrays reports whether every possible leader understands reports of strays.
func (x *executor) plannerKnowsStrays() bool { return x.e.db.AllKnow(registry.RideThroughVersion) }

func (x *executor) place() failover.Place { return failover.Place{Node: x.e.node, Incarnation: x.inc} }

// send reports an event of this incarnation to the planner, and returns false if it cannot now.
func (x *executor) send(e failover.Event) bool {
	if x.inc == 0 || x.out || !x.plannerKnowsStrays() {
		return false
	}
	e.Node, e.Incarnation = x.e.node, x.inc
	x.reports.add(e)
	x.reports.poke()
	return true
}

// stuck reports whether a stop of the stray has failed, or the monitor takes long to answer for it.
func (r *stray) stuck() bool { return r.pause > 0 || r.slow }

// cause returns why the stray is not proved stopped.
func (r *stray) cause() string {
	switch {
	case r.reason != "" && r.doubt != "":
		return "the probe failed (" + r.doubt + "), and so did the stop: " + r.reason
	case r.reason != "":
		return r.reason
	case r.runs:
		return "it is still being stopped"
	}
	return "the probe has not returned"
}

// onlyStuckLeft reports whether nothing is left of the sweep but stuck strays.
func (x *executor) onlyStuckLeft() bool {
	for _, r := range x.left {
		if !r.stuck() {
			return false
		}
	}
	return true
}

// reportStray tells the planner of a stray, unless it knows all of that already.
func (x *executor) reportStray(id string, r *stray) {
	cause := r.cause()
	if r.reportedBy == x.inc && r.reported == cause {
		return
	}
	confirmed := r.runs && r.doubt == ""
	stopping := confirmed && r.reason == ""
	if x.send(failover.Event{Kind: failover.EventStray, Resource: id, Text: cause, Unconfirmed: !confirmed, Stopping: stopping}) {
		r.reportedBy, r.reported = x.inc, cause
	}
}

// reportStrays tells the planner of all stuck strays, and then that the list is complete if the
// planner waits for that.
func (x *executor) reportStrays() {
	for id, r := range x.left {
		if r.stuck() {
			x.reportStray(id, r)
		}
	}
	x.reportChecked()
}

func (x *executor) reportChecked() {
	if x.unchecked == 0 || x.unchecked != x.inc || x.checked == x.inc || x.searchFailed || !x.onlyStuckLeft() {
		return
	}
	for id, r := range x.left {
		x.reportStray(id, r)
	}
	if x.send(failover.Event{Kind: failover.EventChecked}) {
		x.checked = x.inc
	}
}

// reportAbsent tells the planner that a stray is proved stopped, if the planner has asked or has
// heard of it, or if a copy was running.
func (x *executor) reportAbsent(id string, r *stray) {
	e := failover.Event{Kind: failover.EventAbsent, Resource: id, Number: r.probe}
	if r.runs && r.doubt == "" {
		e.Text = "a copy was running, and was stopped"
	}
	if r.probe != 0 || r.reportedBy != 0 || e.Text != "" {
		x.send(e)
	}
}

// takeProbe begins a probe that the record of a resource asks of this node, once.
func (x *executor) takeProbe(id string, p *failover.Probe) {
	if p == nil || x.out || x.runs[id] != nil || p.Number <= x.probes[id] || !slices.Contains(p.Pending, x.place()) {
		return
	}
	x.probes[id] = p.Number
	if x.holdsCopy(id) { // the reception has removed all else, and a probe would find its copy
		x.send(failover.Event{Kind: failover.EventAbsent, Resource: id, Number: p.Number})
		return
	}
	if r := x.left[id]; r != nil { // the running probe may use old properties, so clear repeats it
		r.probeAgain, r.wait = true, min(r.wait, 1)
		return
	}
	x.beginProbe(id)
}

func (x *executor) beginProbe(id string) {
	x.left[id] = &stray{probe: x.probes[id]}
	x.queue = append(x.queue, id)
	x.ask()
}

// refuse ends an action for a resource that this incarnation has not started, while a stray of it
// is left, and reports whether it did. The planner then knows of the stray instead of a run that
// cannot be stopped, so it does not have the node fenced.
func (x *executor) refuse(a failover.Action) bool {
	r := x.left[a.Resource]
	if r == nil || x.runs[a.Resource] != nil || !x.plannerKnowsStrays() {
		return false
	}
	x.reportStray(a.Resource, r)
	x.send(failover.Event{
		Kind: failover.EventResult, Resource: a.Resource, Number: a.Number, Outcome: failover.OutcomeStopped,
		Code: failover.CodeInvalidState, Text: "not started, because a copy may already run on this node",
	})
	x.row.End(a, a.Kind != failover.ActionOnline)
	return true
}

// stopMisplaced stops a resource that runs here while the database does not have it here. A correct
// planner never commits that, so this defends against a damaged replica that has led.
func (x *executor) stopMisplaced(id string) {
	misplaced := false
	err := x.e.read(func(tx *registry.Tx) error { // the record from the watch may be older than the start
		l, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		nodes, nodesErr := tx.NodeStates()
		up := slices.ContainsFunc(nodes, func(n registry.NodeState) bool { return n.Up && n.Incarnation == x.inc })
		misplaced = up && l != nil && (l.At == nil || *l.At != x.place())
		return errors.Join(err, nodesErr)
	})
	if err != nil {
		x.e.log.Error().Err(err).Str("resource", id).Msg("failed to check whether the resource belongs on this node")
	}
	if err != nil || !misplaced {
		return
	}
	const reason = "it ran on this node although the database does not place it here"
	x.e.log.Error().Str("resource", id).Msg("stopping a resource that the database does not place on this node")
	delete(x.runs, id)
	x.left[id] = &stray{runs: true, reason: reason}
	x.reportStray(id, x.left[id])
	x.inquire(id)
}

// takeStopTime passes the stop time and the group that the planner has committed for a run to the
// monitor.
func (x *executor) takeStopTime(id string, r *run, l *failover.ResourceLive) {
	if l.Run != r.number || l.StopVersion < r.stopVersion {
		return
	}
	unconfirmed := l.StopWait > l.StopTime && r.configuring == 0
	if l.StopVersion == r.stopVersion && l.Group == r.group && !unconfirmed {
		return
	}
	r.group, r.stopTime, r.stopVersion = cmp.Or(l.Group, r.group), l.StopTime, l.StopVersion
	r.configuring = x.configure(id)
}

// confirmStopTime tells the planner that the guardian uses the latest stop time. After a failure
// the planner keeps the longer wait.
func (x *executor) confirmStopTime(ev resmon.Event, r *run) {
	if ev.Number != r.configuring {
		return
	}
	if ev.Reason != "" {
		r.configuring = 0 // the next change of the record tries again
		return
	}
	x.send(failover.Event{
		Kind: failover.EventHealth, Resource: ev.Resource, Number: r.number, Outcome: failover.OutcomeStopTime, StopVersion: r.stopVersion,
	})
}
