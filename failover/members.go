package failover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// terminateTimeout is how long a Terminate may take without a report of progress before it is asked for again and the node is fenced. Most need a
// fraction of a second. The agent of a database stops as slowly by force as else, and says that it goes on.
const terminateTimeout = 30 * time.Second

// planMembers brings the members of a group to what is wanted of them: dependents stop before their providers, providers start
// before their dependents, and whatever does not depend on each other goes at once.
func (s *State) planMembers(g string) {
	s.expire(g)
	s.planStopTimes(g)
	s.endRefusals(g)
	want := s.wants(g)
	s.parkWaiting(g, want)
	s.dropUnusedProbes(g, want)
	stop := s.mustStop(g, want)
	s.stopMembers(g, want, stop)
	s.startMembers(g, want, stop)
}

// expire ends what has taken longer than PendingTimeout, and what runs with a failed application inside.
func (s *State) expire(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.Embedded && s.online(r) && l.Maintenance == 0 && s.Config.Resources[r].EmbeddedFailureAction == 2 &&
			(l.State == ResourceOnline || s.wants(g)[r]) { // or it was to be stopped, and is not after all
			s.fail(r, CodeResourceFailed, "the application inside failed")
		}
		op := l.Op
		if op == nil || op.Deadline == 0 || op.Deadline > s.Now {
			continue
		}
		switch op.Kind {
		case ActionTerminate:
			s.block(r, "Terminate was not answered")
		case ActionOffline:
			s.stopFailed(r, CodeTimeout, "PendingTimeout is over, and it has not stopped")
		case ActionOnline:
			s.fail(r, CodeTimeout, "PendingTimeout is over")
		case ActionClose, ActionFence, ActionPersist, ActionReply, ActionMoved, ActionNote: // have no result
		}
	}
}

// wants says which members of a group shall be online.
func (s *State) wants(g string) map[string]bool {
	want := map[string]bool{}
	if s.holdsDown(g) {
		return want
	}
	members := s.members(g)
	for _, r := range slices.Backward(members) {
		if want[r] = want[r] || s.wanted(r); !want[r] {
			continue
		}
		want[r] = !s.Live.Resources[r].Bounce // its providers stay
		for _, set := range s.Config.Resources[r].Providers {
			if p := s.pickProvider(g, set, want); p != "" {
				want[p] = true
			}
		}
	}
	return want
}

// holdsDown says whether the group as a whole has to be offline where it is.
func (s *State) holdsDown(g string) bool {
	l := s.Live.Groups[g]
	if l.Move != nil || l.Deleting != "" || s.Live.Cluster.Shutdown != nil || !s.up(l.Owner) {
		return true
	}
	v := s.Live.Nodes[l.Owner].Vacate
	return v != nil && v.Kind != MoveDrain
}

// wanted says whether a resource shall be online for its own sake.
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

// pickProvider chooses the member of an OR set that is to be online: the one that serves, best one that is wanted anyway, else of those that can run
// here one that is wanted, else one that runs, else the first that has not failed, best one that no client took offline, else the one that is restarted
// first. Without any it is the first.
func (s *State) pickProvider(g string, set []string, want map[string]bool) string {
	owner := s.Live.Groups[g].Owner
	restart := func(p string) time.Duration {
		if l := s.Live.Resources[p]; l != nil && l.State == ResourceFailed && l.RestartAt != 0 && s.fits(p, owner) {
			return l.RestartAt
		}
		return 1<<63 - 1 // never
	}
	serves := func(p string) bool { return s.online(p) && !s.Live.Resources[p].Bounce } // stays until another one is online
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

// givenUp says whether a resource has failed and is not about to start again in this very step.
func (s *State) givenUp(r string) bool {
	l := s.Live.Resources[r]
	return l.State == ResourceFailed && (l.RestartAt == 0 || l.RestartAt > s.Now)
}

// hopeless says whether a resource stays down where it is: it was given up, or all providers of one of its sets were.
func (s *State) hopeless(r string) bool {
	c := s.Config.Resources[r]
	return c == nil || s.givenUp(r) || slices.ContainsFunc(c.Providers, func(set []string) bool {
		return !slices.ContainsFunc(set, func(p string) bool { return !s.hopeless(p) })
	})
}

// mustStop says which running members have to stop: told so already, not wanted, failed, in the wrong place, or without their
// providers.
func (s *State) mustStop(g string, want map[string]bool) map[string]bool {
	place, _ := s.place(g)
	stop := map[string]bool{}
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		told := l.Op != nil && l.Op.Kind != ActionOnline
		stop[r] = l.At != nil && (told || !want[r] || l.State == ResourceFailed || *l.At != place || !s.provided(r, stop))
	}
	return stop
}

