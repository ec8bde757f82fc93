package failover

import (
	"clusd/internal/api/forecast"
	"clusd/internal/api/reason"
)

// planNodes ends quarantines, moves groups off nodes that are being vacated, and reports when a
// node is empty.
func (s *State) planNodes() {
	if s.brief {
		return
	}
	for _, n := range s.index.nodes {
		l := s.Live.Nodes[n]
		if l != nil && l.Quarantine != 0 && !s.quarantined(n) {
			l = s.editNode(n)
			l.Quarantine = 0 // notifies clients that wait for the quarantine to end
			s.noteNode(n, NodeQuarantineEnded, "QuarantineDuration has passed")
		}
		if l == nil || l.Vacate == nil {
			continue
		}
		if l.Vacate.emptied() && s.Now >= l.Vacate.Since+holdTime {
			s.editNode(n).Vacate = nil
			s.all = true // the node can take groups again
			s.out = append(s.out, Action{
				Kind: ActionNote, Node: n, Text: "not evicted", Reason: s.reason("the emptied node was not evicted within a minute, so it accepts groups again", ""),
			})
			continue
		}
		moving, staying := s.vacate(n, l.Vacate)
		s.holdInstances(n)
		if moving > 0 {
			continue
		}
		if l.Vacate.Kind == MoveDrain {
			s.drained(n, staying)
		} else if l.Vacate.Request != "" && s.cleared(n, l.Vacate.Kind) {
			s.reply(l.Vacate.Request, CodeOK, s.reason("all resources that can be stopped on the node are stopped", ""))
			l = s.editNode(n)
			l.Vacate.Request, l.Vacate.Since = "", s.Now
		}
	}
}

// emptied reports whether the node is empty and waits to be evicted. The requester may have died
// since.
func (v *Vacate) emptied() bool { return v.Kind == MoveEvict && v.Request == "" }

// vacateTexts holds, for each kind of move off a node, its rule and the reason against the node.
var vacateTexts = map[MoveKind]struct{ rule, node string }{ //nolint:exhaustive // the other kinds vacate no node
	MoveDrain: {"the owner is being drained", "being drained"},
	MoveEvict: {"the owner is being evicted", "being evicted"},
	MoveLeave: {"clusd is stopping on the owner", "stopping"},
}

// vacate starts the moves off a node. It returns how many groups are moving and how many stay.
func (s *State) vacate(n uint32, v *Vacate) (moving, staying int) {
	for _, g := range s.index.groups {
		l := s.Live.Groups[g]
		if l.Owner != n && s.mayReturnTo(g, n) {
			moving++
			continue
		}
		if l.Owner != n || s.isBound(g) { // an instance keeps running on a drained node
			continue
		}
		if s.full() {
			moving++ // in the next step
			continue
		}
		if s.migrating(g) {
			moving++ // now, or when its guests have settled
			continue
		}
		if l.Move == nil && v.Kind != MoveEvict && s.pinned(g) {
			staying++
			continue
		}
		if l.Move == nil && v.Kind == MoveDrain && (l.MoveRefused > v.Since || l.StaysOn == n) {
			staying++
			continue
		}
		if l.Move == nil && v.Kind == MoveDrain && s.followsPreparation(g) {
			moving++ // when its leader stops
			continue
		}
		if s.Live.Cluster.Shutdown != nil || v.Kind == MoveLeave && !s.Config.Cluster.DrainOnShutdown {
			staying++ // it stops here, and moves when the node is down
			continue
		}
		if l.Move == nil || l.Move.Kind != v.Kind && (l.Move.To == NodeNone || !s.available(l.Move.To)) {
			to, considered := s.vacateTarget(g, n, v)
			if s.againstNetwork(g, to) != "" { // only a drain can leave the group where it is
				to, considered = s.choose(choice{group: g, not: n, run: v.Kind == MoveDrain, active: true})
			}
			if to == NodeNone {
				if l.Move != nil {
					s.stay(g, s.reason("no node can take the group", considered))
				}
				staying++
				continue
			}
			s.startMove(g, &Move{Kind: v.Kind, To: to, Reason: s.reason(vacateTexts[v.Kind].rule, considered)})
		}
		if v.Kind == MoveLeave && s.stuck(g) != "" {
			staying++ // until the node is down
			continue
		}
		moving++
	}
	return moving, staying
}

// vacateTarget chooses the new owner of a group whose node is being vacated. A group that policy
// forbids to move is moved anyway and stays offline there, unless v.Remain is set ([MS-CMRP]
// 3.1.4.2.125).
func (s *State) vacateTarget(g string, n uint32, v *Vacate) (to uint32, considered string) {
	if v.Remain && (s.locked(g) || s.Config.Groups[g].LockedFromMoving) {
		return NodeNone, "locked"
	}
	if stuck := s.stuck(g); stuck != "" && v.Kind == MoveDrain {
		return NodeNone, stuck + " cannot be stopped"
	}
	if (s.roleOf(g) != "" || s.hasNeeds(g) && !s.stopped(g)) && (!s.active(v.Target) || !s.hostable(g, v.Target)) {
		// A drain keeps a primary that no other instance can replace, and a group whose anchors stay.
		return s.choose(choice{group: g, not: n, run: v.Kind == MoveDrain, active: true})
	}
	if s.up(v.Target) && s.separatingRule(g, v.Target, false) != "" { // the rule would move it a second time
		if to, considered = s.choose(choice{group: g, not: n, run: true}); to != NodeNone && s.separatingRule(g, to, false) == "" {
			return to, considered
		}
	}
	if t := v.Target; t != NodeNone && s.active(t) && s.available(t) && (s.hostable(g, t) || !v.Remain) {
		return t, s.chosen(t, "it is the drain target")
	}
	if v.Target != NodeNone && v.Remain && s.active(v.Target) {
		return NodeNone, "the drain target cannot run it"
	}
	return s.choose(choice{group: g, not: n, run: v.Remain, active: true})
}

