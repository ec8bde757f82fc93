package engine

import (
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/query"
	"clusd/resmon"
	"clusd/resmon/types"
)

// This file tells the planner which resources have work outside of their processes, and how long
// their stops take.

// outsideWork is what a run knows of that.
type outsideWork struct {
	verdict *types.Work // of its type; nil until there is one
	planned bool        // the plan has the work as outside
	stopped time.Time   // when its Offline began
}

// lateStop is a stop that has outlasted the lease, and that the planner has yet to hear of.
type lateStop struct {
	took  time.Duration
	ended time.Time
}

// sendOutside is send for the events that older leaders do not know.
func (x *executor) sendOutside(e failover.Event) bool {
	return x.e.db.AllKnow(registry.RoutineVersion) && x.send(e)
}

// noteWork takes the verdict on a running resource, and the time of its stop, from an event.
func (x *executor) noteWork(ev resmon.Event) {
	if ev.Kind == resmon.StoppedLate {
		x.late[ev.Resource] = lateStop{ev.Duration, x.e.wall().Add(-ev.Ago)}
		return
	}
	r := x.runs[ev.Resource]
	if r == nil {
		return
	}
	if ev.Facts != nil && ev.Facts.Work != nil && (r.work.verdict == nil || *r.work.verdict != *ev.Facts.Work) {
		r.work.verdict = ev.Facts.Work
		x.reportWork(ev.Resource, r)
	}
	// Other stops may be quick only because the work has already ended.
	orderly := ev.Kind == resmon.Stopped && ev.Reason == "" && x.given[ev.Number].Kind == failover.ActionOffline && !r.told && r.halted == ""
	if w := r.work.verdict; orderly && w != nil && w.Outside && w.ForcedStop == 0 {
		took := max(x.e.wall().Sub(r.work.stopped), 0).Round(time.Millisecond)
		x.sendOutside(failover.Event{Kind: failover.EventStopTook, Resource: ev.Resource, OK: true, Duration: took})
	}
}

// reportWork sends a verdict that the plan lacks.
func (x *executor) reportWork(id string, r *run) {
	if w := r.work.verdict; w != nil && w.Outside != r.work.planned {
		x.sendOutside(failover.Event{Kind: failover.EventWork, Resource: id, OK: w.Outside, Duration: w.ForcedStop})
	}
}

// reportOutside runs on each tick. It sends what could not be sent before, as during an upgrade or
// while the node was not a member.
func (x *executor) reportOutside() {
	for id, r := range x.runs {
		x.reportWork(id, r)
	}
	for id, late := range x.late {
		e := failover.Event{Kind: failover.EventStopTook, Resource: id, Duration: late.took.Round(time.Millisecond), Ago: x.e.wall().Sub(late.ended)}
		if _, until := x.e.db.RunLease(); until != 0 && x.sendOutside(e) {
			delete(x.late, id)
		}
	}
}

// stopOf describes how a resource stops. It returns nil if its type has given no verdict.
func stopOf(tx *registry.Tx, id string, l *failover.ResourceLive) (*query.Stop, error) {
	status, err := peek[Status](tx, statusRecord(id))
	if err != nil || status == nil || status.Facts == nil || status.Facts.Work == nil {
		return nil, err
	}
	w := status.Facts.Work
	return &query.Stop{WorkOutside: w.Outside, Reason: w.Reason, Wait: max(l.StopWait, l.OutsideWait)}, nil
}
