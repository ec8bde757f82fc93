package failover

import (
	"slices"
	"time"
)

// This file moves a group off an interface that has failed, and keeps such a fault from counting as
// a failure of the group. DESIGN.md has the proofs.

const (
	// sharedOutageWait is the least time that a group waits for its own port when other ports have
	// returned from a shared outage. A switch that restarts enables its ports seconds apart.
	sharedOutageWait = 10 * time.Second
	// leaveInterval is the least time between two moves of a group off the interface of one node.
	leaveInterval = time.Minute
	// reportDelay is allowed for a change of an interface to reach the planner.
	reportDelay = 2 * time.Second
)

// Outage says that an interface has failed which a group or one of its followers needs.
type Outage struct {
	Node   uint32        `json:"node"`
	State  LinkState     `json:"state"`
	Reason string        `json:"reason"`
	Since  time.Duration `json:"since"`            // the earliest time at which it may have begun
	Shared bool          `json:"shared,omitempty"` // at some time, no node was better off

	// Leaves is when the group moves. If it is 0, Stays says why.
	Leaves time.Duration `json:"leaves,omitempty"`
	Stays  string        `json:"stays,omitempty"`
}

// Outlook says what becomes of the group.
func (o *Outage) Outlook() string {
	if o.Leaves == 0 {
		return "stays, because " + o.Stays
	}
	return "moves to another node unless the interface returns soon"
}

// Text describes the outage for an administrator. It returns "" if o is nil.
func (o *Outage) Text() string {
	if o == nil {
		return ""
	}
	verb := "cannot"
	if o.State == LinkSilent {
		verb = "may be unable to"
	}
	return "Clients " + verb + " reach the group: " + o.Reason + ". The group " + o.Outlook() + "."
}

// planNetwork follows the interfaces that a group needs on its owner.
func (s *State) planNetwork(g string) {
	l := s.Live.Groups[g]
	for _, r := range s.members(g) {
		s.followAdapter(r)
		if m := s.Live.Resources[r]; m.AwaitsNetwork && (m.State != ResourceFailed || s.disconnected(r, l.Owner).state == LinkUp) {
			s.editResource(r).AwaitsNetwork = false
			s.restartAfterOutage(r)
		}
	}
	switch here := s.groupLink(g, l.Owner); {
	case l.Move != nil:
	case here.state != LinkUp && s.up(l.Owner):
		s.planOutage(g, here)
	case l.Outage != nil:
		s.endOutage(g)
	}
}

// followAdapter records the adapter of a running address. It restarts the address if another
// adapter has replaced that one, because the address would wait for the old one for ever.
func (s *State) followAdapter(r string) {
	l, network := s.Live.Resources[r], s.networkOf(r)
	if network == "" || l.At == nil {
		return
	}
	i, has := s.Config.Networks.ByID[network].Interfaces[l.At.Node]
	now := Attachment{network, i.Adapter, l.Run}
	switch {
	case !has || now == l.Attached:
	case now.Run != l.Attached.Run || now.Adapter == l.Attached.Adapter:
		s.editResource(r).Attached = now
	case l.State == ResourceOnline && !l.Bounce && !s.unmanaged(r) && s.mayStart(r, l.At.Node):
		s.editResource(r).Bounce = true
		s.note(l.Group, s.resourceName(r)+": restart", s.reason("its network is on another adapter now, so it restarts there", i.Adapter))
	}
}

// planOutage moves a group once another node has been better off without a break for a while. So
// the order in which the nodes notice an outage, or its end, does not matter.
func (s *State) planOutage(g string, here link) {
	l := s.Live.Groups[g]
	o := Outage{Since: s.Now - reportDelay}
	if l.Outage != nil {
		o = *l.Outage
	} else if here.state == LinkSilent {
		o.Since -= s.Config.Networks.Timeout
	}
	better := func(n uint32) bool { return s.up(n) && s.reported(n) && s.groupLink(g, n).state < here.state }
	to, considered := NodeNone, ""
	if !slices.ContainsFunc(s.index.nodes, better) {
		o.Shared, o.Stays = true, "no other node has a working interface"
		if slices.ContainsFunc(s.index.nodes, func(n uint32) bool { return n != l.Owner && s.up(n) && s.groupLink(g, n).state == LinkSilent }) {
			o.Stays = "heartbeats do not show whether another node has a working interface"
		}
	} else if o.Stays = s.againstLeaving(g, here.address); o.Stays == "" {
		if to, considered = s.connectedNode(g, better); to == NodeNone {
			o.Stays = "no other node can take it (" + considered + ")"
		}
	}
	if to == NodeNone {
		o.Leaves = 0
	} else if at := s.leaveTime(g, here, o.Shared); o.Leaves == 0 || o.Node != l.Owner || at <= s.Now {
		o.Leaves = at
	}
	o.Node, o.State, o.Reason = l.Owner, here.state, s.linkText(here, l.Owner)
	if l.Outage == nil || *l.Outage != o {
		s.editGroup(g).Outage = &o
	}
	if to != NodeNone && o.Leaves <= s.Now {
		s.startMove(g, &Move{Kind: MoveNetwork, To: to, Reason: Reason{
			Cause: o.Reason, Rule: "another node has a better interface, so the group moves and no failure is counted", Considered: considered,
		}})
		l.LeftNode, l.LeftAt = l.Owner, s.Now
	}
}

