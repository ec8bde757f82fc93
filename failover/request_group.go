package failover

import (
	"slices"

	"clusd/internal/api/reason"
)

// ofGroup wraps a handler with the checks common to all group requests.
func (s *State) ofGroup(f func(g string, r *Request) answer) func(*Request) answer {
	return func(r *Request) answer {
		if a, refused := refusal(
			check{s.Config.Groups[r.Object] == nil, plain(CodeGroupNotAvailable, "there is no such group")},
			check{s.Live.Cluster.Shutdown != nil, shuttingDown},
		); refused {
			return a
		}
		s.Changed.Groups[r.Object] = true
		return f(r.Object, r)
	}
}

// onlineGroup is ApiOnlineGroup(Ex), [MS-CMRP] 3.1.4.2.50 and 3.1.4.2.129.
func (s *State) onlineGroup(g string, r *Request) answer {
	l := s.Live.Groups[g]
	const known = OnlineGroupIgnoreLock | OnlineGroupSynchronous | OnlineGroupBestNode | OnlineGroupIgnoreAffinity
	ignoreAffinity := r.Flags&OnlineGroupIgnoreAffinity != 0
	to, why := NodeNone, s.reason("the request asks for the best node", "")
	if !s.up(l.Owner) {
		why.Rule = "the group has no owner that is up, so it starts on the best node"
	}
	if best, considered := s.preferredStart(g); best != NodeNone {
		to, why = best, s.reason("the group starts on the node that it prefers by its attributes", considered)
	}
	if r.Flags&OnlineGroupBestNode != 0 && s.stopped(g) || !s.up(l.Owner) { // a running group is not moved
		to, why.Considered = s.choose(choice{group: g, run: true, ignoreAffinity: ignoreAffinity, fallback: l.Owner})
	}
	moves, at := to != NodeNone && to != l.Owner, l.Owner
	if moves {
		at = to
	}
	if a, refused := refusal(
		check{r.Flags&^known != 0, unknownFlags},
		check{s.Config.Groups[g].Special, plain(CodeSpecialGroup, "group %q holds shared volumes, which clients cannot bring online", s.groupName(g))},
		check{s.pending(g), s.refusePending(g)},
		check{s.locked(g) && r.Flags&OnlineGroupIgnoreLock == 0, s.refuseLocked(s.members(g)...)},
		check{!ignoreAffinity && s.disturbs(g, at) != "", s.refuseBeside(g, at, s.disturbs(g, at))},
	); refused {
		return a
	}
	if moves || s.active(l.Owner) && s.runsAnywhere(g) { // a failed request confirms nothing about the disks
		s.confirmStopped(s.members(g))
		s.resetFailovers(g, s.members(g)...)
	}
	s.resetFailoversOfRunning(g)
	s.persistGroup(g, true)
	s.permit(s.members(g)...)
	for _, m := range s.members(g) {
		s.persistResource(m, true)
		s.requestOnline(m, WishNone, r.Input)
		s.clearForeign(m) // the node may have joined the network since
	}
	l = s.editGroup(g)
	l.NoStart, l.Anywhere = false, ignoreAffinity
	// Members may have been added after placement.
	misplaced := s.up(l.Owner) && s.stopped(g) && !s.hostable(g, l.Owner)
	l.Parked = l.Parked || misplaced
	if l.Started == 0 {
		was := l.Start
		l.Start = &Start{Since: s.Now, Providers: true}
		if was != nil && was.Status == StatusWaitingForProvider { // a repeated request does not extend the wait
			l.Start.Since, l.Start.Planned = was.Since, was.Planned
		}
	}
	if moves {
		// A group with anchors goes there even if they are not online yet.
		s.startMove(g, &Move{Kind: MoveClient, To: to, Named: s.hasNeeds(g), Flags: bit(ignoreAffinity) * MoveIgnoreAffinity, Input: r.Input, Reason: why})
	}
	switch {
	case !s.up(l.Owner) && to == NodeNone:
		return s.refuseNowhere(CodeHostNotAvailable, g)
	case l.Move == nil && s.up(l.Owner) && s.Config.Nodes[l.Owner].Paused && !s.satisfied(g):
		return s.refusePaused(l.Owner)
	case misplaced && l.Move == nil && !s.runsAnywhere(g):
		return s.refuseNowhere(CodeNotResourceOwner, g)
	case s.satisfied(g) || len(s.members(g)) == 0:
		return plain(CodeOK, "it is online")
	case r.Flags&OnlineGroupSynchronous != 0:
		l.Waiters = append(l.Waiters, Waiter{Request: r.ID, Online: true})
		return answer{code: later}
	}
	return plain(CodeIOPending, "accepted")
}

