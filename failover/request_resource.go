package failover

import (
	"cmp"
	"slices"
)

// ofResource wraps a handler with the checks common to all resource requests.
func (s *State) ofResource(f func(id string, r *Request) answer) func(*Request) answer {
	return func(r *Request) answer {
		c := s.Config.Resources[r.Object]
		if a, refused := refusal(
			check{c == nil || s.Live.Groups[c.Group] == nil, plain(CodeResourceNotAvailable, "there is no such resource")},
			check{s.Live.Cluster.Shutdown != nil, shuttingDown},
		); refused {
			return a
		}
		s.Changed.Groups[c.Group] = true
		return f(r.Object, r)
	}
}

func (s *State) setLocked(id string, r *Request) answer {
	s.editResource(id).Locked = r.Value != 0
	return plain(CodeOK, "locked mode is set")
}

// onlineResource is ApiOnlineResource(Ex), [MS-CMRP] 3.1.4.2.18 and 3.1.4.2.134. It sets the
// persistent state even if the attempt fails, but not if the request is refused for the state or a
// lock.
func (s *State) onlineResource(id string, r *Request) answer {
	c := s.Config.Resources[id]
	group := s.Live.Groups[c.Group]
	const known = OnlineResourceIgnoreLock | OnlineResourceKeepPersistent | OnlineResourceForQuorum | OnlineResourceBestNode |
		OnlineResourceIgnoreAffinity
	switch {
	case r.Flags&^known != 0:
		return unknownFlags
	case group.Move != nil && group.Deleting == "": // a drain also moves a group that is being deleted
		return s.onlineAfterMove(id, r)
	}
	ignoreAffinity := r.Flags&OnlineResourceIgnoreAffinity != 0
	best, considered := NodeNone, ""
	if r.Flags&OnlineResourceBestNode != 0 && s.stopped(c.Group) && group.Migration == nil {
		best, considered = s.choose(choice{group: c.Group, run: true, ignoreAffinity: ignoreAffinity, fallback: group.Owner})
	}
	moves, at := best != NodeNone && best != group.Owner, group.Owner
	if moves {
		at = best
	}
	if a, refused := refusal(
		check{s.unsettled(id) || group.Deleting != "", s.refusePending(c.Group)},
		check{
			s.lockedBelow(id) && r.Flags&OnlineResourceIgnoreLock == 0,
			s.refuseLocked(append(s.allProviders(id), id)...),
		},
		check{
			!ignoreAffinity && s.disturbs(c.Group, at) != "",
			s.refuseBeside(c.Group, at, s.disturbs(c.Group, at)),
		},
	); refused {
		return a
	}
	a := s.onlineHere(id, group.Owner)
	accepted := moves || a.code == CodeOK || a.code == CodeIOPending
	if accepted {
		s.confirmStopped(append(s.allProviders(id), id)) // the request asserts that no lost node uses them
		s.permit(append(s.allProviders(id), id)...)
		s.resetFailovers(c.Group, id)
	}
	wish := WishNone
	if r.Flags&OnlineResourceKeepPersistent != 0 || group.idle() {
		wish = WishOnline
	}
	if r.Flags&OnlineResourceKeepPersistent == 0 {
		s.persistResource(id, true)
	}
	s.requestOnline(id, wish, r.Input)
	want := s.wants(c.Group)
	for _, p := range s.allProviders(id) {
		s.resetFailures(p)
		if want[p] && s.Live.Resources[p].Wish == WishStayOffline {
			s.editResource(p).Wish = WishNone // the client has requested a dependent
		}
		if s.Live.Resources[p].State != ResourceOnline && r.Input != nil {
			s.editResource(p).Input = r.Input
		}
	}
	if group.Start != nil || ignoreAffinity {
		group = s.editGroup(c.Group)
		group.Anywhere = group.Anywhere || ignoreAffinity
		if start := group.Start; start != nil { // the group still waits for its providers
			group.Start = &Start{Since: start.Since, Providers: start.Providers, Planned: start.Planned}
		}
	}
	if moves {
		s.startMove(c.Group, &Move{
			Kind: MoveClient, To: best, Named: s.hasNeeds(c.Group), Flags: bit(ignoreAffinity) * MoveIgnoreAffinity, Input: r.Input, Keep: true,
			Reason: s.reason("the request asks for the best node", considered),
		})
		return plain(CodeIOPending, "accepted")
	}
	if wish != WishNone && !accepted {
		s.editResource(id).Wish = WishNone // the wish applied to this attempt only
	}
	return a
}

