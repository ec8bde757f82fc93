package failover

import (
	"slices"

	"clusd/internal/api/migration"
)

// planOwner finds an owner for a group that has none, and advances its moves.
func (s *State) planOwner(g string) {
	s.planMigration(g)
	s.planThaw(g)
	if s.Live.Cluster.Shutdown != nil {
		return
	}
	s.planAttributes(g)
	s.planNetwork(g)
	if home, ok := s.bound(g); ok {
		s.postpone(g)
		s.planHome(g, home)
		return
	}
	s.dropStaleMoves(g)
	s.planPreparation(g)
	s.postpone(g)
	l := s.Live.Groups[g]
	if l.Move == nil && s.awaitsThaw(g) { // any move would reboot its guests
		return
	}
	if l.Move == nil && l.Migration == nil && s.up(l.Owner) {
		s.tryQueued(g)
		s.tryFailback(g)
		s.tryElection(g)
		s.tryRescue(g)
	}
	if !s.stopped(g) {
		return
	}
	switch {
	case l.Move != nil:
		s.finishMove(g)
	case l.Start != nil && l.Start.Awaits != NodeNone && !s.worthAwaiting(g, l.Start.Awaits):
		// The owner list changed, or an anti-affine group is there.
		start := s.editGroup(g).Start
		start.Awaits, start.NotBefore = NodeNone, start.Since+millis(s.Config.Groups[g].StartDelay)
		s.awaitPreferred(g, l.Owner)
	case l.Start != nil && l.Start.Awaits != NodeNone && s.available(l.Start.Awaits):
		s.transfer(g, l.Start.Awaits, &Move{Kind: MoveColdStart, Reason: s.reason("the group was waiting for this preferred owner (ClusterGroupWaitDelay)", "")})
	case !s.up(l.Owner) && (s.Config.Nodes[l.Owner] == nil || !s.pinned(g)) && !s.awaitsLeader(g) && !s.awaitsLastOwner(g):
		s.findOwner(g)
	}
}

// worthAwaiting reports whether a preferred owner is still worth waiting for.
func (s *State) worthAwaiting(g string, n uint32) bool {
	return s.better(g, n) && (!s.available(n) || !s.crowds(g, n))
}

// dropStaleMoves abandons moves whose named target went down, was paused or is being vacated.
func (s *State) dropStaleMoves(g string) {
	l := s.Live.Groups[g]
	if m := l.Move; m != nil && m.Named && s.liveTarget(g) == NodeNone && (!s.active(m.To) || !s.available(m.To)) {
		s.stay(g, s.reason("the target of the move is not available", s.nodeName(m.To)))
	}
	switch m := l.Queued; {
	case m == nil || !m.Named:
	case s.Config.Nodes[m.To] == nil:
		s.dropQueued(g, "the target of the move has left the cluster")
	case m.Flags&MoveQueue == 0 && (!s.active(m.To) || !s.available(m.To)):
		// Only a move with MoveQueue waits for its target.
		s.dropQueued(g, "the target of the move is not available")
	}
	s.dropFailback(g, func(n uint32) bool { return !s.up(n) || n == l.Owner })
}

// noteQueuedMoveCancelled is stored in the history, so it must not change.
const noteQueuedMoveCancelled = "queued move cancelled"

// CancelsQueuedMove reports whether the action is the note about a queued move that was cancelled.
func (a *Action) CancelsQueuedMove() bool {
	return a.Kind == ActionNote && a.Text == noteQueuedMoveCancelled
}

func (s *State) dropQueued(g, rule string) {
	s.editGroup(g).Queued = nil
	s.note(g, noteQueuedMoveCancelled, s.reason(rule, ""))
}

// startMove begins a move, which takes the members offline after any preparation.
func (s *State) startMove(g string, m *Move) {
	l := s.editGroup(g)
	m.From, m.Since = l.Owner, s.Now
	l.Move = m
	s.beginPreparation(g, m)
	s.beginMigration(g, m)
	s.permit(s.members(g)...)               // only clients move a group in maintenance mode
	s.dropFailback(g, func(n uint32) bool { // other targets survive a drain or a rescue; they may be better still
		return n == m.To || m.Kind == MoveClient || m.Kind == MoveFailover || m.Kind == MoveReturn
	})
	for _, r := range s.members(g) {
		s.pass(r, m.Input)
	}
}

