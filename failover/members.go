package failover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/migration"
)

// terminateTimeout limits how long a Terminate may go without a result or progress report. It is
// then repeated, and the node is fenced. Most take under a second. A database agent may be slow
// even when forced, but reports progress.
const terminateTimeout = 30 * time.Second

// planMembers starts and stops the members of a group. Dependents stop before their providers,
// providers start before their dependents, and independent members proceed in parallel.
func (s *State) planMembers(g string) {
	s.expire(g)
	s.planServing(g)
	s.failWithInstances(g)
	s.planStopTimes(g)
	s.endRefusals(g)
	s.reviewForeign(g)
	want := s.wants(g)
	s.parkWaiting(g, want)
	s.dropUnusedProbes(g, want)
	stop := s.mustStop(g, want)
	s.stopMembers(g, want, stop)
	s.sendGuests(g)
	s.startMembers(g, want, stop)
	s.endPermits(g, want, stop)
	s.planRoleWaits(g, want)
	s.planUnmet(g, want)
}

// expire fails actions that have passed their deadline, and resources with an embedded failure.
func (s *State) expire(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.Embedded && s.online(r) && l.Maintenance == 0 && s.Config.Resources[r].EmbeddedFailureAction == 2 &&
			(l.State == ResourceOnline || s.wants(g)[r]) { // its stop was called off
			s.fail(r, CodeResourceFailed, "the application inside failed")
		}
		op := l.Op
		if op == nil || op.Deadline == 0 || op.Deadline > s.Now {
			continue
		}
		switch op.Kind {
		case ActionTerminate:
			// An order that has failed expires too, and its reason still holds.
			s.block(r, or(l.Blocked, "the node did not answer the order to terminate it"))
		case ActionOffline:
			if !s.cancelOverdueSend(r) {
				s.stopFailed(r, CodeTimeout, "it did not stop within PendingTimeout")
			}
		case ActionOnline:
			s.fail(r, CodeTimeout, "it did not come online within PendingTimeout")
		case ActionClose, ActionFence, ActionPersist, ActionReply, ActionMoved, ActionNote: // have no result
		}
	}
}

// wants returns the members of a group that should be online.
func (s *State) wants(g string) map[string]bool {
	want := map[string]bool{}
	l := s.Live.Groups[g]
	if l.migrates() && l.Migration.in(migration.Sending) {
		return s.runsWhileSending(g)
	}
	if l.awaitsEarlierMigration() {
		return s.runningWithGuests(g)
	}
	if s.holdsDown(g) && !l.prepares() && !l.awaitsMigration() {
		return want
	}
	members := s.members(g)
	for _, r := range slices.Backward(members) {
		if want[r] = want[r] || s.wanted(r); !want[r] {
			continue
		}
		want[r] = !s.Live.Resources[r].Bounce // its providers stay online
		for _, set := range s.Config.Resources[r].Providers {
			if p := s.pickProvider(g, set, want); p != "" {
				want[p] = true
			}
		}
	}
	return want
}

// holdsDown reports whether the whole group must be offline on its current owner.
func (s *State) holdsDown(g string) bool {
	l := s.Live.Groups[g]
	if l.Move != nil || l.Deleting != "" || s.Live.Cluster.Shutdown != nil || !s.up(l.Owner) {
		return true
	}
	v := s.Live.Nodes[l.Owner].Vacate
	return v != nil && v.Kind != MoveDrain && !s.migrating(g) && (!v.Guests || !s.isBound(g))
}

// wanted reports whether a resource should be online in its own right, not just as a provider.
func (s *State) wanted(r string) bool {
	l := s.Live.Resources[r]
	switch l.Wish {
	case WishOnline:
		return true
	case WishOffline, WishStayOffline:
		return false
	case WishNone:
	}
	return s.Config.Resources[r].Online && !s.Live.Groups[s.Config.Resources[r].Group].idle()
}