// leaveTime returns when a group leaves its owner if another node is better off from now on.
func (s *State) leaveTime(g string, here link, shared bool) time.Duration {
	l, wait := s.Live.Groups[g], minDampening // a silent link has used up its timeout already
	switch {
	case shared:
		wait = max(sharedOutageWait, s.Config.Networks.Timeout)
	case s.Live.Resources[here.address].AwaitsNetwork && s.roleOf(g) == "": // replicas need time to catch up
		wait = 0 // the group has to start again in any case
	case here.state == LinkDown:
		wait = max(wait, s.Config.Networks.Timeout)
	}
	if l.LeftNode == l.Owner {
		return max(s.Now+wait, l.LeftAt+leaveInterval)
	}
	return max(s.Now+wait, 1)
}

// againstLeaving returns why a group does not move for an address, or "". As in a failover, locks
// do not count.
func (s *State) againstLeaving(g, address string) string {
	switch {
	case s.isBound(g):
		return "it holds an instance of a clone"
	case len(s.Config.Groups[g].Follows) > 0:
		return "it moves only with the group or role that it follows"
	case s.pinned(g):
		return "it is in maintenance mode"
	case s.Live.Groups[g].Deleting != "":
		return "it is being deleted"
	case s.Config.Resources[address].RestartAction != 2:
		return "RestartAction of " + s.resourceName(address) + " allows no failover"
	case s.Config.Groups[g].FailoverThreshold == 0:
		return "its FailoverThreshold is 0"
	}
	return ""
}

// connectedNode chooses a new owner among the nodes that are better off.
func (s *State) connectedNode(g string, better func(uint32) bool) (to uint32, considered string) {
	owner, followers := s.Live.Groups[g].Owner, s.followerCriterion(g, true)
	score := func(n uint32) int32 { return s.score(s.Config.Resources[s.roleOf(g)].Clone, n) }
	return s.choose(choice{group: g, not: owner, after: owner, run: true, against: func(n uint32) string {
		switch {
		case !better(n):
			return "has no better interface"
		case s.Live.Nodes[n].Suspect:
			return s.unhealthy(n)
		case followers.cost(n) > followers.cost(owner):
			return followers.lost
		case s.electing(g) && score(n) < score(owner):
			return "has a lower promotion score"
		}
		return ""
	}})
}

// awaitNetwork leaves a resource Failed until its interface returns. The attempt after
// RetryPeriodOnFailure is for a leader of an earlier version, which ignores that return.
func (s *State) awaitNetwork(f *failure, _ Reason) {
	f.live.AwaitsNetwork = true
	f.live.Recovery = s.linkText(s.disconnected(f.r, f.group.Owner), f.group.Owner) + ", and the resource starts when that ends"
	if period := f.cfg.RetryPeriodOnFailure; period != Infinite {
		f.live.RestartAt, f.live.Retried = s.Now+max(millis(period), minRepeatInterval), true
	}
}

// endOutage takes back the restarts and failovers that were counted during an outage, and starts
// the members that were given up in it. The outage may have caused their failures.
func (s *State) endOutage(g string) {
	l := s.editGroup(g)
	since := l.Outage.Since
	during := func(t time.Duration) bool { return t >= since }
	l.Outage, l.Failovers = nil, slices.DeleteFunc(slices.Clone(l.Failovers), during)
	for _, r := range s.members(g) {
		m := s.Live.Resources[r]
		if slices.ContainsFunc(m.Restarts, during) {
			s.editResource(r).Restarts = slices.DeleteFunc(slices.Clone(m.Restarts), during)
		}
		if during(m.FailedAt) && m.Recovery != "" && !m.AwaitsNetwork {
			s.restartAfterOutage(r)
		}
	}
}

// restartAfterOutage lets a failed resource start again, without counting that.
func (s *State) restartAfterOutage(r string) {
	l, c := s.Live.Resources[r], s.Config.Resources[r]
	if l.State != ResourceFailed || l.Refused || l.Bounce || c.RestartAction == 0 || s.unmanaged(r) || s.holdsDown(c.Group) {
		return
	}
	s.offlineWhenStopped(r)
	l.RestartAt, l.Retried, l.Stranded, l.FailedStarts = 0, false, false, 0
	s.note(c.Group, s.resourceName(r)+": restart", s.reason("its network is back, so the resource starts and no failure is counted", ""))
}