// runsAnywhere reports whether the owner can run a member of a group, or another node can run all
// of them.
func (s *State) runsAnywhere(g string) bool {
	owner := s.Live.Groups[g].Owner
	if slices.ContainsFunc(s.members(g), func(m string) bool { return s.fits(m, owner) }) {
		return true
	}
	to, _ := s.choose(choice{group: g, not: owner, run: true, crowded: true})
	return to != NodeNone
}

// pending reports whether a group is in a state in which it accepts no requests.
func (s *State) pending(g string) bool {
	l := s.Live.Groups[g]
	return l.Deleting != "" || l.Move != nil || l.Migration != nil || s.busy(g)
}

// requestOnline clears the failures of a resource, and stores the client's wish and buffer.
func (s *State) requestOnline(r string, wish Wish, input []byte) {
	s.resetFailures(r)
	l := s.Live.Resources[r]
	if l.Wish != wish || l.FailedStarts != 0 {
		l = s.editResource(r)
		l.Wish, l.FailedStarts = wish, 0
	}
	if input != nil && l.State != ResourceOnline {
		s.editResource(r).Input = input
	}
}

// offlineGroup is ApiOfflineGroup(Ex), [MS-CMRP] 3.1.4.2.51 and 3.1.4.2.130.
func (s *State) offlineGroup(g string, r *Request) answer {
	if a, refused := refusal(
		check{r.Flags&^OfflineGroupIgnoreLock != 0, unknownFlags},
		check{s.Config.Groups[g].Special, plain(CodeSpecialGroup, "group %q holds shared volumes, which clients cannot take offline", s.groupName(g))},
		check{s.pending(g), s.refusePending(g)},
		check{s.locked(g) && r.Flags&OfflineGroupIgnoreLock == 0, s.refuseLocked(s.members(g)...)},
		s.refuseSave(r.Migration, s.members(g)...),
	); refused {
		return a
	}
	for _, m := range s.members(g) {
		s.planSave(m, r.Migration)
	}
	s.stopGroup(g, r.Input)
	if s.stopped(g) {
		return plain(CodeOK, "it is offline")
	}
	return plain(CodeIOPending, "accepted")
}

// stopGroup sets the persistent state of a group and its members to Offline.
func (s *State) stopGroup(g string, input []byte) {
	s.persistGroup(g, false)
	l := s.editGroup(g)
	l.Start, l.Queued = nil, nil
	for _, m := range s.members(g) {
		s.persistResource(m, false)
		s.giveUp(m, WishNone)
		if live := s.Live.Resources[m]; input != nil && live.State == ResourceOnline {
			s.editResource(m).Input = input
		}
		if live := s.Live.Resources[m]; live.State == ResourceFailed {
			s.offlineWhenStopped(m)
		}
	}
}

// giveUp cancels the pending restarts of a resource and sets its wish.
func (s *State) giveUp(r string, wish Wish) {
	l := s.Live.Resources[r]
	if l.Wish != wish || l.RestartAt != 0 || l.Retried || l.Bounce {
		l = s.editResource(r)
		l.Wish, l.RestartAt, l.Retried, l.Bounce = wish, 0, false, false
	}
}

// moveGroup is ApiMoveGroup(ToNode)(Ex), [MS-CMRP] 3.1.4.2.52, 3.1.4.2.53, 3.1.4.2.131 and
// 3.1.4.2.132.
func (s *State) moveGroup(g string, r *Request) answer {
	const known = MoveIgnoreLock | MoveReturnOnError | MoveQueue | MoveStartFirst | MoveFailbackOnFail | MoveIgnoreAffinity
	l, named := s.Live.Groups[g], r.Kind == RequestMoveGroupTo
	queue := r.Flags&MoveQueue != 0
	if a, refused := refusal(
		check{r.Flags&^known != 0, unknownFlags},
		check{r.Flags&MoveIgnoreLock != 0 && queue, plain(CodeInvalidParameter, "IGNORE_RESOURCE_STATUS and QUEUE_ENABLED exclude each other")},
		check{named && s.Config.Nodes[r.Node] == nil, plain(CodeNodeNotFound, "there is no such node")},
		check{named && r.Node == l.Owner && l.Move == nil, plain(CodeOK, "the group is already on that node")},
		check{l.Deleting != "", s.refusePending(g)},
		s.refuseMigration(g, r.Migration),
	); refused {
		if a.code == CodeOK && l.Queued != nil {
			s.editGroup(g).Queued = nil // the client wants it to stay here
		}
		return a
	}
	m := &Move{Kind: MoveClient, Flags: r.Flags, Input: r.Input, Named: named, Migration: r.Migration, Reason: s.reason("the group moves as requested", "")}
	blocked, refused := s.moveBlocked(g, r, m)
	switch {
	case s.isBound(g):
		return blocked
	case refused && queue && named && !s.hostable(g, r.Node): // waiting would not help
		return s.refuseHost(CodeNotResourceOwner, g, r.Node, s.members(g)...)
	case refused && queue:
		s.queue(g, m)
		return plain(CodeIOPending, "queued: %s", blocked.rule)
	case refused:
		return blocked
	}
	if m.Flags&MoveFailbackOnFail == 0 && m.Flags&MoveReturnOnError == 0 {
		s.clearReturn(g)
	}
	s.editGroup(g).Queued = nil
	s.startMove(g, m)
	if s.stopped(g) {
		if s.finishMove(g); !s.wantsOnline(g) {
			return plain(CodeOK, "the group has moved and stays offline")
		}
	}
	return plain(CodeIOPending, "accepted")
}

