package failover

import "clusd/internal/api/reason"

// later is the code of a request that is answered by a later step.
const later uint32 = 0xFFFFFFFE

// onRequest carries out a client's request, or refuses it with the [MS-CMRP] code.
func (s *State) onRequest(r *Request) {
	if r == nil {
		return
	}
	if a := s.dispatch(r); a.code != later {
		s.answer(r.ID, a)
	}
}

// answer replies to a request.
func (s *State) answer(request string, a answer) {
	if request != "" {
		s.out = append(s.out, Action{Kind: ActionReply, Request: request, Code: a.code, Reason: s.reason(a.rule, ""), Next: a.next})
	}
}

// answer is the outcome of a request: a Win32 code, the rule behind it and the next step.
type answer struct {
	code uint32
	rule string
	next reason.Step
}

func (s *State) dispatch(r *Request) answer {
	for _, row := range s.requests() {
		if row.kind == r.Kind {
			return row.do(r)
		}
	}
	return plain(CodeInvalidParameter, "unknown request")
}

// requestRow maps a kind of request to its handler.
type requestRow struct {
	kind RequestKind
	do   func(*Request) answer
}

func (s *State) requests() []requestRow {
	return []requestRow{
		{RequestOnlineGroup, s.ofGroup(s.onlineGroup)},
		{RequestOfflineGroup, s.ofGroup(s.offlineGroup)},
		{RequestMoveGroup, s.ofGroup(s.moveGroup)},
		{RequestMoveGroupTo, s.ofGroup(s.moveGroup)},
		{RequestRebalanceGroup, s.ofGroup(s.rebalanceGroup)},
		{RequestCancelGroup, s.ofGroup(s.cancelGroup)},
		{RequestHoldGroup, s.ofGroup(s.holdGroup)},
		{RequestOnlineResource, s.ofResource(s.onlineResource)},
		{RequestOfflineResource, s.ofResource(s.offlineResource)},
		{RequestFailResource, s.ofResource(s.failResource)},
		{RequestRestartResource, s.ofResource(s.restartResource)},
		{RequestSetLocked, s.ofResource(s.setLocked)},
		{RequestSetMaintenance, s.ofResource(s.setMaintenance)},
		{RequestPauseNode, s.ofNode(s.pauseNode)},
		{RequestResumeNode, s.ofNode(s.resumeNode)},
		{RequestCancelDrain, s.ofNode(s.cancelDrain)},
		{RequestEvictNode, s.ofNode(s.evictNode)},
		{RequestLeaveNode, s.ofNode(s.leaveNode)},
		{RequestClearQuarantine, s.ofNode(s.clearQuarantine)},
		{RequestShutdown, s.shutdown},
		{RequestGroupMaintenance, s.ofGroup(s.setGroupMaintenance)},
		{RequestClusterMaintenance, s.setClusterMaintenance},
		{RequestOnlineClone, s.setCloneState},
		{RequestOfflineClone, s.setCloneState},
		{RequestNamePrimary, s.namePrimary},
	}
}

// check is a condition under which a request is refused.
type check struct {
	refuse bool
	answer answer
}

// refusal returns the answer of the first check that refuses.
func refusal(checks ...check) (answer, bool) {
	for _, c := range checks {
		if c.refuse {
			return c.answer, true
		}
	}
	return answer{}, false
}

func (s *State) shutdown(r *Request) answer {
	if s.Live.Cluster.Shutdown != nil {
		return plain(CodeShutdownCluster, "the cluster is already shutting down")
	}
	s.editCluster().Shutdown = &Shutdown{Request: r.ID, Since: s.Now}
	s.all = true
	for _, g := range s.index.groups {
		if l := s.Live.Groups[g]; l.Move != nil || l.Queued != nil {
			l = s.editGroup(g)
			l.Move, l.Queued = nil, nil
		}
	}
	return answer{code: later}
}

// persistGroup sets the persistent state of a group.
func (s *State) persistGroup(g string, online bool) {
	if c := s.Config.Groups[g]; c.Online != online {
		c.Online = online
		s.out = append(s.out, Action{
			Kind: ActionPersist, Group: g, Name: ValuePersistentState, Value: bit(online),
			Reason: s.reason("the persistent state records the request", ""),
		})
	}
}

// persistResource sets the persistent state of a resource.
func (s *State) persistResource(r string, online bool) {
	if c := s.Config.Resources[r]; c.Online != online {
		c.Online, s.editResource(r).Persistent = online, persistent(online)
		s.out = append(s.out, Action{
			Kind: ActionPersist, Resource: r, Name: ValuePersistentState, Value: bit(online),
			Reason: s.reason("the persistent state records the request", ""),
		})
	}
}

func bit(b bool) uint32 {
	if b {
		return 1
	}
	return 0
}
