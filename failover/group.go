package failover

import (
	"slices"
	"time"
)

// refresh derives the visible state of a group from its members, and counts its transitions.
func (s *State) refresh(g string) {
	for _, r := range s.members(g) {
		if m := s.Live.Resources[r]; m.Recovery != "" && m.State != ResourceFailed {
			m = s.editResource(r)
			m.Recovery, m.Limit = "", ""
		}
		s.reviewSetbacks(r)
	}
	s.followSearch(g)
	s.endMigration(g)
	l := s.Live.Groups[g]
	state, online := s.groupState(s.members(g)), s.groupOnline(g)
	shown := state
	queued := l.Queued != nil && (l.Queued.Kind != MoveFailback || !s.maintained(g)) // maintenance may last for months
	if (queued || l.prepares() || l.Migration != nil) && state != GroupFailed {
		shown = GroupPending // otherwise clients could not cancel the move
	}
	if l.State != shown {
		l = s.editGroup(g)
		l.State, l.Since = shown, s.Now
		l.Sequence++
	}
	if status := s.groupStatus(g); l.Status != status {
		s.editGroup(g).Status = status
	}
	switch {
	case online && l.Online == 0:
		l = s.editGroup(g)
		l.Online = max(s.Now, 1)
	case !online && l.Online != 0:
		s.editGroup(g).Online = 0
	}
	if l.Started != 0 && state == GroupOffline {
		s.editGroup(g).Started = 0
	}
	travelled := l.Tried != nil || l.ReturnTo != NodeNone
	settled := l.Start == nil && l.Move == nil && l.Unserved == nil
	if travelled && settled && s.satisfied(g) {
		l = s.editGroup(g)
		before := slices.DeleteFunc(slices.Clone(l.Earlier), func(n uint32) bool { return slices.Contains(l.Tried, n) })
		l.Earlier, l.Tried, l.ReturnTo = append(before, l.Tried...), nil, NodeNone
	}
}

// failovers returns the times of a group's failovers within FailoverPeriod.
func (s *State) failovers(g string) []time.Duration {
	return s.Config.Groups[g].failovers(s.Live.Groups[g], s.Now)
}

// satisfied reports whether a group has wanted members and all of them are online. It ignores
// providers that cannot run here if others replace them.
func (s *State) satisfied(g string) bool {
	want := s.wants(g)
	owner := s.Live.Groups[g].Owner
	fits := s.hostable(g, owner)
	any := false
	for _, r := range s.members(g) {
		spared := fits && !s.fits(r, owner)
		if l := s.Live.Resources[r]; (want[r] || l.Bounce) && l.State != ResourceOnline && !spared {
			return false
		}
		any = any || want[r]
	}
	return any
}

// groupState computes the state of a group from its members ([MS-CMRP] 3.1.4.2.46).
func (s *State) groupState(members []string) uint32 {
	has := func(states ...uint32) bool {
		return slices.ContainsFunc(members, func(r string) bool { return slices.Contains(states, s.Live.Resources[r].State) })
	}
	switch {
	case has(ResourceFailed):
		return GroupFailed
	case has(ResourceOnlinePending, ResourceOfflinePending):
		return GroupPending
	}
	top, online := 0, 0
	for _, r := range members {
		if len(s.index.dependents[r]) > 0 {
			continue
		}
		top++
		if s.Live.Resources[r].State == ResourceOnline {
			online++
		}
	}
	switch online {
	case 0:
		return GroupOffline
	case top:
		return GroupOnline
	}
	return GroupPartialOnline
}

func (s *State) groupStatus(g string) uint32 {
	l := s.Live.Groups[g]
	var status uint32
	for _, bit := range []struct {
		on  bool
		bit uint32
	}{
		{s.locked(g), StatusLocked},
		{l.Queued != nil, StatusQueued},
		{!s.up(l.Owner) || s.hasBlockedDisk(g), StatusNoNode},
		{slices.ContainsFunc(s.members(g), func(r string) bool { return s.Live.Resources[r].Embedded }), StatusEmbeddedFailure},
		{s.signSince(g, SignHeartbeat) != 0, StatusHeartbeat},
		{s.signSince(g, SignReady) != 0, StatusReady},
	} {
		if bit.on {
			status |= bit.bit
		}
	}
	if l.Start != nil {
		status |= l.Start.Status
	}
	return status
}

// answerWaiters answers the requests that waited for a group to settle.
func (s *State) answerWaiters() {
	for _, g := range s.candidates() {
		l := s.Live.Groups[g]
		if l == nil || len(l.Waiters) == 0 && l.Deleting == "" {
			continue
		}
		for _, w := range slices.Clone(l.Waiters) {
			if code, settled := s.settled(g); settled {
				l = s.editGroup(g)
				l.Waiters = slices.DeleteFunc(l.Waiters, func(x Waiter) bool { return x == w })
				s.answer(w.Request, s.settledAnswer(g, code))
			}
		}
		if l.Deleting != "" && l.Deleting != deletionHeld && s.stopped(g) {
			request := l.Deleting
			l = s.editGroup(g)
			l.Deleting, l.Held = deletionHeld, s.Now
			s.reply(request, CodeOK, s.reason("all resources of the group are stopped for its deletion", ""))
		}
	}
}

// deletionHeld is the value of GroupLive.Deleting once the request is answered and the group waits
// to be deleted.
const deletionHeld = "held"

// holdTime limits how long a stopped group waits for its deletion, or an emptied node for its
// eviction. The requester may have died.
const holdTime = time.Minute

// abandonDeletion lets a group run again if it was not deleted within holdTime.
func (s *State) abandonDeletion(g string) {
	if l := s.Live.Groups[g]; l.Deleting == deletionHeld && s.Now >= l.Held+holdTime {
		s.endDeletion(g)
	}
}

func (s *State) endDeletion(g string) {
	l := s.editGroup(g)
	l.Deleting, l.Held = "", 0
	s.resumeGroup(g)
}

// settled reports whether a group has reached a stable state, and the code for waiting requests.
func (s *State) settled(g string) (code uint32, ok bool) {
	l := s.Live.Groups[g]
	if s.satisfied(g) {
		return CodeOK, true
	}
	if l.Move != nil || l.Migration != nil || s.busy(g) || s.stopsElsewhere(g) || s.awaitsInstances(g) || l.Unmet.soon() {
		return 0, false
	}
	if l.Start != nil && l.Start.Status == StatusAntiAffinity && s.antiAffine(g, l.Owner, s.lasts) != "" {
		return CodeCantHostResource, true // the wait could last for days
	}
	if s.up(l.Owner) && (s.Live.Nodes[l.Owner].Suspect || l.Start != nil && !s.Config.Nodes[l.Owner].Paused) {
		return 0, false
	}
	want := s.wants(g)
	for _, r := range s.members(g) {
		m := s.Live.Resources[r]
		if want[r] && m.At == nil && s.refusal(r) != "" {
			return CodeInvalidState, true
		}
		if want[r] && m.State == ResourceFailed && (m.RestartAt == 0 || m.Retried) {
			if m.Code != CodeOK {
				return m.Code, true
			}
			return CodeResourceFailed, true
		}
		if want[r] && m.State == ResourceFailed || m.Bounce {
			return 0, false // it is about to restart
		}
	}
	return CodeInvalidState, true
}

// lasts reports whether a group keeps anti-affine groups off a node indefinitely, because it is
// online there or cannot be stopped.
func (s *State) lasts(g string, n uint32) bool {
	return s.onlineOn(g, n) || s.runsOn(g, n) && s.stuck(g) != ""
}