// cleared reports whether nothing runs on a node. For a node that is leaving, it ignores resources
// that cannot be stopped and those that wait for them. The guardian stops these when the node
// exits.
func (s *State) cleared(n uint32, kind MoveKind) bool {
	for r, l := range s.Live.Resources {
		if l.At == nil || l.At.Node != n {
			continue
		}
		waits := l.Op == nil && l.State == ResourceOfflinePending && s.jammed(l.Group) || s.waitsForStuckRole(r)
		if kind != MoveLeave || l.Blocked == "" && !waits {
			return false
		}
	}
	return true
}

func (s *State) drained(n uint32, staying int) {
	l := s.editNode(n)
	event, why := NodeDrained, s.reason("all groups have left the node", "")
	l.Drain, l.Vacate = DrainCompleted, nil
	s.all = true // the node can take groups again, including those of nodes lost meanwhile
	if staying > 0 {
		event, l.Drain = NodeDrainFailed, DrainFailed
		why.Rule, why.Considered = "groups that remain on the node: "+itoa(uint32(staying)), s.pinnedOn(n)
		why.Considered = or(why.Considered, forecast.Some(s.stayingOn(n)))
		if failed := s.failedMigrationsOn(n); failed != nil {
			why.Considered += "; " + forecast.Some(failed)
		}
		s.relocateWaiting(n)
	}
	if stopped := s.stoppedByDrain(n); stopped != nil {
		why.Rule += "; stopped, because their new node is no possible owner: " + forecast.Some(stopped)
	}
	s.recordNode(n, event, why)
}

// stayingOn names the groups that a node owns, except those of its instances.
func (s *State) stayingOn(n uint32) (names []string) {
	for _, g := range s.index.groups {
		if s.Live.Groups[g].Owner == n && !s.isBound(g) {
			names = append(names, s.groupName(g))
		}
	}
	return names
}

// stoppedByDrain names the groups that should run, and that the drain of a node has moved to a node
// which is no possible owner.
func (s *State) stoppedByDrain(n uint32) (names []string) {
	for _, g := range s.index.groups {
		if l := s.Live.Groups[g]; l.DrainedBy == n && l.Parked && l.Move == nil && s.wantsOnline(g) && s.impossible(g, l.Owner) > 0 {
			names = append(names, s.groupName(g))
		}
	}
	return names
}

// endDrain abandons a drain. Groups that have not moved yet stay.
func (s *State) endDrain(n uint32) {
	l := s.Live.Nodes[n]
	if l == nil || l.Vacate == nil || l.Vacate.Kind != MoveDrain {
		return
	}
	l = s.editNode(n)
	l.Vacate, l.Drain = nil, DrainFailed
	s.noteNode(n, NodeDrainCancelled, "groups that have not moved yet stay")
	s.endMoves(n, MoveDrain, "the drain was cancelled")
}

// endMoves abandons the unfinished moves of one kind off a node.
func (s *State) endMoves(n uint32, kind MoveKind, rule string) {
	for _, g := range s.index.groups {
		if group := s.Live.Groups[g]; group.Owner == n && group.Move != nil && group.Move.Kind == kind && s.liveTarget(g) == NodeNone {
			s.stay(g, s.reason(rule, ""))
		}
	}
}

// planShutdown answers a request to stop the cluster once all resources are stopped. It terminates
// those that still run after ShutdownTimeoutInMinutes. If that fails too, the cluster keeps
// running.
func (s *State) planShutdown() {
	d := s.Live.Cluster.Shutdown
	if d == nil || d.Done || s.brief {
		return
	}
	running, stuck := 0, ""
	for _, r := range sortedKeys(s.Live.Resources) {
		l := s.Live.Resources[r]
		if l.At == nil {
			continue
		}
		if l.Blocked == "" {
			running++
		} else {
			stuck = r
		}
		if s.Now >= s.shutdownDeadline() && (l.Op == nil || l.Op.Kind != ActionTerminate) && !s.full() {
			s.editResource(r).Force = true
			s.halt(r, true, "ShutdownTimeoutInMinutes has expired, so the resource is terminated")
		}
	}
	switch {
	case running > 0:
	case stuck == "":
		s.editCluster().Shutdown.Done = true
		s.reply(d.Request, CodeOK, s.reason("all resources are stopped", ""))
	case s.Now >= s.shutdownDeadline(): // a cold start would not know what still runs
		s.editCluster().Shutdown = nil
		s.all = true
		why := s.reason("a resource cannot be terminated, so the cluster keeps running", s.resourceName(stuck))
		s.note(s.Live.Resources[stuck].Group, "shutdown abandoned", why)
		s.answer(d.Request, advise(reason.Why.Group(s.groupName(s.Live.Resources[stuck].Group)), CodeTimeout,
			"resource %q cannot be terminated, so the cluster keeps running: fix the cause, and shut down again", s.resourceName(stuck)))
		for _, g := range s.index.groups {
			s.resumeGroup(g)
			if s.stopped(g) && s.Live.Groups[g].Start == nil { // in the usual order
				s.editGroup(g).Start = &Start{Since: s.Now, Priority: true, Providers: true, Planned: true}
			}
		}
	}
}