// provided says whether of each set of providers one is online, or will be when r begins, and is not about to stop.
func (s *State) provided(r string, stop map[string]bool) bool {
	for _, set := range s.Config.Resources[r].Providers {
		if !slices.ContainsFunc(set, func(p string) bool { return (s.online(p) || s.follows(r, p)) && !stop[p] }) {
			return false
		}
	}
	return true
}

// online says whether a resource is online, or would be again if nothing more happened.
func (s *State) online(r string) bool {
	l := s.Live.Resources[r]
	return l != nil && l.At != nil && l.Op == nil && (l.State == ResourceOnline || l.State == ResourceOfflinePending)
}

// relies says whether d needs r to stay: r is the last of one of its sets that will be online.
func (s *State) relies(d, r string, stop map[string]bool) bool {
	return s.needs(d, r, func(p string) bool { return s.online(p) && !stop[p] })
}

// needs says whether in one of the sets of d nothing stands in for r.
func (s *State) needs(d, r string, standsIn func(p string) bool) bool {
	return slices.ContainsFunc(s.Config.Resources[d].Providers, func(set []string) bool {
		return slices.Contains(set, r) && !slices.ContainsFunc(set, func(p string) bool { return p != r && standsIn(p) })
	})
}

// sole says whether r is all there is of one of the sets of d.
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
			return l == nil || l.At == nil || s.Config.Resources[d].Group != g || !s.relies(d, r, stop)
		})
		if len(keepers) == 0 || s.doing(r, ActionTerminate, *s.Live.Resources[r].At) { // by force already: is asked for again when it is time
			s.halt(r, false, s.stopRule(g, r, want))
			continue
		}
		after := s.behind(r, keepers)
		if s.Live.Resources[r].State == ResourceOnline {
			s.setState(r, ResourceOfflinePending)
		}
		if after != nil {
			s.act(r, ActionOffline, *s.Live.Resources[r].At, after, s.reason(s.stopRule(g, r, want), ""))
		}
	}
}

// stopRule says why a member stops.
func (s *State) stopRule(g, r string, want map[string]bool) string {
	l, group := s.Live.Resources[r], s.Live.Groups[g]
	switch {
	case l.State == ResourceFailed:
		return "a failed resource is stopped before anything else is done with it"
	case group.Move != nil:
		return "a group moves when all its members are proved stopped: " + string(group.Move.Kind)
	case s.Live.Cluster.Shutdown != nil:
		return "the cluster is being stopped"
	case group.Deleting != "":
		return "the group is being deleted"
	case s.holdsDown(g):
		return "the node is leaving the cluster"
	case l.Bounce:
		return "the resource is restarted"
	case !want[r]:
		return "nobody wants the resource online"
	}
	return "a resource does not run without its providers"
}

// halt stops a resource: Offline where it is online, Terminate where that failed, took too long, or is asked for.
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

// act has a node do something with a resource, after other actions if there are such. It makes all earlier actions for the resource void.
func (s *State) act(r string, kind ActionKind, at Place, after map[string]uint64, why Reason) {
	c := s.editCluster()
	c.Number++
	l := s.dropOp(r)
	l.Op = &Op{Number: c.Number, Kind: kind, Place: at, Since: s.Now, After: after}
	for _, p := range sortedKeys(after) {
		op := s.editResource(p).Op
		op.Next = append(op.Next, r)
	}
	if len(after) == 0 {
		s.startClock(r)
	}
	l.Why = &Decision{At: s.Now, What: string(kind) + " on " + s.nodeName(at.Node), Reason: why}
	s.out = append(s.out, Action{
		Kind: kind, Number: c.Number, Place: at, Resource: r, After: maps.Clone(after), Group: l.Group, Input: l.Input, Reason: why,
		StopTime: l.StopTime,
	})
}

// dropOp ends the action of a resource, if one is under way, whatever becomes of it.
func (s *State) dropOp(r string) *ResourceLive {
	l := s.editResource(r)
	if l.Op != nil {
		s.disband(r, false)
		l.Op = nil
	}
	return l
}

// startClock sets how long the action of a resource may take from now on.
func (s *State) startClock(r string) {
	op := s.editResource(r).Op
	op.Since, op.Deadline = s.Now, 0
	s.putOff(r)
}

// putOff gives what is under way its whole time again.
func (s *State) putOff(r string) {
	op := s.editResource(r).Op
	switch timeout := s.pendingTimeout(r); {
	case op.Kind == ActionTerminate:
		op.Deadline = s.Now + terminateTimeout
	case timeout > 0:
		op.Deadline = s.Now + timeout
	}
}

// pendingTimeout is how long Online and Offline may take; 0 means for ever.
func (s *State) pendingTimeout(r string) time.Duration {
	c := s.Config.Resources[r]
	if c == nil || c.PendingTimeout == Infinite {
		return 0
	}
	return max(millis(c.PendingTimeout), time.Millisecond)
}