// pickProvider chooses the provider of an OR set that should be online. In order, it prefers one
// that is online and wanted, is online, is wanted and can run here, may be running, can start and
// was not taken offline by a client, or can start. Otherwise it picks the one that restarts first,
// or the first of the set.
func (s *State) pickProvider(g string, set []string, want map[string]bool) string {
	owner := s.Live.Groups[g].Owner
	restart := func(p string) time.Duration {
		if l := s.Live.Resources[p]; l != nil && l.State == ResourceFailed && l.RestartAt != 0 && s.fits(p, owner) {
			return l.RestartAt
		}
		return 1<<63 - 1 // never
	}
	// It stays until another is online.
	serves := func(p string) bool { return s.online(p) && !s.Live.Resources[p].Bounce }
	ready := func(p string) bool {
		return s.Live.Resources[p].State != ResourceFailed && !s.hopeless(p) && s.fits(p, owner)
	}
	tests := []func(p string) bool{
		func(p string) bool { return (want[p] || s.wanted(p)) && serves(p) },
		serves,
		func(p string) bool { return (want[p] || s.wanted(p)) && !s.givenUp(p) && s.fits(p, owner) },
		func(p string) bool { return s.Live.Resources[p].At != nil },
		func(p string) bool { return ready(p) && !s.takenOffline(p) },
		ready,
		func(p string) bool {
			return !slices.ContainsFunc(set, func(q string) bool { return restart(q) < restart(p) })
		},
	}
	for _, test := range tests {
		for _, p := range set {
			if s.Config.Resources[p] != nil && s.Config.Resources[p].Group == g && test(p) {
				return p
			}
		}
	}
	return ""
}

// givenUp reports whether a resource has failed and does not restart in this step.
func (s *State) givenUp(r string) bool {
	l := s.Live.Resources[r]
	return l.State == ResourceFailed && (l.RestartAt == 0 || l.RestartAt > s.Now)
}

// hopeless reports whether a resource stays down on this node, because it or all providers of one
// of its sets were given up.
func (s *State) hopeless(r string) bool {
	c := s.Config.Resources[r]
	return c == nil || s.givenUp(r) || slices.ContainsFunc(c.Providers, func(set []string) bool {
		return !slices.ContainsFunc(set, func(p string) bool { return !s.hopeless(p) })
	})
}

// mustStop returns the running members that must stop. These are already stopping, unwanted,
// failed, on the wrong node, or without their providers. A member in maintenance mode keeps running
// when a provider fails.
func (s *State) mustStop(g string, want map[string]bool) map[string]bool {
	place, _ := s.place(g)
	stop := map[string]bool{}
	if s.Live.Groups[g].prepares() { // any other reason to stop ends the preparation
		return stop
	}
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		told := l.Op != nil && l.Op.Kind != ActionOnline
		stop[r] = l.At != nil && (told || !want[r] || l.State == ResourceFailed || *l.At != place || l.ForeignOn != NodeNone ||
			s.demoteRule(r) != "" || s.anchorRule(r) != "" || s.remounts(r) || s.unmountedProvider(r) != "" ||
			!s.provided(r, stop) && (!s.online(r) || !s.leftAlone(r)))
	}
	return stop
}

// provided reports whether each provider set of r has a member that is not about to stop and is
// online, or will be when the action of r begins.
func (s *State) provided(r string, stop map[string]bool) bool {
	for _, set := range s.Config.Resources[r].Providers {
		if !slices.ContainsFunc(set, func(p string) bool { return (s.online(p) || s.follows(r, p)) && !stop[p] }) {
			return false
		}
	}
	return true
}

// online reports whether a resource is online. That includes an OfflinePending resource whose stop
// has not been ordered yet.
func (s *State) online(r string) bool {
	l := s.Live.Resources[r]
	return l != nil && l.At != nil && l.Op == nil && (l.State == ResourceOnline || l.State == ResourceOfflinePending)
}

// relies reports whether r is the last provider that stays online in one of the sets of d.
func (s *State) relies(d, r string, stop map[string]bool) bool {
	return s.needs(d, r, func(p string) bool { return s.online(p) && !stop[p] })
}

// needs reports whether d has a provider set that contains r and no substitute for it.
func (s *State) needs(d, r string, standsIn func(p string) bool) bool {
	return slices.ContainsFunc(s.Config.Resources[d].Providers, func(set []string) bool {
		return slices.Contains(set, r) && !slices.ContainsFunc(set, func(p string) bool { return p != r && standsIn(p) })
	})
}

// sole reports whether r is the only member of one of the provider sets of d.
func (s *State) sole(d, r string, _ map[string]bool) bool {
	return s.needs(d, r, func(string) bool { return true })
}

