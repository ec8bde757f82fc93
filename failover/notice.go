package failover

import (
	"cmp"
	"slices"
	"time"
)

// A clone with notifications carries out one operation at a time:
//
//  1. Members that are ready for an operation ask for it (announced).
//  2. The clone announces it to the instances, and waits until they have handled the notice.
//  3. The members carry it out.
//  4. The clone compares what runs with what the instances were told, and reports each difference in
//     a notice. This also covers lost nodes, whose operations are announced after the fact.
//
// Each notice describes the whole change (change.go). Only a start may be overtaken by other
// operations. Notices never delay the guardian.

// defaultNoticeTimeout limits the wait for instances whose PendingTimeout is infinite.
const defaultNoticeTimeout = 3 * time.Minute

// announced reports whether a member of a clone may begin an operation now. If so, the caller must
// order it. If not, the clone announces it when its turn comes.
func (s *State) announced(r, clone string, op Operation) bool {
	if c := s.Config.Clones[clone]; c == nil || !c.Notify {
		return true
	}
	t := s.cloneLive(clone).Transition
	if t != nil && t.Open && t.Operation == op && slices.Contains(t.Members, r) && !slices.Contains(t.Begun, r) && slices.Contains(t.Nodes, s.nodeOf(r)) {
		l := s.editClone(clone)
		l.Transition.Begun = append(l.Transition.Begun, r)
		if t.Repair == s.nodeOf(r) {
			l.Repairing = r
		}
		return true
	}
	if s.asks[clone] == nil {
		s.asks[clone] = make(map[Operation][]string)
	}
	s.asks[clone][op] = append(s.asks[clone][op], r)
	return false
}

// nodeOf returns the node on which a resource runs or would start.
func (s *State) nodeOf(r string) uint32 {
	l := s.Live.Resources[r]
	if l.At != nil {
		return l.At.Node
	}
	return s.Live.Groups[l.Group].Owner
}

// noticeFor returns the notice that accompanies an action of a resource, or nil.
func (s *State) noticeFor(r string, kind ActionKind) *Notice {
	run := s.Live.Resources[r].Clone
	if run == nil || kind == ActionTerminate {
		return nil
	}
	if t := s.cloneLive(run.Clone).Transition; t != nil && slices.Contains(t.Begun, r) {
		return new(t.Notice)
	}
	return nil
}

// onNotified records that an instance has handled a notice, successfully or not.
func (s *State) onNotified(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || l.Clone == nil {
		return
	}
	sender := func(to Recipient) bool { return to.Resource == e.Resource && to.Place == Place{e.Node, e.Incarnation} }
	if t := s.cloneLive(l.Clone.Clone).Transition; t != nil && t.Number == e.Number && slices.ContainsFunc(t.Pending, sender) {
		t = s.editClone(l.Clone.Clone).Transition
		t.Pending = slices.DeleteFunc(t.Pending, sender)
		if t.Operation == OperationPromote && !t.Done {
			s.recordAnswer(l.Clone.Clone, e.Resource)
		}
	}
}

// planNotices advances the transition of a clone, or begins the next one.
func (s *State) planNotices(name string) {
	s.endRepair(name)
	l := s.cloneLive(name)
	switch {
	case !s.Config.Clones[name].Notify:
		if l.Transition != nil || l.Progress != nil || l.Active != nil || l.Promoted != nil {
			l = s.editClone(name)
			l.Transition, l.Progress, l.Active, l.Promoted = nil, nil, nil, nil
		}
	case l.Transition != nil:
		s.advance(name, l.Transition)
	case !s.reportDifference(name) && !s.announceNext(name):
		s.resumeSwitchover(name)
		s.endChange(name)
	}
}

// advance opens or ends a transition once nothing is left to wait for.
func (s *State) advance(name string, t *Transition) {
	gone := func(to Recipient) bool {
		return !s.hears(to.Resource, &t.Notice) || s.Live.Resources[to.Resource].Run != to.Run
	}
	if slices.ContainsFunc(t.Pending, gone) {
		s.editClone(name).Transition.Pending = slices.DeleteFunc(t.Pending, gone)
	}
	working := func(r string) bool {
		l := s.Live.Resources[r]
		return l != nil && l.Op != nil && l.Blocked == ""
	}
	switch {
	case len(t.Pending) > 0 && s.Now < t.Deadline:
	case len(t.Pending) > 0:
		for _, to := range t.Pending {
			s.note(s.Live.Resources[to.Resource].Group, s.resourceName(to.Resource)+": no answer to a notification",
				s.reason("PendingTimeout has expired, so the clone goes on", ""))
		}
		s.editClone(name).Transition.Pending = nil
	case !t.Done && !t.Open && !s.outdated(name, &t.Notice):
		s.editClone(name).Transition.Open = true
	case !slices.ContainsFunc(t.Begun, working) || t.Operation == OperationStart && s.overtakesStart(name):
		l := s.editClone(name)
		if l.Transition = nil; l.Progress != nil {
			l.Progress.Until = s.Now + gatherTime
		}
	}
}

// hears reports whether an instance gets a notice. A failed one gets only those of its own demotion
// and stop, so that it delays nothing else if it hangs.
func (s *State) hears(r string, n *Notice) bool {
	return s.online(r) || s.awaitsCleanup(r) && n.Operation.before(OperationStart) && slices.Contains(n.Nodes, s.nodeOf(r))
}