// block notes that a resource cannot be stopped. Its group stays where it is until it is, or until the node is down; the other members run on.
func (s *State) block(r, text string) {
	l := s.editResource(r)
	first := l.Blocked == ""
	l.Blocked = text
	if first {
		s.out = append(s.out, Action{
			Kind: ActionFence, Place: *l.At, Resource: r, Group: l.Group,
			Reason: s.reason("a node that cannot stop a resource fences itself if it may", text),
		})
	}
}

func (s *State) startMembers(g string, want, stop map[string]bool) {
	place, ok := s.place(g)
	held := !ok || s.holdsDown(g) || s.held(g, want) || s.leaves(g) || s.stopsElsewhere(g)
	probing := !held && s.probing(g, place.Node, want)
	coming := map[string]bool{}
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		switch {
		case l.At != nil:
			if !stop[r] && l.Op == nil && l.State == ResourceOfflinePending {
				s.setState(r, ResourceOnline) // it was to be stopped, but was not told yet
			}
			coming[r] = !stop[r]
		case !held && want[r] && s.refusal(r) != "":
			s.refuse(r)
		case held || !want[r] || !s.mayStart(r, place.Node):
			s.giveUpWaiting(r, CodeOK)
		case s.givenUp(r):
		case !probing && s.provided(r, stop):
			s.launch(g, r, place, nil)
			coming[r] = true
		case s.providersComing(r, coming):
			if after := s.ahead(r, place, stop); after != nil && !probing {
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

// giveUpWaiting takes a resource that waited for its providers back to Offline.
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

// mayStart says whether a resource may go online on a node: a possible owner whose lease is being renewed. On a paused node
// only the quorum resource may ([MS-CMRP] 3.1.4.2.70). A disk that a lost node may still write to starts nowhere,
// nor does a resource of which a copy may run.
func (s *State) mayStart(r string, node uint32) bool {
	return s.possible(r, node) && !s.Live.Nodes[node].Suspect && !s.closed(r, node) && s.Live.Resources[r].Writer == NodeNone &&
		s.refusal(r) == ""
}

// closed says whether a node is paused for a resource.
func (s *State) closed(r string, node uint32) bool {
	n := s.Config.Nodes[node]
	return n != nil && n.Paused && r != s.Config.Cluster.QuorumResource
}

// possible says whether a node is a possible owner of a resource.
func (s *State) possible(r string, node uint32) bool {
	owners := s.Config.Resources[r].PossibleOwners
	return owners == nil || slices.Contains(owners, node)
}

// fits says whether a resource can run on a node, and of each set of its providers one.
func (s *State) fits(r string, node uint32) bool {
	c := s.Config.Resources[r]
	return c != nil && s.possible(r, node) && !slices.ContainsFunc(c.Providers, func(set []string) bool {
		return !slices.ContainsFunc(set, func(p string) bool { return s.fits(p, node) })
	})
}

func (s *State) launch(g, r string, place Place, after map[string]uint64) {
	l, c := s.editResource(r), s.Config.Resources[r]
	why := s.reason(s.startRule(r), s.providersText(c, after))
	if l.RestartAt != 0 {
		l.RestartAt = 0
		used := recent(l.Restarts, s.Now, millis(c.RestartPeriod), c.RestartPeriod == Infinite)
		if l.Retried { // in the place of the oldest, as the threshold is used up: such tries go on for months
			used = used[min(len(used), 1):]
		}
		l.Restarts = remember(used, s.Now)
		if c.RestartAction != 0 && !l.Retried {
			why.Rule = "a failed resource is restarted RestartThreshold times within RestartPeriod"
			if c.RestartThreshold <= mostFailures {
				why.Rule += fmt.Sprintf(": %d of %d", len(l.Restarts), c.RestartThreshold)
			}
		}
	}
	l.At = &place
	l.StopTime, l.StopWait, l.StopVersion = s.stopTime(g), s.stopTime(g), 0
	if !s.wanted(r) && slices.ContainsFunc(s.above(r, s.sole), s.wanted) {
		l.Wish = WishOnline // it comes for another one, and stays when that goes: a dependency is an order, not a command
	}
	s.setState(r, ResourceOnlinePending)
	s.act(r, ActionOnline, place, after, why)
	l.Run = l.Op.Number
	if s.Live.Groups[g].Started == 0 {
		s.editGroup(g).Started = max(s.Now, 1)
	}
}

func (s *State) startRule(r string) string {
	switch l := s.Live.Resources[r]; {
	case l.Retried && l.RestartAt != 0:
		return "a failed resource is tried again after each RetryPeriodOnFailure"
	case l.Wish == WishOnline:
		return "a client wants it online"
	case s.Config.Resources[r].Online:
		return "its persistent state is Online"
	}
	return "a resource that shall be online depends on it"
}

func (s *State) providersText(c *ResourceConfig, after map[string]uint64) string {
	var names []string
	for _, p := range sortedKeys(after) {
		names = append(names, s.resourceName(p)+" (coming)")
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
	return "providers online: " + strings.Join(names, ", ")
}
