package failover

import "time"

// onResult applies the result of an action. It ignores results of superseded actions and of earlier
// incarnations.
func (s *State) onResult(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || l.Op == nil || l.Op.Number != e.Number || l.Op.Place != (Place{e.Node, e.Incarnation}) {
		return
	}
	for _, p := range sortedKeys(l.Op.After) {
		// This action began, so its predecessors succeeded, even if their results are late or lost.
		first := e
		first.Resource, first.Number, first.Outcome = p, l.Op.After[p], OutcomeStopped
		if l.Op.Kind == ActionOnline {
			first.Outcome = OutcomeOnline
		}
		first.Sent, first.Verdict = false, Verdict{}
		first.RestartWish = s.Live.Resources[p] != nil && s.Live.Resources[p].RestartWish
		s.onResult(first)
	}
	s.noteRestartWish(e)
	switch {
	case l.Op.Kind.Succeeded(e.Outcome):
		s.release(e.Resource)
	case e.Outcome != OutcomeProgress:
		s.cancelFollowers(e.Resource, true)
	}
	s.recordResult(e.Resource, l.Op.Kind == ActionOffline && e.Outcome == OutcomeStopped)
	if s.onThawResult(e) || s.onTicketResult(e) {
		return
	}
	switch e.Outcome {
	case OutcomeProgress:
		s.extendDeadline(e.Resource)
	case OutcomeOnline:
		if l.Op.Kind == ActionOnline {
			s.cameOnline(e.Resource)
			s.setVerdict(e.Resource, e.Verdict, 0)
		}
	case OutcomeStopped:
		if l.Op.Kind == ActionOnline {
			s.fail(e.Resource, e.Code, e.Text) // it stopped by itself
		}
		s.forgiveDependents(e.Resource)
		s.markStopped(e.Resource)
	case OutcomeFailed, OutcomeKept: // the latter only if its ticket is void
		s.opFailed(e)
	case OutcomeHalted:
		s.halted(e)
	case OutcomeNotStopped:
		s.block(e.Resource, or(e.Text, "it could not be terminated"))
	case OutcomeEmbedded, OutcomeRecovered, OutcomeSigns, OutcomeStopTime: // health reports only
	}
}

