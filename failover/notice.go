package failover

import (
	"cmp"
	"slices"
	"time"
)

// A clone with notifications carries out one operation at a time:
//
//  1. Members that are ready for an operation ask for it (announced).
//  2. The clone announces it to the online instances, and waits until they have handled the notice.
//  3. The members carry it out.
//  4. The clone compares what runs with what the instances were told, and reports each difference in
//     a notice. This also covers failures and lost nodes, which nobody could announce.
//
// Notices only delay actions. No safety rule depends on them.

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
		t = s.editClone(clone).Transition
		t.Begun = append(t.Begun, r)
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
	}
}

// planNotices advances the transition of a clone, or begins the next one.
func (s *State) planNotices(name string) {
	l := s.cloneLive(name)
	switch {
	case !s.Config.Clones[name].Notify:
		if l.Transition != nil || l.Active != nil || l.Promoted != nil {
			l = s.editClone(name)
			l.Transition, l.Active, l.Promoted = nil, nil, nil
		}
	case l.Transition != nil:
		s.advance(name, l.Transition)
	case !s.reportDifference(name):
		s.announceNext(name)
	}
}

// advance opens or ends a transition once nothing is left to wait for.
func (s *State) advance(name string, t *Transition) {
	gone := func(to Recipient) bool { return !s.online(to.Resource) || s.Live.Resources[to.Resource].Run != to.Run }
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
	case !t.Done && !t.Open:
		s.editClone(name).Transition.Open = true
	case !slices.ContainsFunc(t.Begun, working):
		s.editClone(name).Transition = nil
	}
}

// reportDifference tells the instances of the first kind of change that they do not know of, and
// reports whether there was one.
func (s *State) reportDifference(name string) bool {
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
	n := Notice{Done: true, Active: l.Active, Promoted: l.Promoted}
	switch demoted, stopped := without(l.Promoted, holding), without(l.Active, running); {
	case demoted != nil:
		n.Operation, n.Nodes, s.editClone(name).Promoted = OperationDemote, demoted, without(l.Promoted, demoted)
	case stopped != nil:
		n.Operation, n.Nodes, s.editClone(name).Active = OperationStop, stopped, without(l.Active, stopped)
	case without(started, l.Active) != nil:
		n.Operation, n.Nodes, s.editClone(name).Active = OperationStart, without(started, l.Active), union(l.Active, started)
	case without(promoted, l.Promoted) != nil:
		n.Operation, n.Nodes, s.editClone(name).Promoted = OperationPromote, without(promoted, l.Promoted), union(l.Promoted, promoted)
	default:
		return false
	}
	s.notify(name, n, nil)
	return true
}

// announceNext announces the most urgent operation that members have asked for. Replicas stop before
// their primary is demoted, so that it knows that it has the last data.
func (s *State) announceNext(name string) {
	for _, op := range []Operation{OperationStop, OperationDemote, OperationPromote, OperationStart} {
		members := s.asks[name][op]
		if len(members) == 0 {
			continue
		}
		l := s.cloneLive(name)
		if op == OperationPromote {
			members = members[:min(len(members), max(s.Config.Clones[name].PromotedMax-len(l.Roles), 1))]
		}
		n := Notice{Operation: op, Active: l.Active, Promoted: l.Promoted}
		for _, r := range members {
			n.Nodes = union(n.Nodes, []uint32{s.nodeOf(r)})
		}
		s.notify(name, n, members)
		return
	}
}

// notify begins a transition that sends a notice to the online instances.
func (s *State) notify(name string, n Notice, members []string) {
	c := s.editCluster()
	c.Number++
	t := &Transition{Notice: n, Number: c.Number, Members: members}
	for _, r := range s.instances(name) {
		if l := s.Live.Resources[r]; s.online(r) && l.Clone != nil && l.Clone.Clone == name && !s.unmanaged(r) {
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
