package engine

import (
	"slices"
	"strings"
	"time"

	"clusd/failover"
	"clusd/resmon"
	"clusd/resmon/guard"
)

// This file is what executor makes of the monitor's events: results of actions, and what resources do by themselves.

// event takes an event of the monitor.
func (x *executor) event(ev resmon.Event) {
	text := ""
	x.halts(ev)
	switch ev.Kind { //nolint:exhaustive // the others end commands or are about resources
	case resmon.Suspended: // the guardian logs it, and the planner cannot be reached now
		return
	case resmon.Resumed:
		x.send(failover.Event{Kind: failover.EventResumed, Count: len(ev.Resources), Duration: ev.Duration})
		return
	case resmon.HostLost:
		text = "a resource host is lost"
	case resmon.FoundLeft:
		text = "left running by an earlier run"
	case resmon.Guardian:
		text = "the guardian was replaced"
	}
	if text != "" {
		x.e.log.Warn().Str("resource", ev.Resource).Str("reason", ev.Reason).Int("process", ev.Host).Bool("proved", ev.Proved).Msg(text)
		return
	}
	a, given := x.given[ev.Number]
	switch {
	case given:
		x.result(a, ev)
	case x.left[ev.Resource] != nil:
		x.clear(ev)
	case x.out: // it is of an incarnation that is over
	case x.asked[ev.Number]:
		x.found(ev)
	default:
		x.health(ev)
	}
}

// halts notes what the guardian stops: all that runs and is not spared, and what is given to the monitor until it has ended that.
func (x *executor) halts(ev resmon.Event) {
	switch ev.Kind { //nolint:exhaustive // the others are of resources
	case resmon.Halting:
		x.halting, x.lastHalt = ev.Reason, ev.Reason
		for id, r := range x.runs {
			if !slices.Contains(ev.Spared, id) {
				r.halted = ev.Reason
			}
		}
	case resmon.Halted, resmon.Guardian: // it has ended, or another begins afresh
		x.halting = ""
		x.retire()
	}
}

// excuse says of a failure that the guardian was the cause, if it was: it has stopped the resource, or did not let it start. The answer to an Online
// may be heard only after that: then the failure has the guardian's reason.
func (x *executor) excuse(r *run, e *failover.Event) {
	halted := strings.Contains(e.Text, guard.LeaseOver) || e.Text != "" && e.Text == x.lastHalt
	if r != nil && r.halted != "" {
		halted, e.Text = true, r.halted
	}
	if halted {
		e.Outcome, e.Code = failover.OutcomeHalted, failover.CodeOK
	}
}

// result reports what became of an action, or how far it is.
func (x *executor) result(a failover.Action, ev resmon.Event) {
	r := x.runs[ev.Resource]
	e := failover.Event{
		Kind: failover.EventResult, Node: x.e.node, Incarnation: x.inc, Resource: a.Resource, Number: a.Number, Text: ev.Reason,
	}
	switch ev.Kind { //nolint:exhaustive // the others end no action
	case resmon.Onlined:
		if e.Outcome = failover.OutcomeOnline; r != nil {
			r.halted = x.halting // what was stopped before is no excuse any more
		}
	case resmon.OnlineFailed, resmon.OpenFailed:
		e.Outcome, e.Code, e.Retry = failover.OutcomeFailed, failover.CodeResourceFailed, failover.Retry(ev.Retry)
		x.excuse(r, &e)
	case resmon.Stopped:
		e.Outcome = failover.OutcomeStopped
		delete(x.runs, a.Resource)
	case resmon.NotStopped:
		e.Outcome, e.Code = failover.OutcomeNotStopped, failover.CodeResourceFailed
		if a.Kind == failover.ActionOffline {
			e.Outcome = failover.OutcomeFailed
		}
	case resmon.Progress, resmon.StatusText:
		x.progress(e, ev, r)
		return
	default:
		x.health(ev)
		return
	}
	delete(x.given, ev.Number)
	if r != nil && ev.Host != 0 {
		x.reports.status(a.Resource, x.status(ev))
	}
	x.reports.add(e)
	if e.Outcome == failover.OutcomeOnline {
		x.signs(ev, r)
	}
	x.row.End(a, a.Kind.Succeeded(e.Outcome))
	x.goOn()
	if len(x.runs) == 0 { // a guardian that has nothing to stop at the end of the lease says nothing
		x.retire()
	}
}

func (x *executor) status(ev resmon.Event) Status {
	return Status{Node: x.e.node, Incarnation: x.inc, Host: ev.Host, Text: ev.Text, Information: ev.StatusInformation}
}

// signs reports other signs of life than before.
func (x *executor) signs(ev resmon.Event, r *run) {
	if r == nil {
		return
	}
	now := uint32(ev.StatusInformation)
	changed := now ^ r.signs
	r.signs = now
	e := failover.Event{Kind: failover.EventHealth, Node: x.e.node, Incarnation: x.inc, Resource: ev.Resource, Number: r.number}
	if changed&failover.Signs != 0 {
		e.Outcome, e.Signs = failover.OutcomeSigns, now&failover.Signs
		x.reports.add(e)
	}
	if changed&failover.SignEmbedded != 0 {
		if e.Outcome, e.Signs = failover.OutcomeRecovered, 0; now&failover.SignEmbedded != 0 {
			e.Outcome = failover.OutcomeEmbedded
		}
		x.reports.add(e)
	}
}

// progressEvery bounds how often progress is committed.
const progressEvery = time.Second

func (x *executor) progress(e failover.Event, ev resmon.Event, r *run) {
	if ev.Kind == resmon.StatusText {
		x.reports.status(ev.Resource, x.status(ev))
		x.signs(ev, r)
		return
	}
	now := x.e.wall()
	if r == nil || now.Sub(r.progress) < progressEvery && now.After(r.progress) {
		return
	}
	r.progress = now
	e.Outcome, e.Text = failover.OutcomeProgress, ev.Text
	x.reports.add(e)
}

// health reports what a resource does by itself.
func (x *executor) health(ev resmon.Event) {
	r := x.runs[ev.Resource]
	if r == nil {
		return
	}
	switch ev.Kind { //nolint:exhaustive // the others are no news
	case resmon.StatusText:
		x.progress(failover.Event{}, ev, r)
	case resmon.Configured:
		x.confirmStopTime(ev, r)
	case resmon.Published:
		if now := digest(ev.Published); now != r.public { // another process may have stored it, and a client changed it since
			r.public = now
			x.reports.publish(ev.Resource, ev.Published)
		}
	case resmon.Failing, resmon.Failed:
		if !r.told && ev.Number == r.local {
			r.told = true
			e := failover.Event{
				Kind: failover.EventHealth, Node: x.e.node, Incarnation: x.inc, Resource: ev.Resource, Number: r.number,
				Outcome: failover.OutcomeFailed, Code: failover.CodeResourceFailed, Text: ev.Reason,
			}
			x.excuse(r, &e)
			x.reports.add(e)
		}
	}
}
