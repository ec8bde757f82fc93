package failover

import (
	"cmp"
	"slices"
	"time"
)

// startRules defines how a group starts on its new owner after each kind of move.
var startRules = map[MoveKind]struct {
	auto     bool // unplanned: Priority 0 does not start, and GroupStartDelay applies
	priority bool // higher priorities start first
}{
	MoveClient:    {},
	MoveFailover:  {auto: true, priority: true},
	MoveNodeLoss:  {auto: true, priority: true},
	MoveColdStart: {auto: true, priority: true},
	MoveFailback:  {priority: true},
	MoveReturn:    {},
	MoveRescue:    {priority: true},
	MoveDrain:     {priority: true},
	MoveEvict:     {priority: true},
	MoveLeave:     {priority: true},
	MoveAffinity:  {priority: true},
	MoveNetwork:   {priority: true},
}

// idle reports whether a group does not start automatically.
func (l *GroupLive) idle() bool { return l.NoStart || l.Waits }

// holdStart sets the conditions that a group waits for before it starts on a new owner.
func (s *State) holdStart(g string, m *Move) {
	l, c := s.Live.Groups[g], s.Config.Groups[g]
	rule := startRules[m.Kind]
	l.NoStart = m.Kind != MoveClient && (l.NoStart || rule.auto && (c.Priority == 0 ||
		m.Kind == MoveColdStart && (c.ColdStart == 1 || s.Config.Cluster.IgnorePersistentState)))
	if m.Flags&MoveStartFirst != 0 || l.idle() && !slices.ContainsFunc(s.members(g), s.wanted) {
		return
	}
	// After a loss, a provider may be idle only until its disk is proved free.
	doubt := m.Kind == MoveNodeLoss && s.anyWaits()
	l.Start = &Start{Since: s.Now, Priority: rule.priority, Providers: true, Planned: !rule.auto || m.Kind == MoveNodeLoss && !doubt}
	if rule.auto {
		l.Start.NotBefore = s.Now + millis(c.StartDelay)
	}
}

// awaitPreferred lets a group wait for a preferred owner for ClusterGroupWaitDelay after the
// cluster has started.
func (s *State) awaitPreferred(g string, owner uint32) {
	l := s.Live.Groups[g]
	until := s.Live.Cluster.Started + seconds(s.Config.Cluster.GroupWaitDelay)
	if l.Start == nil || until <= s.Now {
		return
	}
	for _, n := range s.preferredTo(g, owner) {
		if !s.Config.Nodes[n].Paused && !s.available(n) && s.hostable(g, n) {
			// An available one was already rejected.
			l.Start.Awaits, l.Start.NotBefore = n, max(l.Start.NotBefore, until)
			return
		}
	}
}

// held reports whether a group may not start yet, and records the reason. Running members are not
// affected.
func (s *State) held(g string, want map[string]bool) bool {
	l := s.Live.Groups[g]
	enforced := s.Config.Cluster.EnforcedAntiAffinity && !l.Anywhere
	if l.Start == nil && !enforced {
		return false
	}
	starts := s.stopped(g) && slices.ContainsFunc(s.members(g), func(r string) bool { return want[r] && !s.hopeless(r) })
	switch {
	case l.Start == nil && (!starts || s.antiAffine(g, l.Owner, s.runsOn) == ""):
		return false
	case l.Start == nil: // an anti-affine group started while this one was restarting
		s.editGroup(g).Start = &Start{Since: s.Now}
	case !starts && s.stopped(g): // a running member may come from another group; the others then keep waiting
		s.editGroup(g).Start = nil
		return false
	}
	reason, status := s.holdReason(g, l)
	if reason == "" && s.active(l.Owner) && !s.Live.Nodes[l.Owner].Suspect { // otherwise it cannot start yet
		s.editGroup(g).Start = nil
		return false
	}
	if l.Start.Reason != reason || l.Start.Status != status {
		start := s.editGroup(g).Start
		start.Reason, start.Status = reason, status
	}
	return reason != ""
}

func (s *State) holdReason(g string, l *GroupLive) (reason string, status uint32) {
	if l.Start.NotBefore > s.Now {
		if l.Start.Awaits != NodeNone {
			return "it waits up to ClusterGroupWaitDelay for its preferred owner " + s.nodeName(l.Start.Awaits), StatusWaitingToStart
		}
		return "it waits for GroupStartDelay", StatusWaitingToStart
	}
	if l.Start.Providers {
		if p := s.missingProvider(g); p != "" && s.Now < l.Start.Since+seconds(s.Config.Cluster.GroupDependencyTimeout) {
			return "it waits for " + p, StatusWaitingForProvider
		}
	}
	if l.Start.Priority {
		if other := s.higherPriority(g); other != "" {
			return "it waits for a group of higher Priority, " + other, StatusWaitingToStart
		}
	}
	if s.Config.Cluster.EnforcedAntiAffinity && !l.Anywhere {
		if other := s.antiAffine(g, l.Owner, s.occupies); other != "" {
			return "its owner " + enforcedAgainst(other), StatusAntiAffinity
		}
	}
	return "", 0
}

