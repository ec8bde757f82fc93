package failover

// A request for one resource may arrive while its group moves. It then changes only what the
// resource should do, and the new owner carries that out.

// takesDuringMove reports whether a moving group accepts a request with these flags. The flags that
// are not in allowed apply only to the present owner. A prepared move accepts no request, because a
// member that stopped would end the preparation before the primary could refuse the move. Nor
// does a migration.
func (l *GroupLive) takesDuringMove(flags, allowed uint32) bool {
	return flags&^allowed == 0 && !l.prepares() && l.Migration == nil
}

// onlineAfterMove is onlineResource for a member of a moving group. It confirms no stop on a lost
// node and resets no failovers, because the client cannot know how the move will end.
func (s *State) onlineAfterMove(id string, r *Request) answer {
	g := s.Config.Resources[id].Group
	group := s.Live.Groups[g]
	needed := append(s.allProviders(id), id)
	beside := s.disturbs(g, group.Move.To)
	if a, refused := refusal(
		check{s.unsettled(id) || !group.takesDuringMove(r.Flags, OnlineResourceIgnoreLock), s.refusePending(g)},
		check{s.lockedBelow(id) && r.Flags&OnlineResourceIgnoreLock == 0, s.refuseLocked(needed...)},
		check{beside != "", s.refuseBeside(g, group.Move.To, beside)},
	); refused {
		return a
	}
	s.permit(needed...)
	s.persistResource(id, true)
	for _, p := range needed {
		s.resetFailures(p)
	}
	s.requestOnline(id, WishOnline, r.Input)
	if s.Live.Resources[id].State == ResourceOffline {
		s.setState(id, ResourceOnlinePending)
	}
	return plain(CodeIOPending, "the resource starts when its group has moved")
}

// awaitsMove reports whether a stopped resource stays OnlinePending until its group has moved.
func (s *State) awaitsMove(r string) bool {
	l, c := s.Live.Resources[r], s.Config.Resources[r]
	return l.State == ResourceOnlinePending && l.Wish == WishOnline && c.Online && s.Live.Groups[c.Group].Move != nil
}

// keepOffline makes the present and the queued move of a group leave those members offline that a
// client has taken offline. Both moves were requested earlier, so they must not undo that.
func (s *State) keepOffline(g string) {
	keeping := func(m Move) *Move {
		m.Keep = true
		return &m
	}
	l := s.Live.Groups[g]
	if l.Move != nil {
		s.editGroup(g).Move = keeping(*l.Move)
	}
	if l.Queued != nil {
		s.editGroup(g).Queued = keeping(*l.Queued)
	}
}
