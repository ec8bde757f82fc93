package failover

// ofNode wraps a handler with the check common to all node requests.
func (s *State) ofNode(f func(n uint32, r *Request) answer) func(*Request) answer {
	return func(r *Request) answer {
		if s.Config.Nodes[r.Node] == nil {
			return plain(CodeNodeNotFound, "there is no such node")
		}
		s.all = true
		return f(r.Node, r)
	}
}

// cancelDrain abandons a drain or an unfinished eviction.
func (s *State) cancelDrain(n uint32, _ *Request) answer {
	l := s.Live.Nodes[n]
	switch {
	case l == nil || l.Vacate == nil || l.Vacate.Kind == MoveLeave:
		return plain(CodeInvalidState, "node %q is not being drained, so there is nothing to cancel", s.nodeName(n))
	case l.Vacate.Kind == MoveDrain:
		s.endDrain(n)
		return plain(CodeOK, "the drain is cancelled")
	}
	if waits := l.Vacate.Request; waits != "" {
		s.reply(waits, CodeInvalidState, s.reason("the eviction was cancelled", ""))
	}
	s.editNode(n).Vacate = nil
	s.endMoves(n, MoveEvict, "the eviction was cancelled")
	return plain(CodeOK, "the eviction is cancelled")
}

func (s *State) evictNode(n uint32, r *Request) answer { return s.leave(n, MoveEvict, r) }

func (s *State) leaveNode(n uint32, r *Request) answer {
	// If clusd is killed while it stops, its request stays in the database. Applied after the
	// restart, the request would keep all groups off the node.
	if s.up(n) && r.From != 0 && r.From != s.Live.Nodes[n].Incarnation {
		return plain(CodeOK, "the clusd that was stopping has ended")
	}
	return s.leave(n, MoveLeave, r)
}

func (s *State) clearQuarantine(n uint32, _ *Request) answer {
	if l := s.Live.Nodes[n]; l != nil {
		if s.quarantined(n) {
			s.noteNode(n, NodeQuarantineEnded, "its losses are forgotten")
		}
		l = s.editNode(n)
		l.Quarantine, l.Losses = 0, nil
	}
	return plain(CodeOK, "the quarantine is cleared")
}

// pauseNode is ApiPauseNode(Ex) and ApiPauseNodeWithDrainTarget, [MS-CMRP] 3.1.4.2.70, 3.1.4.2.125
// and 3.1.4.2.126.
func (s *State) pauseNode(n uint32, r *Request) answer {
	paused := s.Config.Nodes[n].Paused
	if a, refused := refusal(
		check{paused && s.up(n) && !r.Drain, plain(CodeOK, "the node is already paused")},
		check{!s.up(n), s.refuseAway(CodeNodeDown, n)},
	); refused {
		return a
	}
	if !r.Drain {
		s.setPaused(n, true)
		s.relocateWaiting(n)
		return plain(CodeOK, "the node is paused")
	}
	l := s.Live.Nodes[n]
	remain := r.Flags&PauseRemainOnMoveError != 0
	if a, refused := refusal(
		check{r.Target == n, plain(CodeInvalidTarget, "node %q cannot be the target of its own drain: choose another node", s.nodeName(n))},
		check{r.Target != NodeNone && !s.active(r.Target), s.refuseAway(CodeHostNotAvailable, r.Target)},
		check{l.Vacate != nil, s.refuseAway(CodeEvacuating, n)},
		check{!s.otherActive(n), s.refuseAlone(CodeNodeDown, n)},
	); refused {
		return a
	}
	s.setPaused(n, true)
	s.retryMigrations(n)
	s.noteNode(n, NodeDrainStarted, "its groups move to other nodes")
	l = s.editNode(n)
	l.Drain, l.DrainTarget = DrainInProgress, r.Target
	l.Vacate = &Vacate{Kind: MoveDrain, Target: r.Target, Remain: remain, Since: s.Now}
	return plain(CodeIOPending, "the node is paused and being drained")
}