// finishMove gives a group to its new owner. All members must be proved stopped.
func (s *State) finishMove(g string) {
	m := s.Live.Groups[g].Move
	if to := s.migrationTarget(g); to != NodeNone {
		s.transfer(g, to, m)
		return
	}
	to := m.To
	if to == NodeNone || !s.active(to) || !m.Named && s.excluded(s.choiceOf(g, m), to) != "" {
		if to, m.Reason.Considered = s.choose(s.choiceOf(g, m)); m.To != NodeNone && to != m.To {
			m.Reason.Rule += ", but " + s.nodeName(m.To) + " could no longer take it"
		}
	}
	if to == NodeNone || to == m.From && s.up(m.From) && m.Kind != MoveReturn {
		s.stay(g, s.reason("no node can take the group", m.Reason.Considered))
		return
	}
	s.transfer(g, to, m)
}

// stay abandons a move. Stopped members cannot restart on a paused node, so the group then looks
// for another node.
func (s *State) stay(g string, why Reason) {
	l := s.editGroup(g)
	if l.Move.Kind == MoveFailover && len(l.Failovers) > 0 {
		l.Failovers = l.Failovers[:len(l.Failovers)-1] // no failover took place
	}
	l.Move = nil
	for _, r := range s.members(g) {
		if s.online(r) && !s.takenOffline(r) && s.Live.Resources[r].Input != nil {
			s.editResource(r).Input = nil // a later stop must not use the input of the move
		}
	}
	s.note(g, "move abandoned", why)
	s.resumeGroup(g)
}

// resumeGroup plans a group again after its move, deletion or shutdown was called off.
func (s *State) resumeGroup(g string) {
	if parked := s.misplaced(g); s.Live.Groups[g].Parked != parked {
		s.editGroup(g).Parked = parked
	}
	s.reconsiderFailures(g)
}

// postpone abandons a deletion or move that cannot finish because a member cannot be stopped. It
// abandons a move only if the stopped members can restart on the owner. Client moves and failbacks
// are queued, because no rule would trigger them again.
func (s *State) postpone(g string) {
	l := s.Live.Groups[g]
	switch {
	case s.stuck(g) == "":
	case l.Deleting != "" && l.Deleting != deletionHeld:
		s.answer(l.Deleting, s.stuckAnswer(g))
		s.endDeletion(g)
	case l.Move != nil && s.active(l.Owner) && s.available(l.Owner):
		switch m := l.Move; {
		case m.Kind == MoveFailback && s.Config.Groups[g].AutoFailback && s.better(g, m.To):
			s.noteFailback(g, m.To) // it moves in its window
		case l.Queued == nil && (m.Kind == MoveClient || m.Kind == MoveFailback):
			s.queue(g, m)
		}
		s.stay(g, s.reason("a resource cannot be stopped, so the group stays on its owner", s.stuck(g)))
	}
}

// queue makes a group move as soon as policy allows.
func (s *State) queue(g string, m *Move) {
	l := s.editGroup(g)
	m.From, m.Since = l.Owner, s.Now
	m.Named = m.Named || m.Kind == MoveFailback
	m.Preparation, m.Migrates = nil, false
	l.Queued = m
}

// misplaced reports whether a group cannot run on its owner, or failed there when no other node was
// available.
func (s *State) misplaced(g string) bool {
	owner := s.Live.Groups[g].Owner
	return !s.hostable(g, owner) || !s.active(owner) || s.stranded(g)
}

// cannotRestartHere reports whether a failed member awaits a restart but its possible owners have
// changed to exclude the owner. Running members and those that were given up do not count.
func (s *State) cannotRestartHere(g string) bool {
	owner := s.Live.Groups[g].Owner
	return slices.ContainsFunc(s.members(g), func(r string) bool {
		l := s.Live.Resources[r]
		return l.State == ResourceFailed && l.At == nil && l.RestartAt != 0 && !s.fits(r, owner) && s.wants(g)[r] && !s.spared(r)
	})
}

// choiceOf returns the requirements for the target of a move.
func (s *State) choiceOf(g string, m *Move) choice {
	c := choice{group: g, not: m.From, ignoreAffinity: m.Flags&MoveIgnoreAffinity != 0, crowded: !s.wantsOnline(g)}
	switch m.Kind {
	case MoveFailover, MoveNetwork:
		c.run, c.after = true, m.From
	case MoveClient, MoveFailback, MoveReturn, MoveRescue, MoveAffinity:
		c.run = true
	case MoveDrain, MoveEvict, MoveLeave:
		c.active = true
	case MoveNodeLoss, MoveColdStart:
	}
	return c
}

