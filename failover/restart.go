package failover

import (
	"fmt"
	"slices"
	"time"
)

// ValueRepeatRetry is the property of a resource that repeats the attempt after
// RetryPeriodOnFailure until it succeeds.
const ValueRepeatRetry = "RepeatRetryOnFailure"

// limitFailovers is the property that limits the failovers of a group.
const limitFailovers = "FailoverThreshold"

// failure is a failed resource whose recovery is being decided.
type failure struct {
	r, g  string
	cfg   *ResourceConfig
	live  *ResourceLive
	group *GroupLive
	retry Retry
	rule  string // the rule being evaluated

	keepsTrying bool // ValueKeepTrying applies
	inSeries    bool // an attempt under that policy has failed

	// If a failover was considered and rejected, obstacle says why, and limit names the property
	// whose limit is used up, if any.
	obstacle, limit string
}

// final reports whether the failure is that of the one attempt after RetryPeriodOnFailure.
func (f *failure) final() bool { return f.live.Retried && !f.cfg.RepeatRetry && !f.keepsTrying }

// repeated reports whether the failure is one of many, which would fill the history.
func (f *failure) repeated() bool { return f.live.Retried || f.inSeries }

// fail marks a resource as failed and decides how it recovers.
func (s *State) fail(r string, code uint32, text string) { s.failFor(r, RetryHere, code, text) }

// failFor is like fail, for an Online action that says where a retry may succeed.
func (s *State) failFor(r string, retry Retry, code uint32, text string) {
	s.noteOwnFailure(r, text)
	s.markFailed(r, retry, code, text)
}

// markFailed is like failFor, for a failure that says nothing about the node.
func (s *State) markFailed(r string, retry Retry, code uint32, text string) {
	if s.decline(r, text) {
		return
	}
	l := s.Live.Resources[r]
	starting := l.Op != nil && l.Op.Kind == ActionOnline
	s.dropOp(r)
	s.setFailed(r, code, text)
	if starting && s.undoSwitchover(r) {
		return
	}
	if starting && s.outvoted(r) {
		s.offlineWhenStopped(r)
		s.note(l.Group, s.resourceName(r)+": not promoted", s.reason("the scores have changed, so the primary is chosen again and no failure is counted", ""))
		return
	}
	if starting {
		s.editResource(r).FailedStarts++
	}
	if note := s.decideRecovery(r, retry); note != nil {
		note.New = true
	}
}

// decideRecovery applies the first matching recovery rule to a failed resource. It returns the
// facts that the history gets, or nil if it gets no entry.
func (s *State) decideRecovery(r string, retry Retry) *FailureNote {
	c := s.Config.Resources[r]
	if c == nil || s.Live.Groups[c.Group] == nil {
		return nil
	}
	f := &failure{r: r, g: c.Group, cfg: s.recoveryConfig(c), live: s.editResource(r), group: s.Live.Groups[c.Group], retry: retry}
	f.live.RestartAt, f.live.Recovery, f.live.Limit, f.live.AwaitsNetwork = 0, "", "", false
	f.keepsTrying = s.keepsTrying(f)
	f.inSeries = s.continuesSeries(f)
	repeated := f.repeated()
	if retry == RetryHere && s.pausedFor(r, f.group.Owner) {
		f.retry = RetryElsewhere
	}
	for _, rule := range s.recoveries() {
		if f.rule = rule.name; rule.when(f) {
			why := Reason{Rule: rule.name, Cause: s.failureCause(r)}
			if rule.do != nil {
				rule.do(f, why)
			}
			if repeated && f.live.Retried && f.live.RestartAt != 0 {
				return nil
			}
			return s.noteRecovery(f, rule.what, why)
		}
	}
	return nil
}

// reconsiderFailures decides the recovery of a group's failed members again, after its move or
// deletion was abandoned.
func (s *State) reconsiderFailures(g string) {
	for _, r := range s.members(g) {
		if l := s.Live.Resources[r]; l.State == ResourceFailed && l.RestartAt == 0 && !l.Bounce && !l.Refused {
			s.decideRecovery(r, RetryHere)
		}
	}
}

