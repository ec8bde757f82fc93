package failover

import "slices"

// This file plans the whole change of a clone, for the lists of its notices. The operations before
// the present one are listed as they took place. The later ones are listed as the planner expects
// them now. So the lists stay the same throughout a change, unless an event overtakes it.

// describeChange adds the whole change to a notice, and records that the notice is sent.
func (s *State) describeChange(name string, n *Notice) {
	p := s.progressFor(name, n)
	ahead := s.outlook(name)
	c := &Change{Promoted: p.Promoted, Demote: without(p.Promoted, n.Promoted), Promote: ahead.Promote}
	stopping := ahead.Stop
	if n.Operation == OperationStop {
		stopping = n.Nodes
	}
	c.Stop = union(p.Stopped, stopping)
	c.Active = union(p.Active, c.Stop)
	c.Start = without(n.Active, union(without(p.Active, p.Stopped), stopping))
	switch n.Operation {
	case OperationDemote:
		c.Demote, c.Start = union(c.Demote, n.Nodes), union(c.Start, ahead.Start)
	case OperationStop:
		c.Start = union(c.Start, ahead.Start)
	case OperationStart:
		c.Start = union(c.Start, n.Nodes)
	case OperationPromote:
		c.Promote = n.Nodes
	}
	n.Change = c

	p.Last = Notice{Done: n.Done, Operation: n.Operation, Nodes: n.Nodes}
	if n.Done && n.Operation == OperationStop {
		p.Stopped = c.Stop
	}
	l := s.editClone(name)
	if l.Progress = &p; n.Done && n.Operation == OperationPromote {
		l.Progress = nil
	}
}

// progressFor returns the progress of the change that a notice belongs to. An operation that comes
// out of order begins a new change, unless the clone is between two primaries.
func (s *State) progressFor(name string, n *Notice) Progress {
	p := Progress{Active: n.Active, Promoted: n.Promoted}
	if old := s.cloneLive(name).Progress; old != nil {
		inOrder := old.Last.Operation.before(n.Operation) || old.Last.Operation == n.Operation && !old.Last.Done
		if inOrder || s.demotedIn(name, n.Promoted) != NodeNone {
			p = *old
		}
	}
	if n.Repair != NodeNone && p.Promoted == nil { // the change continues the one that ended this primary
		p.Promoted = []uint32{n.Repair}
		p.Stopped = union(p.Stopped, p.Promoted)
	}
	return p
}

// demotedIn returns the node that the present change has demoted, or NodeNone. promoted lists the
// primaries that the instances know of. It ignores clones with several primaries.
func (s *State) demotedIn(name string, promoted []uint32) uint32 {
	c, p := s.Config.Clones[name], s.cloneLive(name).Progress
	if c == nil || c.PromotedMax != 1 || p == nil || len(p.Promoted) != 1 || len(promoted) > 0 {
		return NodeNone
	}
	return p.Promoted[0]
}

// endChange forgets the change of an idle clone if nothing more is expected. A clone that is between
// two primaries keeps it until the promotion, because agents check the candidate against the demotion.
func (s *State) endChange(name string) {
	l := s.cloneLive(name)
	if l.Progress == nil || s.demotedIn(name, l.Promoted) != NodeNone && s.vacantRoles(name) != nil {
		return
	}
	if ahead := s.outlook(name); len(ahead.Stop)+len(ahead.Start)+len(ahead.Promote) == 0 {
		s.editClone(name).Progress = nil
	}
}

// resumeSwitchover returns a role whose promotion has failed to the old primary, if that node was
// paused or unfit at the time.
func (s *State) resumeSwitchover(name string) {
	for _, r := range s.vacantRoles(name) {
		if l := s.Live.Resources[r]; l.State == ResourceFailed && l.At == nil && !l.Refused {
			s.undoSwitchover(r)
		}
	}
}