// findOwner places a group whose owner is down, or that never had one.
func (s *State) findOwner(g string) {
	l, c := s.Live.Groups[g], s.Config.Groups[g]
	m := &Move{Kind: MoveNodeLoss, From: l.Owner}
	rule := "the owner is down, so the group moves to the next available node"
	switch {
	case l.Owner == NodeNone:
		m.Kind, rule = MoveColdStart, "the group has no owner, so it goes to the best available node"
	case l.Waits:
		rule = "the owner is down, so the group moves, but it stays offline while that node " + s.lostNodeRisk(g)
	}
	to, considered := c.DefaultOwner, ""
	if l.Owner == NodeNone && s.Live.Cluster.Started < s.Now && s.available(c.DefaultOwner) {
		// The group is new, or a cold start has deferred it. No criterion applies.
		rule = "the group has no owner yet, so it goes to its DefaultOwner, which at first is the node through which it was created"
	} else {
		to, considered = s.choose(choice{group: g, after: l.Owner, fallback: c.DefaultOwner})
	}
	if to == NodeNone {
		return
	}
	m.Reason = s.reason(rule, considered)
	s.transfer(g, to, m)
	if m.Kind == MoveColdStart {
		s.awaitPreferred(g, to)
	}
}

// transfer makes a node the owner of a group, and decides whether and when the members may start
// there.
func (s *State) transfer(g string, to uint32, m *Move) {
	l := s.editGroup(g)
	from := l.Owner
	if s.awaitsThaw(g) {
		s.voidThaw(g, "the group is placed on "+s.nodeName(to))
	}
	l.Owner, l.Move, l.Started, l.Online, l.Start = to, nil, 0, 0, nil
	if q := l.Queued; q != nil && (q.To == to || !q.Named && from != to) {
		l.Queued = nil // this move satisfies the queued one
	}
	if m.Kind == MoveClient {
		l.Failback = nil
	}
	l.Directed = m.Kind == MoveClient && m.Named && len(s.Config.Groups[g].PrefersAttributes) > 0
	l.Anywhere = m.Flags&MoveIgnoreAffinity != 0
	l.Parked = !s.hostable(g, to) || s.Config.Nodes[to].Paused
	l.Search = l.Search.afterMove(m, to)
	s.setReturn(l, m)
	s.noteHandOver(l, m)
	if m.Kind == MoveClient {
		l.Tried, l.Earlier, l.DrainedBy = nil, nil, NodeNone
		l.LeftNode, l.LeftAt = NodeNone, 0
	}
	if m.Kind == MoveDrain {
		l.DrainedBy = m.From
	}
	for _, r := range s.members(g) { // providers first, so that lacks sees their result
		wish := s.Live.Resources[r].Wish
		runsOn := l.idle() && (!startRules[m.Kind].auto || s.Config.Groups[g].Priority != 0) &&
			wish == WishOnline && s.Config.Resources[r].Online // a client started it in a group that does not start automatically
		stays := (m.Kind != MoveClient || m.Keep) && (wish == WishStayOffline || wish == WishOffline && s.lacks(r, to))
		if s.arrive(r); runsOn || stays {
			s.Live.Resources[r].Wish = wish
		}
		s.assign(r, m, to)
	}
	s.holdStart(g, m)
	s.arriveWithGuests(g, m)
	s.noteShortage(g, m)
	s.decide(g, s.moveText(from, to, m.Kind), m.Reason)
	if from == to {
		s.note(g, "stays on its owner", m.Reason)
		return
	}
	if from != NodeNone {
		l.Moved = s.Now
	}
	for _, r := range s.members(g) {
		s.endMaintenanceByMove(r, m)
	}
	// The sequence number covers the owner as well as the state. Clients have seen a new group on
	// its DefaultOwner from the start.
	if from != NodeNone || l.Sequence != 0 || to != s.Config.Groups[g].DefaultOwner {
		l.Sequence++
	}
	s.out = append(s.out, Action{Kind: ActionMoved, Group: g, Reason: m.Reason, Move: &Record{From: from, To: to, Kind: m.Kind}})
	if c := s.Config.Groups[g]; c.DefaultOwner != to {
		c.DefaultOwner = to
		s.out = append(s.out, Action{
			Kind: ActionPersist, Group: g, Name: ValueDefaultOwner, Value: to,
			Reason: s.reason("DefaultOwner records the new owner", ""),
		})
	}
	s.takeAlong(g, m)
}

// lacks reports whether a resource must stay offline on a node because a client took its provider
// offline and no substitute can run there.
func (s *State) lacks(r string, node uint32) bool {
	return slices.ContainsFunc(s.Config.Resources[r].Providers, func(set []string) bool {
		return slices.ContainsFunc(set, s.takenOffline) && !slices.ContainsFunc(set, func(p string) bool { return !s.takenOffline(p) && s.fits(p, node) })
	})
}

// takenOffline reports whether a client took a resource or one of its providers offline.
func (s *State) takenOffline(r string) bool {
	l := s.Live.Resources[r]
	return l != nil && (l.Wish == WishOffline || l.Wish == WishStayOffline)
}

func (s *State) moveText(from, to uint32, kind MoveKind) string {
	if from == NodeNone {
		return "placed on " + s.nodeName(to)
	}
	return string(kind) + " " + s.nodeName(from) + " -> " + s.nodeName(to)
}