func or(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

func (s *State) cameOnline(r string) {
	l := s.editResource(r)
	l.Op, l.Code, l.Retried, l.Input, l.FailedStarts = nil, CodeOK, false, nil, 0
	l.Halted = false
	if l.Probe != nil {
		l.Probed, l.Probe = l.Probe.Identity, nil
	}
	s.setState(r, ResourceOnline)
}

// markStopped records that a resource is proved stopped.
func (s *State) markStopped(r string) {
	s.endCloneRun(r)
	s.endTicketOfRun(r)
	l := s.editResource(r)
	l.At, l.Op, l.Run, l.Blocked, l.Force, l.Heartbeat, l.Ready, l.Embedded = nil, nil, 0, "", false, 0, 0, false
	l.StopTime, l.StopWait, l.StopVersion, l.Mount = 0, 0, 0, Mount{}
	l.Unmounted, l.Frozen = false, nil
	l.Verdict, l.VerdictSince = Verdict{}, 0
	if l.State != ResourceFailed || l.Bounce {
		s.setState(r, ResourceOffline)
	}
	g := s.Live.Groups[l.Group]
	if known := g != nil && s.Config.Resources[r] != nil; known && !s.fits(r, g.Owner) && (l.Bounce || l.State == ResourceOffline && s.wants(l.Group)[r]) {
		s.editGroup(l.Group).Parked = true // it should restart, but its possible owners have changed
	}
	l.Bounce = false
	if g == nil || g.Move == nil {
		l.Input = nil
	}
}

// opFailed handles a failed action. A failure never proves that the resource stopped. A failed
// Terminate is repeated.
func (s *State) opFailed(e Event) {
	kind := s.Live.Resources[e.Resource].Op.Kind
	if kind == ActionTerminate {
		s.block(e.Resource, or(e.Text, "it could not be terminated"))
		return
	}
	if kind == ActionOffline {
		s.dropOp(e.Resource)
		s.stopFailed(e.Resource, e.Code, e.Text)
		return
	}
	if !e.Foreign || !s.markForeign(e.Resource, e.Node) {
		s.failFor(e.Resource, e.Retry, e.Code, e.Text)
	}
}

// halted handles a resource that the node stopped because its run lease was expiring, when the
// lease was then renewed. The resource is proved stopped and restarted. Like the loss of a node,
// this counts against neither RestartThreshold nor FailoverThreshold.
func (s *State) halted(e Event) {
	l := s.Live.Resources[e.Resource]
	if l.Op != nil && l.Op.Kind != ActionOnline && l.Op.After == nil && !l.Ticket.at(TicketSending) {
		// A chained stop that has not begun may still be cancelled.
		return // it is being stopped anyway
	}
	starting := l.Op != nil && l.Op.Kind == ActionOnline
	l = s.dropOp(e.Resource)
	l.Bounce, l.Force = true, true
	if s.leftAlone(e.Resource) {
		s.note(l.Group, s.resourceName(e.Resource)+": stays Offline", s.reason("the resource is in maintenance mode, so it is not restarted", ""))
		return
	}
	if g := s.Live.Groups[l.Group]; g != nil && s.Config.Resources[e.Resource] != nil && (!s.active(g.Owner) || !s.possible(e.Resource, g.Owner)) {
		g.Parked = true // it cannot start again here
	}
	if !starting || !l.Halted { // a node without a lease refuses one start after the other
		s.note(l.Group, s.resourceName(e.Resource)+": restart", s.reason("the resource restarts, and this does not count as a failure", ""))
	}
	l.Halted = true
}

// setFailed marks a resource as failed, without recovery.
func (s *State) setFailed(r string, code uint32, text string) {
	l := s.editResource(r)
	l.Code, l.Failure, l.Stranded, l.Recovery, l.Limit = code, text, false, "", ""
	l.FailedAt, l.FailedOn = s.Now, NodeNone
	if l.At != nil {
		l.FailedOn = l.At.Node
	} else if g := s.Live.Groups[l.Group]; g != nil {
		l.FailedOn = g.Owner
	}
	s.setState(r, ResourceFailed)
}

// stopFailed marks a resource as failed because it did not go offline. If it was stopping only for
// its group or its providers, it needs no recovery. Once proved stopped, it restarts with them.
func (s *State) stopFailed(r string, code uint32, text string) {
	s.setFailed(r, code, text)
	s.noteFailedStop(r)
	if c := s.Config.Resources[r]; c != nil && s.Live.Groups[c.Group] != nil && (s.holdsDown(c.Group) || s.wants(c.Group)[r]) {
		s.editResource(r).Bounce = true
	}
}

// onHealth applies a health report of a running resource. It ignores reports of earlier runs.
func (s *State) onHealth(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || l.At == nil || *l.At != (Place{e.Node, e.Incarnation}) || l.Run != e.Number || l.State == ResourceFailed {
		return
	}
	if l.Op != nil && l.Op.Kind == ActionTerminate {
		return // it is being stopped anyway
	}
	switch e.Outcome {
	case OutcomeFailed, OutcomeStopped:
		// Even in maintenance mode: the node may have stopped the resource before it learned of the
		// mode.
		s.noteRestartWish(e)
		if !e.ShutDown || !s.stayOff(e.Resource) {
			s.fail(e.Resource, e.Code, e.Text)
		}
	case OutcomeHalted:
		s.halted(e)
	case OutcomeEmbedded:
		s.embeddedFailure(e)
	case OutcomeRecovered:
		if l.Embedded {
			s.editResource(e.Resource).Embedded = false
		}
	case OutcomeSigns:
		s.signs(e)
	case OutcomeStopTime:
		s.stopTimeConfirmed(e)
	case OutcomeOnline, OutcomeNotStopped, OutcomeProgress, OutcomeKept: // results only
	}
}

// signs records when each readiness signal of a resource began.
func (s *State) signs(e Event) {
	since := func(before time.Duration, sign uint32) time.Duration {
		switch {
		case e.Signs&sign == 0:
			return 0
		case before != 0:
			return before
		}
		return max(s.Now, 1)
	}
	l := s.Live.Resources[e.Resource]
	heartbeat, ready := since(l.Heartbeat, SignHeartbeat), since(l.Ready, SignReady)
	if heartbeat != l.Heartbeat || ready != l.Ready {
		l = s.editResource(e.Resource)
		l.Heartbeat, l.Ready = heartbeat, ready
	}
}

// embeddedFailure applies EmbeddedFailureAction: 0 ignores the failure, and 1 shows it. With 2,
// expire fails the resource once no action is pending.
func (s *State) embeddedFailure(e Event) {
	action := s.Config.Resources[e.Resource].EmbeddedFailureAction
	if action == 0 {
		return
	}
	l := s.editResource(e.Resource)
	l.Embedded = true
	if action == 1 {
		s.note(l.Group, s.resourceName(e.Resource)+": the application inside failed", s.reason("EmbeddedFailureAction is 1, so the failure is only reported", ""))
	}
}