func (s *State) stopMembers(g string, want, stop map[string]bool) {
	for _, r := range slices.Backward(s.members(g)) {
		if !stop[r] {
			continue
		}
		keepers := slices.DeleteFunc(slices.Clone(s.index.dependents[r]), func(d string) bool {
			l := s.Live.Resources[d]
			return l == nil || l.At == nil || s.Config.Resources[d].Group != g || !s.relies(d, r, stop) || !stop[d] && s.leftAlone(d)
		})
		if len(keepers) == 0 && !s.anchors(r) && !s.stopWaits(r) || s.doing(r, ActionTerminate, *s.Live.Resources[r].At) {
			// Halt repeats an overdue Terminate.
			s.halt(r, false, s.stopRule(g, r, want))
			continue
		}
		after := s.stopsAfter(r, keepers)
		if s.Live.Resources[r].State == ResourceOnline {
			s.setState(r, ResourceOfflinePending)
		}
		if after != nil {
			s.act(r, ActionOffline, *s.Live.Resources[r].At, after, s.reason(s.stopRule(g, r, want), ""))
		}
	}
}

// stopRule returns the reason why a member stops.
func (s *State) stopRule(g, r string, want map[string]bool) string {
	l, group := s.Live.Resources[r], s.Live.Groups[g]
	switch {
	case l.State == ResourceFailed:
		return "the failed resource is stopped to clean up after it"
	case group.Move != nil:
		return "the group must stop before it moves"
	case s.Live.Cluster.Shutdown != nil:
		return "the cluster is shutting down"
	case group.Deleting != "":
		return "the group is being deleted"
	case s.holdsDown(g):
		return "the node is leaving the cluster"
	case l.ForeignOn != NodeNone:
		return foreignRule
	case l.Bounce:
		return "the resource is stopped for a restart"
	case !want[r]:
		return "the resource should be offline"
	case s.remounts(r):
		return "the disk restarts for its new maintenance mode"
	case s.demoteRule(r) != "":
		return s.demoteRule(r)
	case s.anchorRule(r) != "":
		return s.anchorRule(r)
	}
	return "a resource that it depends on is stopping"
}

// halt stops a resource. It orders Offline for an online resource, and Terminate if that failed or
// timed out, or if force is requested.
func (s *State) halt(r string, terminate bool, rule string) {
	l := s.Live.Resources[r]
	kind := ActionTerminate
	switch {
	case l.Op != nil && l.Op.Kind == ActionTerminate:
		if l.Op.Deadline > s.Now {
			return
		}
	case l.Op != nil && l.Op.Kind == ActionOffline:
		if !terminate && !l.Force && l.State != ResourceFailed {
			return
		}
	case l.Op == nil && !terminate && !l.Force && (l.State == ResourceOnline || l.State == ResourceOfflinePending):
		kind = ActionOffline
	}
	if l.State != ResourceFailed {
		s.setState(r, ResourceOfflinePending)
	}
	s.act(r, kind, *l.At, nil, s.reason(rule, ""))
}

// act orders an action on a node, chained to the actions in after. It supersedes all earlier
// actions for the resource.
func (s *State) act(r string, kind ActionKind, at Place, after map[string]uint64, why Reason) {
	c := s.editCluster()
	c.Number++
	why.Cause = s.rootCause(r, kind, why.Cause)
	l := s.dropOp(r)
	l.Op = &Op{Number: c.Number, Kind: kind, Place: at, Since: s.Now, After: after}
	for _, p := range sortedKeys(after) {
		op := s.editResource(p).Op
		op.Next = append(op.Next, r)
	}
	if len(after) == 0 {
		s.startClock(r)
	}
	ticket := s.ticketFor(r, l.Op)
	thaws := s.thawFor(r, kind, at)
	if kind == ActionOnline && ticket == nil && thaws == 0 {
		l.Offer = nil
	}
	l.Why = &Decision{At: s.Now, What: string(kind) + " on " + s.nodeName(at.Node), Reason: why}
	s.out = append(s.out, Action{
		Kind: kind, Number: c.Number, Place: at, Resource: r, After: maps.Clone(after), Group: l.Group, Input: l.Input, Reason: why,
		StopTime: l.StopTime, Mount: l.Mount, Notice: s.noticeFor(r, kind), HandedOver: kind == ActionOnline && s.handedOver(l.Group),
		Unmounted: kind == ActionOnline && l.Unmounted, Ticket: ticket, Thaws: thaws,
	})
}

// dropOp abandons the pending action of a resource, if any, without waiting for its result.
func (s *State) dropOp(r string) *ResourceLive {
	l := s.editResource(r)
	if l.Op != nil {
		s.cancelFollowers(r, false)
		l.Op = nil
	}
	return l
}

// startClock starts the timeout of a resource's action.
func (s *State) startClock(r string) {
	op := s.editResource(r).Op
	op.Since, op.Deadline = s.Now, 0
	s.extendDeadline(r)
}