// setReturn records the node that the group returns to if it fails on its new owner.
func (s *State) setReturn(l *GroupLive, m *Move) {
	switch {
	case m.Kind == MoveClient && m.Flags&(MoveReturnOnError|MoveFailbackOnFail) != 0:
		l.ReturnTo = m.From
	default:
		l.ReturnTo = NodeNone
	}
}

// arrive resets a member for a new owner. It returns to its persistent state, and its failures are
// cleared.
func (s *State) arrive(r string) {
	s.setState(r, ResourceOffline)
	l := s.editResource(r)
	l.Wish, l.Bounce, l.Force, l.Restarts, l.RestartAt, l.Retried, l.Embedded = WishNone, false, false, nil, 0, false, false
	l.ForeignOn, l.ForeignAs = NodeNone, ""
}

// tryQueued begins a queued move if policy allows it.
func (s *State) tryQueued(g string) {
	l := s.Live.Groups[g]
	m := l.Queued
	if m == nil || s.busy(g) {
		return
	}
	if m.Kind == MoveFailback && (s.locked(g) || s.Config.Groups[g].LockedFromMoving || !s.hostable(g, m.To) || s.crowds(g, m.To)) {
		// No client waits for a failback.
		s.dropQueued(g, "the group is locked, cannot run on the failback target, or must be kept apart from a group there")
		return
	}
	to, considered := s.queuedTarget(g)
	if to == NodeNone {
		return
	}
	s.editGroup(g).Queued = nil
	if to != l.Owner {
		m.To, m.Reason.Considered = to, considered
		s.startMove(g, m)
	}
}

// queuedTarget returns the target of a group's queued move. It returns NodeNone if no move is
// queued or policy holds it back.
func (s *State) queuedTarget(g string) (to uint32, considered string) {
	l := s.Live.Groups[g]
	m := l.Queued
	if m == nil || s.pinned(g) || s.locked(g) && m.Flags&MoveIgnoreLock == 0 || s.Config.Groups[g].LockedFromMoving ||
		m.Kind == MoveFailback && (s.crowds(g, m.To) || s.maintained(g)) {
		return NodeNone, ""
	}
	c, to := s.choiceOf(g, &Move{Kind: MoveClient, From: l.Owner, Flags: m.Flags}), m.To
	if !m.Named {
		to, considered = s.choose(c)
	}
	if to != l.Owner && (to == NodeNone || s.excluded(c, to) != "" || m.Kind == MoveClient && s.forbidden(g, to, m.Flags) != "") {
		return NodeNone, ""
	}
	return to, considered
}

// leaves reports whether a group moves as soon as no member is pending. Its stopped members must
// then not start here. Otherwise one slow stop and one slow start could keep the group pending
// forever.
func (s *State) leaves(g string) bool {
	if !s.busy(g) || s.Live.Groups[g].Migration != nil {
		return false
	}
	to, _ := s.queuedTarget(g)
	return to != NodeNone && to != s.Live.Groups[g].Owner || s.failbackTarget(g) != NodeNone
}

// tryRescue moves a group that cannot run on its owner as soon as another node can run it. The
// group may have had no better node, have failed there, or be held back by enforced anti-affinity.
func (s *State) tryRescue(g string) {
	l := s.Live.Groups[g]
	if parked := (l.Parked || s.unanchored(g, l.Owner) != "" || s.cannotRestartHere(g)) && s.misplaced(g); parked != l.Parked {
		s.editGroup(g).Parked = parked
	}
	held := l.Start != nil && l.Start.Status == StatusAntiAffinity
	if !l.Parked && !held || l.Move != nil || s.busy(g) || s.pinned(g) || !s.wantsOnline(g) || s.satisfied(g) || s.awaitsInstances(g) {
		return
	}
	to, considered := s.choose(choice{group: g, not: l.Owner, run: true})
	if to == NodeNone {
		return
	}
	m := &Move{Kind: MoveRescue, To: to, Reason: s.reason(s.rescueRule(g), considered)}
	if s.unanchored(g, l.Owner) != "" { // its guests must stop at once
		m.Migration = migration.None
	} else if s.failedLately(g) {
		return
	}
	s.startMove(g, m)
}

// wantsOnline reports whether a member is persistently Online and the group starts automatically.
func (s *State) wantsOnline(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool { return s.Config.Resources[r].Online }) && !s.Live.Groups[g].idle()
}

// busy reports whether a member of the group is OnlinePending or OfflinePending.
func (s *State) busy(g string) bool {
	return slices.ContainsFunc(s.members(g), func(r string) bool {
		state := s.Live.Resources[r].State
		return state == ResourceOnlinePending || state == ResourceOfflinePending
	})
}