// relocateWaiting makes groups that were about to start on a newly paused node look for another
// node.
func (s *State) relocateWaiting(n uint32) {
	for _, g := range s.index.groups {
		l := s.Live.Groups[g]
		if l.Owner != n || l.Move != nil || l.Deleting != "" {
			continue
		}
		waits := l.Start != nil
		for _, r := range s.members(g) {
			m := s.Live.Resources[r]
			if m.State == ResourceFailed && m.RestartAt != 0 {
				s.editResource(r).Retried = false // it may restart or fail over as after its first failure
				s.decideRecovery(r, RetryHere)
			}
			waits = waits || m.Bounce || m.State == ResourceOnlinePending && m.At == nil
		}
		if waits && l.Move == nil {
			s.editGroup(g).Parked = true
		}
	}
}

func (s *State) setPaused(n uint32, paused bool) {
	c := s.Config.Nodes[n]
	if c.Paused == paused {
		return
	}
	if c.Paused = paused; paused {
		s.noteNode(n, NodeWasPaused, "no group starts on a paused node")
	} else {
		s.noteNode(n, NodeWasResumed, "the node accepts groups again")
	}
	s.out = append(s.out, Action{
		Kind: ActionPersist, Node: n, Name: ValuePaused, Value: bit(paused),
		Reason: s.reason("a pause must survive a restart of the cluster", ""),
	})
}

// otherActive reports whether another node is Up.
func (s *State) otherActive(n uint32) bool {
	for _, other := range s.index.nodes {
		if other != n && s.active(other) && s.available(other) {
			return true
		}
	}
	return false
}

// resumeNode is ApiResumeNode(Ex), [MS-CMRP] 3.1.4.2.71 and 3.1.4.2.127.
func (s *State) resumeNode(n uint32, r *Request) answer {
	extended := r.Flags&ResumeEx != 0
	failback, kinds := r.Value&^failbackKinds, r.Value&failbackKinds
	if a, refused := refusal(
		check{failback > FailbackPolicy, plain(CodeInvalidParameter, "unknown failback type")},
		check{extended && !s.up(n), s.refuseAway(CodeNodeDown, n)},
		check{extended && !s.Config.Nodes[n].Paused, plain(CodeNodeNotPaused, "node %q is not paused, so there is nothing to resume", s.nodeName(n))},
	); refused {
		return a
	}
	s.endDrain(n)
	s.setPaused(n, false)
	if l := s.Live.Nodes[n]; l != nil {
		l = s.editNode(n)
		l.Drain, l.DrainTarget = DrainNone, NodeNone
	}
	for _, g := range s.index.groups {
		if extended && (failback == FailbackNone || !s.isOfKinds(g, n, kinds)) {
			s.dropFailback(g, func(to uint32) bool { return to == n })
		}
	}
	if s.up(n) {
		s.resumeFailback(n, failback, kinds)
	}
	return plain(CodeOK, "the node is resumed")
}

// leave moves all groups off a node that is evicted or shuts down ([MS-CMRP] 3.1.4.2.72). The
// request is answered when nothing runs there.
func (s *State) leave(n uint32, kind MoveKind, r *Request) answer {
	l := s.Live.Nodes[n]
	if a, refused := refusal(
		check{!s.up(n), plain(CodeOK, "the node is down, so nothing runs on it")},
		check{l != nil && l.Vacate != nil && l.Vacate.Kind != MoveDrain, s.refuseAway(CodeInvalidState, n)},
		check{kind == MoveEvict && !s.otherActive(n), s.refuseAlone(CodeCantEvictActive, n)},
	); refused {
		return a
	}
	s.endDrain(n)
	if kind == MoveEvict {
		s.noteNode(n, NodeEvicting, "its groups move to other nodes first")
	} else {
		s.noteNode(n, NodeStopping, "its resources stop first")
	}
	s.editNode(n).Vacate = &Vacate{Kind: kind, Request: r.ID, Since: s.Now}
	return answer{code: later}
}
