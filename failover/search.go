package failover

import (
	"slices"
	"time"
)

// This file lets a failover go on until the group serves. It applies to a resource that keeps
// trying, or whose health check has passed on some node. See "Serving" in DESIGN.md.

// provingTime is how long a start must serve before it counts as a success.
const provingTime = 10 * time.Second

// Search follows a group from a failure until it has served for provingTime.
type Search struct {
	Origin   uint32   `json:"origin,omitempty"` // the node on which it worked until the failure, if any
	Tried    []uint32 `json:"tried,omitempty"`  // the nodes from which it has failed over
	Returned bool     `json:"returned,omitempty"`

	ServesSince time.Duration `json:"servesSince,omitempty"` // 0 while the group does not serve
}

// persists reports whether the failover of a resource goes on until it serves.
func (s *State) persists(r string) bool {
	c := s.recoveryConfig(s.Config.Resources[r])
	return c.CheckPassed != 0 || s.keepsTrying(&failure{cfg: c, live: s.Live.Resources[r]})
}

// worked reports whether the present run of a resource has served for provingTime.
func (s *State) worked(r string) bool {
	l := s.Live.Resources[r]
	switch {
	case l.State != ResourceOnline || l.Verdict.State == VerdictStarting:
		return false
	case l.Verdict.Serves():
		return s.Now-max(l.Since, l.VerdictSince) >= provingTime
	}
	return l.VerdictSince-l.Since >= provingTime
}

// beginSearch notes that a resource is about to fail, or is overdue.
func (s *State) beginSearch(r string) {
	g := s.Config.Resources[r].Group
	s.interruptSearch(g)
	if s.Live.Groups[g].Search != nil || !s.persists(r) {
		return
	}
	l := s.editGroup(g)
	l.Search = &Search{}
	if s.worked(r) {
		l.Search.Origin = l.Owner
	}
}

// followSearch notes whether a group with a search serves.
func (s *State) followSearch(g string) {
	switch l := s.Live.Groups[g]; {
	case l.Search == nil:
	case l.Unserved != nil || !s.satisfied(g):
		s.interruptSearch(g)
	case l.Search.ServesSince == 0:
		next := *l.Search
		next.ServesSince = max(s.Now, 1)
		s.editGroup(g).Search = &next
	}
}

// interruptSearch notes that a group does not serve. Its search is over if it has served long enough.
func (s *State) interruptSearch(g string) {
	search := s.Live.Groups[g].Search
	switch {
	case search == nil || search.ServesSince == 0:
	case s.Now-search.ServesSince >= provingTime:
		s.editGroup(g).Search = nil
	default:
		next := *search
		next.ServesSince = 0
		s.editGroup(g).Search = &next
	}
}

// afterMove returns the search of a group that has changed its owner. search may be nil. Only a
// failover belongs to the search, so any other move ends it.
func (search *Search) afterMove(m *Move, to uint32) *Search {
	if search == nil || m.Kind != MoveFailover {
		return nil
	}
	next := *search
	next.Returned = next.Returned || slices.Contains(next.Tried, to)
	if !slices.Contains(next.Tried, m.From) {
		next.Tried = append(slices.Clone(next.Tried), m.From)
	}
	return &next
}

// nextTrial returns the node on which the search of a resource's group goes on. If there is none,
// why says so. Otherwise it holds the reasons for the node.
func (s *State) nextTrial(r string) (to uint32, why string) {
	g := s.Config.Resources[r].Group
	if why = s.againstSearch(r); why != "" {
		return NodeNone, why
	}
	if to, why = s.choose(s.searchChoice(g)); to == NodeNone {
		why = "no other node is left to try (" + why + ")"
	}
	return to, why
}

// searchChoice allows each node once, and then one return to the origin.
func (s *State) searchChoice(g string) choice {
	l := s.Live.Groups[g]
	c := choice{group: g, not: l.Owner, after: l.Owner, run: true}
	returns := !l.Search.Returned && !slices.ContainsFunc(s.index.nodes, func(n uint32) bool {
		return !slices.Contains(l.Search.Tried, n) && s.excluded(c, n) == ""
	})
	c.against = func(n uint32) string {
		if slices.Contains(l.Search.Tried, n) && (!returns || n != l.Search.Origin) {
			return "it did not serve there either"
		}
		return ""
	}
	return c
}

// againstSearch returns why the group of a resource may not try another node, or "".
func (s *State) againstSearch(r string) string {
	c := s.Config.Resources[r]
	g, config := c.Group, s.Config.Groups[c.Group]
	l := s.Live.Groups[g]
	// The default allows one failover for each other node. It must not strand the group halfway.
	limited := config.FailoverThreshold != Infinite || l.Owner == l.Search.Origin
	switch {
	case s.isBound(g):
		return "an instance of a clone does not move"
	case c.RestartAction != 2:
		return "RestartAction allows no failover"
	case !s.matters(&failure{r: r, cfg: c}):
		return "the resource would not start on another node"
	case limited && usedUp(s.failovers(g), s.Config.failoverThreshold(g)):
		return "FailoverThreshold is used up"
	case config.Priority == 0:
		return "Priority is 0, so the group would not start on another node"
	case s.pinned(g):
		return "a resource of the group is in maintenance mode"
	}
	return ""
}