func (s *State) clearReturn(g string) {
	if s.Live.Groups[g].ReturnTo != NodeNone {
		s.editGroup(g).ReturnTo = NodeNone
	}
}

// moveBlocked returns the answer that refuses a move now, if any. A queued move waits until there
// is none. It also sets m.To.
func (s *State) moveBlocked(g string, r *Request, m *Move) (answer, bool) {
	c, name := s.Config.Groups[g], s.groupName(g)
	checks := []check{
		{s.isBound(g), s.refuseBound(g)},
		{s.pending(g), s.refusePending(g)},
		{s.stuck(g) != "", s.stuckAnswer(g)},
		{s.locked(g) && r.Flags&MoveIgnoreLock == 0, s.refuseLocked(s.members(g)...)},
		{c.LockedFromMoving, advise(reason.Unlock.Group(name), CodeResourceLocked, "group %q is locked: set its LockedFromMoving to 0", name)},
	}
	if m.Named {
		m.To = r.Node
		node := s.Config.Nodes[r.Node]
		checks = append(checks,
			check{s.up(r.Node) && node.Paused, s.refusePaused(r.Node)},
			check{!s.up(r.Node) || !s.available(r.Node), s.refuseAway(CodeHostNotAvailable, r.Node)},
			check{!s.hostable(g, r.Node), s.refuseHost(CodeNotResourceOwner, g, r.Node, s.members(g)...)},
		)
	} else {
		m.From = s.Live.Groups[g].Owner
		c := s.choiceOf(g, m)
		anyhow := c
		anyhow.crowded = true
		m.To, m.Reason.Considered = s.choose(anyhow)
		checks = append(checks,
			check{m.To == NodeNone, advise(reason.Why.Group(name), CodeHostNotAvailable,
				"no other node can run group %q (%s): make one available first", name, m.Reason.Considered)},
			check{s.excluded(c, m.To) != "", s.refuseMove(g, m.To, s.excluded(c, m.To))},
		)
	}
	why := s.forbidden(g, m.To, r.Flags)
	return refusal(append(checks, check{why != "", s.refuseMove(g, m.To, why)})...)
}

// cancelGroup is ApiCancelClusterGroupOperation, [MS-CMRP] 3.1.4.2.133.
func (s *State) cancelGroup(g string, r *Request) answer {
	l := s.Live.Groups[g]
	if r.Flags == 0 && l.Queued == nil && l.Migration != nil {
		return s.cancelMigration(g)
	}
	if r.Flags == 0 && l.Queued == nil && l.prepares() && l.Move.Kind == MoveClient {
		s.stay(g, s.reason("the move was cancelled before any member had stopped", ""))
		return plain(CodeOK, "the move is cancelled")
	}
	if a, refused := refusal(
		check{r.Flags != 0, unknownFlags},
		check{l.Queued == nil, plain(CodeInvalidState, "group %q has no queued move, so there is nothing to cancel", s.groupName(g))},
	); refused {
		return a
	}
	s.editGroup(g).Queued = nil
	return plain(CodeOK, "the queued move is cancelled")
}

// holdGroup stops a group for a forced deletion (ApiDeleteGroupEx, [MS-CMRP] 3.1.4.2.44), or
// abandons the deletion.
func (s *State) holdGroup(g string, r *Request) answer {
	l := s.Live.Groups[g]
	switch {
	case r.Forget && l.Deleting == "":
		return plain(CodeOK, "no deletion is in progress")
	case r.Forget:
		if l.Deleting != deletionHeld {
			s.reply(l.Deleting, CodeCancelled, s.reason("the deletion was cancelled", ""))
		}
		s.endDeletion(g)
		return plain(CodeOK, "the deletion was cancelled")
	case l.Deleting != "":
		return s.refusePending(g)
	case s.stuck(g) != "":
		return s.stuckAnswer(g)
	}
	l = s.editGroup(g)
	l.Deleting, l.Move, l.Queued = r.ID, nil, nil
	return answer{code: later}
}