// onlineHere returns the answer to an Online request for a resource on its group's owner.
func (s *State) onlineHere(id string, owner uint32) answer {
	g := s.Config.Resources[id].Group
	a, refused := refusal(
		check{s.Live.Resources[id].State == ResourceOnline, plain(CodeOK, "it is online")},
		check{!s.up(owner), s.refuseNowhere(CodeHostNotAvailable, g)},
		check{s.pausedFor(id, owner), s.refusePaused(owner)},
		check{!s.possible(id, owner), s.refuseHost(CodeCantHostResource, g, owner, id)},
		check{!s.fits(id, owner), s.refuseHost(CodeProviderFailed, g, owner, s.allProviders(id)...)},
		s.refuseUnmounted(id),
	)
	if refused {
		return a
	}
	return plain(CodeIOPending, "accepted")
}

// unsettled reports whether a resource is pending or being restarted.
func (s *State) unsettled(id string) bool {
	l := s.Live.Resources[id]
	return l.State == ResourceOnlinePending || l.State == ResourceOfflinePending || l.Bounce && l.State != ResourceFailed
}

// allProviders returns the direct and indirect providers of a resource, sorted.
func (s *State) allProviders(id string) []string {
	seen := map[string]bool{}
	var visit func(string)
	visit = func(r string) {
		for _, set := range s.Config.Resources[r].Providers {
			for _, p := range set {
				if s.Config.Resources[p] != nil && !seen[p] {
					seen[p] = true
					visit(p)
				}
			}
		}
	}
	visit(id)
	return sortedKeys(seen)
}

// lockedBelow reports whether a resource or one of its providers is in locked mode.
func (s *State) lockedBelow(id string) bool {
	return s.Live.Resources[id].Locked || slices.ContainsFunc(s.allProviders(id), func(p string) bool { return s.Live.Resources[p].Locked })
}

// offlineResource is ApiOfflineResource(Ex), [MS-CMRP] 3.1.4.2.19 and 3.1.4.2.135.
func (s *State) offlineResource(id string, r *Request) answer {
	l, c := s.Live.Resources[id], s.Config.Resources[id]
	const known = OfflineResourceIgnoreLock | OfflineResourceTerminate | OfflineResourceKeepPersistent
	above := s.above(id, s.relies)
	locked := l.Locked || slices.ContainsFunc(above, func(d string) bool { return s.Live.Resources[d].Locked })
	group := s.Live.Groups[c.Group]
	mustWait := group.Move != nil && !group.takesDuringMove(r.Flags, OfflineResourceIgnoreLock|OfflineResourceTerminate)
	resumes := slices.ContainsFunc(above, func(d string) bool { return s.Live.Resources[d].Ticket.at(TicketResuming) })
	if a, refused := refusal(
		check{r.Flags&^known != 0, unknownFlags},
		check{
			s.unsettled(id) || l.State == ResourceInitializing || group.Deleting != "" || mustWait || resumes,
			s.refusePending(c.Group),
		},
		check{locked && r.Flags&OfflineResourceIgnoreLock == 0, s.refuseLocked(append([]string{id}, above...)...)},
		s.refuseSave(r.Migration, append([]string{id}, above...)...),
	); refused {
		return a
	}
	s.planSave(id, r.Migration)
	wish := max(l.Wish, WishOffline)
	if r.Flags&OfflineResourceKeepPersistent == 0 {
		s.persistResource(id, false)
		wish = WishStayOffline
	}
	s.giveUp(id, wish)
	s.keepOffline(c.Group)
	lasting := s.above(id, s.loses)
	for _, d := range above {
		if slices.Contains(lasting, d) {
			s.planSave(d, r.Migration)
			s.giveUp(d, max(s.Live.Resources[d].Wish, WishOffline)) // keeps WishStayOffline
			if s.Live.Resources[d].State == ResourceFailed {
				s.offlineWhenStopped(d)
			}
		} else { // the dependent restarts with another provider
			s.editResource(id).Bounce = l.At != nil
			s.permitRestart(d)
		}
		s.pass(d, r.Input)
	}
	switch l.State {
	case ResourceFailed:
		s.offlineWhenStopped(id)
		return plain(CodeResourceFailed, "resource %q has failed, and its recovery is cancelled", s.resourceName(id))
	case ResourceOffline:
		return plain(CodeOK, "it is offline")
	}
	s.pass(id, r.Input)
	if r.Flags&OfflineResourceTerminate != 0 {
		s.editResource(id).Force = true
	}
	return plain(CodeIOPending, "accepted")
}