// recovery is a rule for failed resources. The first rule whose condition holds decides.
type recovery struct {
	name, what string
	when       func(*failure) bool
	do         func(*failure, Reason)
}

// recoveries returns the recovery rules in order.
func (s *State) recoveries() []recovery {
	return []recovery{
		{
			"the group is already going offline, so no recovery is needed", "no recovery",
			func(f *failure) bool { return s.holdsDown(f.g) },
			func(f *failure, _ Reason) { s.offlineWhenStopped(f.r) }, // if the group stays after all, it starts again
		},
		{
			"the resource should be offline, so no recovery is needed", "no recovery",
			func(f *failure) bool { return !s.wants(f.g)[f.r] && !f.live.Bounce },
			func(f *failure, _ Reason) {
				if f.cfg.Clone != "" { // pgsql demotes its instance by stopping it
					s.offlineWhenStopped(f.r)
				}
			},
		},
		{
			"the resource is in maintenance mode, so it is not restarted", "no recovery",
			func(f *failure) bool { return s.unmanaged(f.r) }, s.holdFailed,
		},
		{
			"a clone or leader that the group needs is not online, so no failure is counted", "no recovery",
			func(f *failure) bool { return s.unmet(f.g, f.group.Owner) != "" },
			func(f *failure, _ Reason) { s.offlineWhenStopped(f.r) }, // it starts again with them
		},
		{
			"the network interface that the resource needs is down, so no failure is counted", "waits for its network",
			func(f *failure) bool {
				return f.cfg.RestartAction != 0 && f.retry != RetryNowhere && s.disconnected(f.r, f.group.Owner).state == LinkDown
			},
			s.awaitNetwork,
		},
		{
			"the last move asked for a return on failure, so the group goes back to its previous owner", "return to the previous owner",
			func(f *failure) bool { return s.mayReturn(f) && (f.retry != RetryHere || !s.restartsLeft(f)) },
			func(f *failure, why Reason) {
				s.startMove(f.g, &Move{Kind: MoveReturn, To: f.group.ReturnTo, Reason: why})
			},
		},
		{
			"no node can run the resource with its current properties, so it stays Failed", "stays Failed",
			func(f *failure) bool { return f.retry == RetryNowhere },
			func(f *failure, why Reason) {
				f.live.Recovery = "no node can run it with its current properties"
				s.decide(f.g, s.resourceName(f.r)+" stays Failed", why)
			},
		},
		{"the group does not serve on this node, so the failover goes on", "failover", s.searchOn, nil},
		{
			"a restart on this node cannot succeed, so the group fails over at once", "failover",
			func(f *failure) bool { return f.retry == RetryElsewhere && s.failOver(f) }, nil,
		},
		{
			"RestartThreshold is not used up, so the resource restarts on the same node", "restart after RestartDelay",
			s.restartsLeft,
			func(f *failure, _ Reason) { f.live.RestartAt = max(s.Now+millis(f.cfg.RestartDelay), 1) },
		},
		{
			"RestartAction is 0, so the resource is not restarted", "stays Failed",
			func(f *failure) bool { return f.cfg.RestartAction == 0 },
			func(f *failure, _ Reason) { f.live.Recovery = "RestartAction is 0, which allows no restart" },
		},
		{
			"RestartThreshold is used up, so the group fails over", "failover",
			func(f *failure) bool { return f.retry == RetryHere && s.failOver(f) }, nil,
		},
		{
			"the resource can neither restart nor fail over, and it keeps trying, with growing pauses", "keeps trying",
			func(f *failure) bool { return f.keepsTrying }, s.tryAgain,
		},
		{
			"this was the final attempt, so the resource stays Failed until a client brings it online", "stays Failed",
			(*failure).final,
			func(f *failure, _ Reason) { s.explainStall(f) },
		},
		{
			"the resource can neither restart nor fail over, so it waits for RetryPeriodOnFailure", "retry after RetryPeriodOnFailure",
			func(f *failure) bool { return f.cfg.RetryPeriodOnFailure != Infinite },
			func(f *failure, _ Reason) {
				s.explainStall(f)
				wait := millis(f.cfg.RetryPeriodOnFailure)
				if f.live.Retried {
					wait = max(wait, minRepeatInterval)
				}
				f.live.RestartAt, f.live.Retried = max(s.Now+wait, 1), true
			},
		},
		{
			"the resource can neither restart nor fail over, and RetryPeriodOnFailure allows no retry", "stays Failed",
			func(*failure) bool { return true },
			func(f *failure, _ Reason) { s.explainStall(f) },
		},
	}
}

