package engine

import (
	"slices"
	"time"

	"clusd/failover"
	"clusd/resmon"
	"clusd/resmon/types"
)

// This file turns the monitor's events into action results and health reports.

// event handles an event of the monitor.
func (x *executor) event(ev resmon.Event) {
	text := ""
	x.halts(ev)
	x.noteWork(ev)
	x.noteOffer(ev)
	x.noteServing(ev)
	switch ev.Kind { //nolint:exhaustive // the others end commands or are about resources
	case resmon.Suspended: // the guardian logs it, and the planner cannot be reached now
		return
	case resmon.StoppedLate:
		return
	case resmon.Resumed:
		x.send(failover.Event{Kind: failover.EventResumed, Count: len(ev.Resources), Duration: ev.Duration})
		return
	case resmon.HostLost:
		text = "lost a resource host"
	case resmon.FoundLeft:
		text = "found a resource left running by a previous process"
	case resmon.Guardian:
		text = "the guardian was replaced"
	}
	if text != "" {
		x.e.log.Warn().Str("resource", ev.Resource).Str("reason", ev.Reason).Int("process", ev.Host).Bool("proved", ev.Proved).Msg(text)
		return
	}
	if r := x.runs[ev.Resource]; r != nil && ev.Facts != nil {
		r.restartWish = ev.Facts.RestartWish
	}
	a, given := x.given[ev.Number]
	switch {
	case x.standby.probing[ev.Number] != "":
		x.probeEnded(ev)
	case x.receptionCommands[ev.Number]:
		x.receptionEvent(ev)
	case given:
		x.result(a, ev)
	case x.left[ev.Resource] != nil:
		x.clear(ev)
	case x.out: // the event belongs to an ended incarnation
	case x.asked[ev.Number]:
		x.found(ev)
	default:
		x.health(ev)
	}
}

// halts tracks which resources the guardian stops: all running ones that it does not spare, and all
// that are started before the halt ends.
func (x *executor) halts(ev resmon.Event) {
	switch ev.Kind { //nolint:exhaustive // the others are of resources
	case resmon.Halting:
		x.halting = ev.Reason
		for id, r := range x.runs {
			if !slices.Contains(ev.Spared, id) {
				r.halted = ev.Reason
			}
		}
		x.haltReceptions(ev.Reason)
	case resmon.Halted, resmon.Guardian: // the halt has ended, or a new guardian has started
		x.halting = ""
		x.retire()
	}
}

// markHalted changes a failure to OutcomeHalted if the guardian stopped the resource or refused its
// start. The result of an Online may arrive after the halt has ended. It is then recognized by the
// monitor's flag.
func markHalted(r *run, ev resmon.Event, e *failover.Event) {
	halted := ev.Blameless
	if r != nil && r.halted != "" {
		halted, e.Text = true, r.halted
	}
	if halted {
		e.Outcome, e.Code = failover.OutcomeHalted, failover.CodeOK
	}
}

// result reports the result or the progress of an action.
func (x *executor) result(a failover.Action, ev resmon.Event) {
	r := x.runs[ev.Resource]
	e := failover.Event{
		Kind: failover.EventResult, Node: x.e.node, Incarnation: x.inc, Resource: a.Resource, Number: a.Number, Text: ev.Reason,
		RestartWish: r != nil && r.restartWish,
	}
	switch ev.Kind { //nolint:exhaustive // the others end no action
	case resmon.Onlined:
		if e.Outcome = failover.OutcomeOnline; r != nil {
			r.halted = x.halting // an earlier halt does not explain later failures
			e.Verdict = x.firstVerdict(r)
		}
	case resmon.OnlineFailed, resmon.OpenFailed:
		e.Outcome, e.Code, e.Retry = failover.OutcomeFailed, failover.CodeResourceFailed, failover.Retry(ev.Retry)
		if ev.Retry == types.RetryForeign { // an older leader knows only RetryElsewhere
			e.Retry, e.Foreign = failover.RetryElsewhere, true
		}
		markHalted(r, ev, &e)
	case resmon.Stopped:
		e.Outcome, e.Sent = failover.OutcomeStopped, a.Ticket != nil && ev.Graceful
		delete(x.runs, a.Resource)
	case resmon.Kept:
		if e.Outcome = failover.OutcomeKept; r != nil {
			r.kept = a.Number
		}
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
	if e.Outcome == failover.OutcomeOnline && r != nil {
		x.signs(ev, r)
		x.reportVerdict(a.Resource, r, false)
		if a.Thaws != 0 { // it has continued with its old configuration
			x.configure(a.Resource)
		}
	}
	x.endSend(a)
	x.row.End(a, a.Kind.Succeeded(e.Outcome))
	x.beginReady()
	if len(x.runs) == 0 { // a guardian with nothing to stop sends no event at lease expiry
		x.retire()
	}
}

func (x *executor) status(ev resmon.Event) Status {
	return Status{Node: x.e.node, Incarnation: x.inc, Host: ev.Host, Text: ev.Text, Information: ev.StatusInformation, Facts: ev.Facts}
}

// signs reports changes in the readiness signals and the embedded failure of a resource.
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

// progressEvery is the minimum interval between progress reports.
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

// health handles an event of a running resource that ends no action.
func (x *executor) health(ev resmon.Event) {
	r := x.runs[ev.Resource]
	if r == nil {
		x.noteLateLack(ev)
		return
	}
	switch ev.Kind { //nolint:exhaustive // the others are no news
	case resmon.StatusText:
		r.shutDown = ev.Facts != nil && ev.Facts.ShutDown
		x.progress(failover.Event{}, ev, r)
	case resmon.Configured:
		x.confirmStopTime(ev, r)
	case resmon.Published:
		if now := digest(ev.Published); now != r.public {
			// The previous process may have stored it, and a client may have changed it since.
			r.public = now
			x.reports.publish(ev.Resource, ev.Published)
		}
	case resmon.Failing, resmon.Failed:
		if !r.told && ev.Number == r.local {
			r.told, x.failed[ev.Resource] = true, true
			e := failover.Event{
				Kind: failover.EventHealth, Node: x.e.node, Incarnation: x.inc, Resource: ev.Resource, Number: r.number,
				Outcome: failover.OutcomeFailed, Code: failover.CodeResourceFailed, Text: ev.Reason, RestartWish: r.restartWish,
				ShutDown: r.shutDown,
			}
			markHalted(r, ev, &e)
			x.reports.add(e)
		}
	}
}