// searchOn begins the next failover of a search, and reports whether it did. On the origin, the
// usual rules decide about a resource that has failed by itself.
func (s *State) searchOn(f *failure) bool {
	search := f.group.Search
	if search == nil || f.cfg.Clone != "" {
		return false
	}
	if !s.persists(f.r) || s.setback(f.r, f.group.Owner) == "" {
		return false
	}
	if f.retry == RetryHere && (s.restartsLeft(f) || f.group.Owner == search.Origin) {
		return false
	}
	to, considered := s.nextTrial(f.r)
	if to == NodeNone {
		return false
	}
	if !slices.Contains(f.group.Tried, f.group.Owner) {
		s.editGroup(f.g).Tried = append(slices.Clone(f.group.Tried), f.group.Owner)
	}
	s.editGroup(f.g).Failovers = remember(s.failovers(f.g), s.Now)
	s.startMove(f.g, &Move{Kind: MoveFailover, To: to, Reason: Reason{f.rule, s.failureCause(f.r), considered}})
	return true
}

// planServing helps a group whose resources are online and do not serve.
func (s *State) planServing(g string) {
	u := s.findUnserved(g)
	switch {
	case u == nil || s.holdsDown(g) || s.busy(g):
	case s.Config.Resources[u.Resource].Group != g:
		s.leaveInstance(g, u)
	case u.Overdue && s.presentVerdict(u.Resource).Check != 0:
		if u.Stays = s.recoverOverdue(u.Resource); u.Stays == "" {
			u = s.findUnserved(g)
		}
	}
	s.setUnserved(g, u)
}

// recoverOverdue fails a resource whose check is overdue, if a restart or another node may help.
// Otherwise it returns why the resource keeps running, and can still begin to serve.
func (s *State) recoverOverdue(r string) (stays string) {
	c, l := s.Config.Resources[r], s.Live.Resources[r]
	group := s.Live.Groups[c.Group]
	switch {
	case !s.trusted(r):
		return "the health check has passed on no node, so it may be wrong"
	case group.Outage != nil:
		return "its network has failed"
	}
	s.beginSearch(r)
	s.noteSetback(r, l.Verdict.Why)
	// A restart rarely helps on a node where the service has never answered.
	hasWorkedHere := group.Owner == group.Search.Origin && !group.Search.Returned
	worthRestart := c.RestartThreshold > DefaultResource().RestartThreshold || c.Clone != "" || hasWorkedHere
	retry := RetryHere
	if !worthRestart || group.Unserved.stays() || c.RestartAllowance(l, s.Now).Left == 0 {
		to, why := s.nextTrial(r)
		if to == NodeNone && !s.mayReturn(&failure{r: r, g: c.Group, cfg: c, group: group}) {
			return why
		}
		retry = RetryElsewhere
	}
	s.failFor(r, retry, CodeResourceFailed, l.Verdict.Why)
	return ""
}

// leaveInstance moves a group away from an instance that has failed its check, to one that passes.
func (s *State) leaveInstance(g string, u *Unserved) {
	owner := s.Live.Groups[g].Owner
	tied := s.pinned(g) || s.isBound(g) || len(s.Config.Groups[g].Follows) > 0
	moves := s.wantsOnline(g) && !tied && !s.migrating(g)
	if !moves || !s.failsCheck(u.Resource) {
		return
	}
	clone := s.Config.Resources[u.Resource].Clone
	to, considered := s.choose(choice{group: g, not: owner, after: owner, run: true, against: func(n uint32) string {
		if r := s.instanceOn(clone, n); r == "" || s.presentVerdict(r).State != VerdictPassing {
			return "its instance does not pass the check either"
		}
		return s.unservedInstance(g, n)
	}})
	if to != NodeNone {
		s.startMove(g, &Move{Kind: MoveRescue, To: to, Reason: Reason{
			Rule: "the instance on another node passes its health check, so the group moves there", Cause: u.Why, Considered: considered,
		}})
	}
}

// failsCheck reports whether an instance is overdue, or has yet to pass its check after a failure.
func (s *State) failsCheck(r string) bool {
	v := s.presentVerdict(r)
	if v.Check == 0 {
		return false
	}
	return v.State == VerdictOverdue || v.State == VerdictStarting && s.Live.Resources[r].Setbacks != nil
}

// unservedInstance returns why an instance that a group needs on a node does not serve, or "".
func (s *State) unservedInstance(g string, n uint32) string {
	for _, r := range s.neededInstances(g, n) {
		if v := s.presentVerdict(r); !v.Serves() {
			return v.Describe(s.resourceName(r))
		}
	}
	return ""
}

// againstInstances returns why a group must not leave an owner whose instances serve for a node on
// which one has failed its check, or "". No other rule can then undo leaveInstance.
func (s *State) againstInstances(g string, n uint32) string {
	owner := s.Live.Groups[g].Owner
	if !slices.ContainsFunc(s.neededInstances(g, n), s.failsCheck) {
		return ""
	}
	canStay := s.active(owner) && s.available(owner) && s.unmet(g, owner) == ""
	if !canStay || s.unservedInstance(g, owner) != "" {
		return ""
	}
	return s.unservedInstance(g, n)
}