// explainStall records why a resource is neither restarted nor failed over.
func (s *State) explainStall(f *failure) {
	text, limit := "RestartThreshold is used up ("+itoa(f.cfg.RestartThreshold)+" within RestartPeriod)", "RestartThreshold"
	if !s.possible(f.r, f.group.Owner) {
		text, limit = "its node is not a possible owner", ""
	}
	switch {
	case f.limit != "":
		text, limit = f.obstacle, f.limit
	case f.obstacle != "":
		text += ", and " + f.obstacle
	case f.cfg.RestartAction != 2:
		text += ", and RestartAction allows no failover"
	}
	if f.final() {
		text, limit = text+"; the final attempt after RetryPeriodOnFailure has failed too", or(f.limit, "RetryPeriodOnFailure")
	}
	f.live.Recovery, f.live.Limit = text, limit
}

// offlineWhenStopped makes a failed resource Offline as soon as it is proved stopped.
func (s *State) offlineWhenStopped(r string) {
	if l := s.editResource(r); l.At == nil {
		s.setState(r, ResourceOffline)
	} else {
		l.Bounce = true
	}
}

// minRepeatInterval is the minimum time between the repeated attempts of ValueRepeatRetry. A period
// of 0 would otherwise cause a busy loop.
const minRepeatInterval = time.Second

// restartsLeft reports whether the resource may be restarted on the current owner.
func (s *State) restartsLeft(f *failure) bool {
	return s.possible(f.r, f.group.Owner) && f.cfg.RestartAllowance(f.live, s.Now).Left > 0
}

// mayReturn reports whether the last move asked for a return on failure, and the group can return.
func (s *State) mayReturn(f *failure) bool {
	to := f.group.ReturnTo
	return to != NodeNone && !s.pinned(f.g) && s.matters(f) && s.excluded(choice{group: f.g, not: f.group.Owner, run: true}, to) == ""
}

// failOver begins a failover and reports whether it did. It does not if RestartAction or the
// group's limits forbid it, or no node can take the group, or the final attempt has failed. After
// a repeated retry, a group with online members moves only to a node where it has not failed yet.
// Otherwise a resource that no node can run would keep interrupting them.
func (s *State) failOver(f *failure) bool {
	if f.cfg.RestartAction != 2 || !s.matters(f) || s.isBound(f.g) {
		return false
	}
	stay := func(rule, considered string) bool {
		f.obstacle = rule
		if !f.repeated() {
			s.note(f.g, "no failover", Reason{rule, s.failureCause(f.r), considered})
		}
		return false
	}
	g := s.Config.Groups[f.g]
	used := s.failovers(f.g)
	if len(used) == 0 && f.group.Earlier != nil && !f.inSeries {
		s.editGroup(f.g).Earlier = nil
	}
	limit := s.Config.failoverThreshold(f.g)
	if usedUp(used, limit) {
		f.limit = limitFailovers
		return stay(fmt.Sprintf("FailoverThreshold is used up (%d of %d within the FailoverPeriod of %d h)", len(used), limit, g.FailoverPeriod), "")
	}
	owner := f.group.Owner
	if !slices.Contains(f.group.Tried, owner) {
		s.editGroup(f.g).Tried = append(slices.Clone(f.group.Tried), owner)
	}
	to, considered := s.choose(choice{group: f.g, not: owner, after: owner, run: true})
	fresh := func(n uint32) bool { return s.hostable(f.g, n) && !slices.Contains(f.group.Tried, n) }
	if f.final() && to != NodeNone {
		return false
	}
	if s.staysForSeries(f, to) {
		return stay("the group has failed on the other nodes too", considered)
	}
	if f.live.Retried && s.anyOnline(f.g) && !s.pausedFor(f.r, owner) && (to != NodeNone && !fresh(to) || !slices.ContainsFunc(s.index.nodes, fresh)) {
		return false
	}
	if to == NodeNone {
		f.live.Stranded = true
		s.editGroup(f.g).Parked = true // move to the first node that can run it
		return stay("no other node can run the group", considered)
	}
	if g.Priority == 0 {
		return stay("Priority is 0, so the group would not start on another node", "")
	}
	if s.pinned(f.g) {
		f.live.Stranded = true
		s.editGroup(f.g).Parked = true // move when the mode ends
		return stay("another resource of the group is in maintenance mode", "")
	}
	why := Reason{f.rule, s.failureCause(f.r), considered}
	l := s.editGroup(f.g)
	l.Failovers = remember(used, s.Now)
	s.startMove(f.g, &Move{Kind: MoveFailover, To: to, Reason: why})
	return true
}