// extendDeadline restarts the timeout of a resource's action.
func (s *State) extendDeadline(r string) {
	op := s.editResource(r).Op
	switch timeout := s.pendingTimeout(r); {
	case op.Kind == ActionTerminate:
		op.Deadline = s.Now + terminateTimeout
	case timeout > 0:
		op.Deadline = s.Now + timeout
	}
}

// pendingTimeout returns how long Online and Offline may take, or 0 for no limit.
func (s *State) pendingTimeout(r string) time.Duration {
	c := s.Config.Resources[r]
	if c == nil || c.PendingTimeout == Infinite {
		return 0
	}
	return max(millis(c.PendingTimeout), time.Millisecond)
}

// block records that a resource cannot be stopped. Its group cannot move until the resource stops
// or the node is down. The other members keep running.
func (s *State) block(r, text string) {
	if s.stopInstanceOf(r) {
		return
	}
	l := s.editResource(r)
	first := l.Blocked == ""
	l.Blocked = text
	if first {
		s.out = append(s.out, Action{
			Kind: ActionFence, Place: *l.At, Resource: r, Group: l.Group,
			Reason: s.reason("the node cannot stop the resource, so it fences itself if it can", text),
		})
	}
}

func (s *State) startMembers(g string, want, stop map[string]bool) {
	place, ok := s.place(g)
	held := !ok || s.holdsDown(g) || s.held(g, want) || s.leaves(g) || s.stopsElsewhere(g) || s.Live.Groups[g].Migration.in(migration.Aborting)
	probing := !held && s.probing(g, place.Node, want)
	coming := map[string]bool{}
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		switch {
		case l.At != nil:
			if !stop[r] && l.Op == nil && l.State == ResourceOfflinePending {
				s.setState(r, ResourceOnline) // its stop was called off before it was ordered
			}
			coming[r] = !stop[r] || !held && want[r] && s.startsAgain(r, place.Node, coming)
		case s.awaitsMove(r):
		case !held && want[r] && !s.leftAlone(r) && s.refusal(r) != "":
			s.refuse(r)
		case held || !want[r] || !s.mayStart(r, place.Node):
			s.giveUpWaiting(r, CodeOK)
		case s.givenUp(r), s.awaitsOtherGuests(r):
		case (!probing || l.Ticket.received()) && s.provided(r, stop) && !s.startWaits(r):
			s.launch(g, r, place, nil)
			coming[r] = true
		case s.providersComing(r, coming):
			if after := s.startsAfter(r, place, stop); after != nil && !probing {
				s.launch(g, r, place, after)
			} else {
				s.setState(r, ResourceOnlinePending)
			}
			coming[r] = true
		default:
			s.giveUpWaiting(r, CodeProviderFailed)
		}
	}
}

// startsAgain reports whether a wanted resource that is stopping can start once it has stopped. Its
// dependents are OnlinePending meanwhile.
func (s *State) startsAgain(r string, node uint32, coming map[string]bool) bool {
	l := s.Live.Resources[r]
	return l.State == ResourceOfflinePending && l.Blocked == "" && s.providersComing(r, coming) && s.mayStart(r, node)
}

// giveUpWaiting returns a resource that waited for its providers to Offline.
func (s *State) giveUpWaiting(r string, code uint32) {
	if s.Live.Resources[r].State != ResourceOnlinePending {
		return
	}
	s.setState(r, ResourceOffline)
	if code != CodeOK {
		s.editResource(r).Code = code
	}
}

func (s *State) providersComing(r string, coming map[string]bool) bool {
	for _, set := range s.Config.Resources[r].Providers {
		if !slices.ContainsFunc(set, func(p string) bool { return coming[p] }) {
			return false
		}
	}
	return true
}

// mayStart reports whether a resource may go online on a node. The node must be a possible owner
// that renews its lease. Only the quorum resource starts on a paused node ([MS-CMRP] 3.1.4.2.70). A
// disk that a lost node may still write to starts nowhere, nor does a resource of which a copy may
// run. In maintenance mode a resource starts only for a client. Nothing starts on an unmounted
// disk.
func (s *State) mayStart(r string, node uint32) bool {
	return s.possible(r, node) && !s.Live.Nodes[node].Suspect && !s.pausedFor(r, node) && s.Live.Resources[r].Writer == NodeNone &&
		s.refusal(r) == "" && !s.leftAlone(r) && s.cloneAllows(r, node) && s.unmet(s.Config.Resources[r].Group, node) == "" &&
		!s.confined(r, node) && s.unmountedProvider(r) == ""
}