// pass attaches the client's buffer to a resource that goes offline.
func (s *State) pass(r string, input []byte) {
	if input != nil && s.Live.Resources[r].State == ResourceOnline {
		s.editResource(r).Input = input
	}
}

// loses reports whether d has no online or wanted substitute for its provider r.
func (s *State) loses(d, r string, gone map[string]bool) bool {
	owner := s.Live.Groups[s.Config.Resources[d].Group].Owner
	return s.needs(d, r, func(p string) bool {
		return !gone[p] && (s.online(p) || s.wanted(p) && s.fits(p, owner) && s.Live.Resources[p].State != ResourceFailed)
	})
}

// above returns the direct and indirect dependents that stop with a resource, sorted. needs reports
// whether d cannot do without r, given the resources that are gone.
func (s *State) above(id string, needs func(d, r string, gone map[string]bool) bool) []string {
	gone := map[string]bool{id: true}
	var visit func(string)
	visit = func(r string) {
		for _, d := range s.index.dependents[r] {
			if !gone[d] && needs(d, r, gone) {
				gone[d] = true
				visit(d)
			}
		}
	}
	visit(id)
	delete(gone, id)
	return sortedKeys(gone)
}

// failResource is ApiFailResource, [MS-CMRP] 3.1.4.2.17. It acts like a failed health check.
func (s *State) failResource(id string, r *Request) answer {
	switch s.Live.Resources[id].State {
	case ResourceOnline, ResourceOnlinePending, ResourceOfflinePending:
		s.markFailed(id, RetryHere, CodeResourceFailed, cmp.Or(r.Cause, "a client made it fail"))
		return plain(CodeOK, "the resource is marked as failed")
	}
	return plain(CodeInvalidState, "resource %q does not run, so it cannot fail", s.resourceName(id))
}

// restartResource is ApiRestartResource, [MS-CMRP] 3.1.4.2.142. It takes the resource offline and
// then returns it to its persistent state.
func (s *State) restartResource(id string, _ *Request) answer {
	l, c := s.Live.Resources[id], s.Config.Resources[id]
	group := s.Live.Groups[c.Group]
	if a, refused := refusal(
		check{s.unsettled(id) || group.Deleting != "" || group.Move != nil, s.refusePending(c.Group)},
		check{s.lockedBelow(id), s.refuseLocked(append(s.allProviders(id), id)...)},
		check{s.pausedFor(id, group.Owner) && s.wants(c.Group)[id], s.refusePaused(group.Owner)}, // it could not start again
		check{!s.possible(id, group.Owner) && s.wants(c.Group)[id], s.refuseHost(CodeCantHostResource, c.Group, group.Owner, id)},
	); refused {
		return a
	}
	wish := WishNone
	if group.idle() && c.Online && l.Wish == WishOnline {
		wish = WishOnline // a client started it in a group that does not start automatically
	}
	if c.Online {
		s.resetFailovers(c.Group, id)
	}
	s.requestOnline(id, wish, nil)
	s.permit(append(s.allProviders(id), id)...)
	for _, d := range s.above(id, s.relies) {
		s.permitRestart(d)
	}
	if l.At != nil {
		s.editResource(id).Bounce = true
		return plain(CodeIOPending, "accepted")
	}
	if s.wants(c.Group)[id] {
		return plain(CodeIOPending, "the resource returns to its persistent state")
	}
	return plain(CodeOK, "its persistent state is Offline")
}