// matters reports whether a failure justifies moving the group. It does not if another provider
// replaces the resource, or if the resource would not start on the new owner.
func (s *State) matters(f *failure) bool {
	always := func(string, string, map[string]bool) bool { return true }
	return !s.spared(f.r) && (f.cfg.Online || slices.ContainsFunc(s.above(f.r, always), s.wanted))
}

// spared reports whether every dependent of a resource has another provider that is online or
// starting. The group then does not move for this resource.
func (s *State) spared(r string) bool {
	above := s.index.dependents[r]
	return len(above) > 0 && !slices.ContainsFunc(above, func(d string) bool {
		return s.needs(d, r, func(p string) bool { return s.online(p) || s.Live.Resources[p].State == ResourceOnlinePending })
	})
}

// stranded reports whether a group has a failed member whose failover waits for an available node.
func (s *State) stranded(g string) bool {
	want := s.wants(g)
	return slices.ContainsFunc(s.members(g), func(r string) bool {
		l := s.Live.Resources[r]
		return l.Stranded && s.givenUp(r) && want[r] && !s.spared(r)
	})
}

func (c *Config) failoverThreshold(g string) uint32 { return c.Groups[g].threshold(len(c.Nodes)) }

// resetFailures clears the failure history of a resource, so that it is tried again.
func (s *State) resetFailures(r string) {
	l := s.Live.Resources[r]
	if l.Restarts == nil && !l.Retried && l.Attempt.Pause == 0 && (l.State != ResourceFailed || l.RestartAt != 0 && l.RestartAt <= s.Now) {
		return
	}
	l = s.editResource(r)
	l.Restarts, l.Retried, l.RestartAt = nil, false, 0
	l.Attempt = Attempt{}
	if l.State == ResourceFailed && l.At == nil {
		s.setState(r, ResourceOffline)
	} else if l.State == ResourceFailed {
		l.RestartAt = max(s.Now, 1)
	}
}

// maxFailures limits how many restarts of a resource, and failovers of a group, are recorded. A
// higher threshold means no limit. More entries could make the record too large to commit.
const maxFailures = 1000

// usedUp reports whether the recorded restarts or failovers have reached a threshold.
func usedUp(times []time.Duration, threshold uint32) bool {
	return threshold <= maxFailures && uint32(len(times)) >= threshold
}

// remember appends now to times, and drops the oldest entries beyond maxFailures.
func remember(times []time.Duration, now time.Duration) []time.Duration {
	return append(times[max(len(times)+1-maxFailures, 0):], now)
}

// recent drops the times that are at least a period old.
func recent(times []time.Duration, now, period time.Duration, forEver bool) []time.Duration {
	if forEver {
		return slices.Clone(times)
	}
	return slices.DeleteFunc(slices.Clone(times), func(t time.Duration) bool { return now-t >= period })
}