// awaitsCleanup reports whether a resource has failed, and its stop has not been ordered.
func (s *State) awaitsCleanup(r string) bool {
	l := s.Live.Resources[r]
	return l != nil && l.State == ResourceFailed && l.At != nil && l.Op == nil
}

// outdated reports whether a promotion must be announced again, because an instance that its notice
// lists as running has gone. The candidate would wait for its vote.
func (s *State) outdated(name string, n *Notice) bool {
	if n.Operation != OperationPromote || n.Change == nil {
		return false
	}
	running := union(without(n.Change.Active, n.Change.Stop), n.Change.Start)
	return slices.ContainsFunc(running, func(node uint32) bool { return !s.servesOn(name, node) })
}

// overtakesStart reports whether the clone has work that does not wait for the starts in progress:
// a change of primary, the stop of a failed instance, or the loss of a replica.
func (s *State) overtakesStart(name string) bool {
	asks := s.asks[name]
	op, _ := s.difference(name)
	return len(asks[OperationDemote])+len(asks[OperationPromote]) > 0 || slices.ContainsFunc(asks[OperationStop], s.awaitsCleanup) ||
		s.Config.Clones[name].PromotedMax > 0 && (op == OperationDemote || op == OperationStop)
}

// difference returns the first kind of operation that has taken place without the instances
// knowing, and its nodes. It returns nil if there is none.
func (s *State) difference(name string) (Operation, []uint32) {
	l := s.cloneLive(name)
	var started, promoted, running, holding []uint32 // the first two are online; the others may run
	for _, r := range slices.Concat(s.instances(name), l.Roles) {
		live, online, mayRun := s.Live.Resources[r], &started, &running
		if slices.Contains(l.Roles, r) {
			online, mayRun = &promoted, &holding
		}
		if live.At != nil {
			*mayRun = append(*mayRun, live.At.Node)
		}
		if s.online(r) {
			*online = append(*online, live.At.Node)
		}
	}
	switch demoted, stopped := without(l.Promoted, holding), without(l.Active, running); {
	case demoted != nil:
		return OperationDemote, demoted
	case stopped != nil:
		return OperationStop, stopped
	case without(started, l.Active) != nil:
		return OperationStart, without(started, l.Active)
	}
	return OperationPromote, without(promoted, l.Promoted)
}

// reportDifference sends the next notice about operations that have taken place, and reports
// whether there was one. As in Pacemaker, a lost node's demotion and stop get both their notices.
func (s *State) reportDifference(name string) bool {
	op, nodes := s.difference(name)
	if nodes == nil {
		return false
	}
	l := s.editClone(name)
	p := l.Progress
	warned := p != nil && !p.Last.Done && p.Last.Operation == op && without(nodes, p.Last.Nodes) == nil
	n := Notice{Done: warned || !op.before(OperationStart), Operation: op, Nodes: nodes, Active: l.Active, Promoted: l.Promoted}
	switch {
	case !n.Done:
	case op == OperationDemote:
		l.Promoted = without(l.Promoted, nodes)
	case op == OperationStop:
		l.Active = without(l.Active, nodes)
	case op == OperationStart:
		l.Active = union(l.Active, nodes)
	default:
		l.Promoted = union(l.Promoted, nodes)
	}
	s.notify(name, n, nil)
	return true
}

// announceNext announces the most urgent operation that members have asked for, and reports whether
// there was one.
func (s *State) announceNext(name string) bool {
	op := s.nextOperation(name)
	members := s.asks[name][op]
	if len(members) == 0 {
		return false
	}
	l := s.cloneLive(name)
	if op == OperationPromote {
		members = members[:min(len(members), max(s.Config.Clones[name].PromotedMax-len(l.Roles), 1))]
		s.cancelStarts(name)
	}
	n := Notice{Operation: op, Active: l.Active, Promoted: l.Promoted}
	for _, r := range members {
		n.Nodes = union(n.Nodes, []uint32{s.nodeOf(r)})
	}
	if op == OperationStart {
		n.Repair = s.repairer(name, n.Nodes)
	}
	s.notify(name, n, members)
	return true
}

// notify begins a transition that sends a notice to the instances.
func (s *State) notify(name string, n Notice, members []string) {
	s.describeChange(name, &n)
	c := s.editCluster()
	c.Number++
	t := &Transition{Notice: n, Number: c.Number, Members: members}
	for _, r := range s.instances(name) {
		if l := s.Live.Resources[r]; s.hears(r, &n) && l.Clone != nil && l.Clone.Clone == name && !s.unmanaged(r) {
			t.Pending = append(t.Pending, Recipient{r, *l.At, l.Run})
			t.Deadline = max(t.Deadline, s.Now+cmp.Or(s.pendingTimeout(r), defaultNoticeTimeout))
		}
	}
	s.editClone(name).Transition = t
}

// without returns the nodes of a that are not in b, or nil.
func without(a, b []uint32) (rest []uint32) {
	for _, n := range a {
		if !slices.Contains(b, n) {
			rest = append(rest, n)
		}
	}
	return rest
}

// union returns the nodes of both lists in a new, sorted list.
func union(a, b []uint32) []uint32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