// pausedFor reports whether a node's pause keeps a resource from starting there. It does not keep a
// migration from ending on the group's owner, or a frozen resource from continuing.
func (s *State) pausedFor(r string, node uint32) bool {
	if n := s.Config.Nodes[node]; n == nil || !n.Paused || r == s.Config.Cluster.QuorumResource {
		return false
	}
	if s.Live.Resources[r].Frozen.thawsOn(node) {
		return false
	}
	return !s.migrationOf(r).in(migration.Resuming, migration.Returning) || s.Live.Groups[s.Live.Resources[r].Group].Owner != node
}

// possible reports whether a node is a possible owner of a resource, and has not reported it as
// foreign.
func (s *State) possible(r string, node uint32) bool {
	if l := s.Live.Resources[r]; l != nil && l.ForeignOn == node && node != NodeNone {
		return false
	}
	if c := s.Config.Resources[r]; c.Clone != "" && !c.Role && s.instanceOn(c.Clone, node) != r {
		return false
	}
	owners := s.Config.Resources[r].PossibleOwners
	return owners == nil || slices.Contains(owners, node)
}

// fits reports whether a resource, and one member of each of its provider sets, can run on a node.
func (s *State) fits(r string, node uint32) bool {
	c := s.Config.Resources[r]
	return c != nil && s.possible(r, node) && !slices.ContainsFunc(c.Providers, func(set []string) bool {
		return !slices.ContainsFunc(set, func(p string) bool { return s.fits(p, node) })
	})
}

func (s *State) launch(g, r string, place Place, after map[string]uint64) {
	l, c := s.editResource(r), s.Config.Resources[r]
	why := s.reason(s.startRule(r, place), s.providersText(c, after))
	if l.RestartAt != 0 {
		l.RestartAt, why.Cause = 0, s.failureCause(r)
		used := recent(l.Restarts, s.Now, millis(c.RestartPeriod), c.RestartPeriod == Infinite)
		if l.Retried { // these retries may go on for months, so each replaces the oldest entry
			used = used[min(len(used), 1):]
		}
		l.Restarts = remember(used, s.Now)
		if c.RestartAction != 0 && !l.Retried {
			why.Rule = "RestartThreshold allows a restart"
			if c.RestartThreshold <= maxFailures {
				why.Rule += fmt.Sprintf(" (%d of %d)", len(l.Restarts), c.RestartThreshold)
			}
		}
	}
	l.At, l.Mount = &place, c.Mount
	l.Unmounted = s.keptUnmounted(r)
	s.beginCloneRun(r, place.Node)
	l.StopTime, l.StopWait, l.StopVersion = s.stopTime(g), s.stopTime(g), 0
	if !s.wanted(r) && slices.ContainsFunc(s.above(r, s.sole), s.wanted) {
		l.Wish = WishOnline // a provider started for a dependent stays online when that stops
	}
	s.setState(r, ResourceOnlinePending)
	s.act(r, ActionOnline, place, after, why)
	l.Run = l.Op.Number
	if s.Live.Groups[g].Started == 0 {
		s.editGroup(g).Started = max(s.Now, 1)
	}
}

func (s *State) startRule(r string, place Place) string {
	switch l := s.Live.Resources[r]; {
	case l.Ticket.validAt(place):
		return "the guest continues from its memory"
	case l.Frozen.thawsOn(place.Node):
		return "it has started nowhere since clusd died, so it continues if its node has kept it frozen"
	case l.RestartAt != 0 && l.RestartAt == l.Attempt.At:
		return "the pause has passed, so the resource is tried again"
	case l.Retried && l.RestartAt != 0:
		return "RetryPeriodOnFailure has passed, so the resource is tried again"
	case l.Wish == WishOnline:
		return "a client asked for the resource"
	case s.Config.Resources[r].Online:
		return "its persistent state is Online"
	}
	return "a resource that should be online depends on it"
}

func (s *State) providersText(c *ResourceConfig, after map[string]uint64) string {
	var names []string
	for _, p := range sortedKeys(after) {
		names = append(names, s.resourceName(p)+" (starting)")
	}
	for _, set := range c.Providers {
		for _, p := range set {
			if s.online(p) {
				names = append(names, s.resourceName(p))
			}
		}
	}
	if names == nil {
		return ""
	}
	return "depends on " + strings.Join(names, ", ")
}