// outlook returns the stops, starts and promotions that the planner expects. It leaves out the
// starts that follow a promotion, because a candidate would wait for their votes.
func (s *State) outlook(name string) (c Change) {
	for _, n := range s.cloneLive(name).Active {
		if !s.servesOn(name, n) {
			c.Stop = append(c.Stop, n)
		}
	}
	c.Promote = s.nextPrimaries(name)
	if s.gathering(name) || !slices.ContainsFunc(c.Promote, func(n uint32) bool { return s.servesOn(name, n) }) {
		c.Start = slices.DeleteFunc(slices.Clone(s.index.nodes), func(n uint32) bool { return !s.comesOn(name, n) })
	}
	return c
}

// servesOn reports whether the instance of a clone on a node is online and stays so.
func (s *State) servesOn(name string, n uint32) bool { return s.serves(s.instanceOn(name, n)) }

// comesOn reports whether the instance of a clone on a node is about to start or restart.
func (s *State) comesOn(name string, n uint32) bool {
	r := s.instanceOn(name, n)
	if r == "" || s.serves(r) || !s.up(n) {
		return false
	}
	l := s.Live.Resources[r]
	abandoned := l.State == ResourceFailed && !l.Bounce && (l.RestartAt == 0 || l.Retried)
	return s.wanted(r) && !abandoned && l.Blocked == "" && !s.holdsDown(l.Group) && !s.pausedFor(r, n) && !s.leftAlone(r) &&
		s.unanchored(l.Group, n) == ""
}

// vacantRoles returns the roles of a clone that should be online, and are not or are stopping.
func (s *State) vacantRoles(name string) (roles []string) {
	for _, r := range s.index.cloned[name] {
		c := s.Config.Resources[r]
		if !c.Role || s.serves(r) || s.leftAlone(r) || s.Live.Cluster.Shutdown != nil {
			continue
		}
		if g := s.Live.Groups[c.Group]; g.Deleting == "" && (s.wanted(r) || g.Move != nil && c.Online) {
			roles = append(roles, r)
		}
	}
	return roles
}

// nextPrimaries returns the nodes that the planner expects to promote.
func (s *State) nextPrimaries(name string) (nodes []uint32) {
	l, room := s.cloneLive(name), s.Config.Clones[name].PromotedMax
	for _, r := range l.Roles {
		if s.serves(r) {
			room--
		}
	}
	for _, r := range s.vacantRoles(name) {
		if len(nodes) >= room {
			break
		}
		if n := s.nextNodeOf(r); n != NodeNone && (s.Config.Clones[name].PromotedMax > 1 || s.rival(r, n) == "") {
			nodes = union(nodes, []uint32{n})
		}
	}
	return nodes
}

// nextNodeOf returns the node on which a vacant role is expected to start, or NodeNone.
func (s *State) nextNodeOf(r string) uint32 {
	c := s.Config.Resources[r]
	g := s.Live.Groups[c.Group]
	if n := s.awaitedFor(r); n != NodeNone {
		return n
	}
	to := NodeNone
	switch {
	case g.Move != nil && s.active(g.Move.To) && s.unfit(r, g.Move.To) == "":
		to = g.Move.To
	case g.Move != nil:
		to, _ = s.choose(choice{group: c.Group, not: g.Move.From, run: true})
	case !s.pinned(c.Group) && s.up(g.Owner):
		to, _ = s.betterPrimary(r)
	}
	if to == NodeNone && s.active(g.Owner) && s.unfit(r, g.Owner) == "" && !s.holdsDown(c.Group) {
		to = g.Owner
	}
	if to != NodeNone && !s.gathering(c.Clone) {
		return to
	}
	scores := s.cloneLive(c.Clone).Scores
	for _, n := range s.index.nodes {
		score, scored := scores[n]
		if scored && score >= 0 && (to == NodeNone || score > scores[to]) && s.comesOn(c.Clone, n) && !s.awayFromHome(c.Group, n) &&
			!s.behind(c.Clone, n) {
			to = n
		}
	}
	return to
}