// higherPriority returns the name of a higher-priority group that is still starting on the same
// node, or "". It picks the last one, which usually finishes last, so that the records of waiting
// groups change rarely.
func (s *State) higherPriority(g string) string {
	higher, _ := slices.BinarySearchFunc(s.index.groups, s.Config.Groups[g].Priority, func(other string, mine uint32) int {
		return cmp.Compare(mine, s.Config.Groups[other].Priority)
	})
	for _, other := range slices.Backward(s.index.groups[:higher]) {
		l := s.Live.Groups[other]
		if l.Owner != s.Live.Groups[g].Owner || l.Move != nil {
			continue
		}
		starting := l.Start != nil && l.Start.Status == StatusWaitingToStart && l.Start.NotBefore <= s.Now
		if starting || slices.ContainsFunc(s.members(other), func(r string) bool {
			return s.Live.Resources[r].State == ResourceOnlinePending
		}) {
			return s.groupName(other)
		}
	}
	return ""
}

// missingProvider names a group or set that must become ready before this group starts ([MS-CMRP]
// 3.1.1.11), or returns "".
func (s *State) missingProvider(g string) string {
	c := s.Config.Groups[g]
	for _, p := range c.DependsOn {
		if s.Live.Groups[p] != nil && !s.groupOnline(p) && s.counts(g, p) {
			return "group " + s.groupName(p)
		}
	}
	for _, id := range s.providerSets(g) {
		if set := s.Config.Sets[id]; set != nil {
			if ready, _ := s.setReady(g, set); !ready {
				return "group set " + set.Name
			}
		}
	}
	return ""
}

// providerSets returns the sets that a group waits for: its own provider set, the providers of its
// set, and the global sets.
func (s *State) providerSets(g string) []string {
	var list []string
	if id := s.Config.Groups[g].DependsOnSet; id != "" {
		list = append(list, id)
	}
	global := false
	for _, id := range s.index.sets[g] {
		list = append(list, s.Config.Sets[id].DependsOn...)
		global = global || s.Config.Sets[id].Global
	}
	if global {
		return list
	}
	return append(list, s.index.globalSets...)
}

// counts reports whether a group waits for a provider group. A group that was running before its
// move does not wait for a provider that is not wanted online. Only members without dependents are
// considered, because only they make a group Online.
func (s *State) counts(g, provider string) bool {
	start := s.Live.Groups[g].Start
	return start == nil || !start.Planned || slices.ContainsFunc(s.members(provider), func(r string) bool {
		return len(s.index.dependents[r]) == 0 && s.wanted(r)
	})
}

// groupOnline reports whether a group counts as online for its dependents. Its record may be out of
// date. Unwanted members are ignored. So are failed providers that have a substitute, such as an
// address of another subnet, which always fails here.
func (s *State) groupOnline(g string) bool {
	idle := s.Live.Groups[g].Waits
	serving := slices.DeleteFunc(slices.Clone(s.members(g)), func(r string) bool {
		l := s.Live.Resources[r]
		return l.State == ResourceFailed && s.spared(r) || l.State == ResourceOffline && !idle && !s.wanted(r)
	})
	return s.up(s.Live.Groups[g].Owner) && s.groupState(serving) == GroupOnline
}

// readySince returns when a group met the condition of a set. Its record may be out of date.
func (s *State) readySince(g string, setting uint32) (at time.Duration, ok bool) {
	if !s.groupOnline(g) {
		return 0, false
	}
	if at = s.Live.Groups[g].Online; at == 0 {
		at = s.Now
	}
	sign, wanted := map[uint32]uint32{SetHeartbeat: SignHeartbeat, SetReady: SignReady}[setting]
	if !wanted {
		return at, true
	}
	given := s.signSince(g, sign)
	return max(at, given), given != 0
}

// signSince returns when the first member of a group raised a readiness signal, or 0 if none has.
func (s *State) signSince(g string, sign uint32) time.Duration {
	first := time.Duration(0)
	for _, r := range s.members(g) {
		at := s.Live.Resources[r].Heartbeat
		if sign == SignReady {
			at = s.Live.Resources[r].Ready
		}
		if at != 0 && (first == 0 || at < first) {
			first = at
		}
	}
	return first
}

// setReady reports whether the dependents of a set may start. If they only wait for a delay, at is
// its end. SetDelay counts the groups that started at least StartupDelay ago. The other settings
// count the groups that have met the condition for ReadyDelay.
func (s *State) setReady(dependent string, set *SetConfig) (ready bool, at time.Duration) {
	var since []time.Duration
	groups := len(set.Groups)
	for _, g := range set.Groups {
		l := s.Live.Groups[g]
		switch {
		case l == nil:
		case !s.counts(dependent, g):
			groups--
		case set.StartupSetting <= SetDelay:
			if l.Started != 0 && s.up(l.Owner) {
				since = append(since, l.Started+seconds(set.StartupDelay))
			}
		default:
			if met, ok := s.readySince(g, set.StartupSetting); ok {
				since = append(since, met+seconds(set.ReadyDelay))
			}
		}
	}
	need := min(int(min(set.StartupCount, 1<<30)), groups)
	if set.StartupCount == 0 {
		need = groups/2 + 1
	}
	switch {
	case groups == 0:
		return true, 0
	case len(since) < need:
		return false, 0
	}
	slices.Sort(since)
	at = since[need-1]
	return at <= s.Now, at
}
