package failover

import (
	"fmt"
	"maps"
	"slices"

	"clusd/internal/api/migration"
)

// A role is a resource whose Online promotes the instance of a clone on its node, and whose Offline
// demotes it. DESIGN.md proves that a clone never has too many primaries.

// onScores replaces the promotion scores of a node.
func (s *State) onScores(e Event) {
	if s.current(Place{e.Node, e.Incarnation}) {
		s.setScores(e.Node, e.Scores)
		s.setObjections(e.Node, e.Objections)
		s.setProspects(e.Node, e.Prospects)
		s.setAnswers(e.Node, e.Answers)
	}
}

func (s *State) setScores(n uint32, scores map[string]int32) {
	for name := range s.Config.Clones {
		old, had := s.cloneLive(name).Scores[n]
		score, has := scores[name]
		if old == score && had == has {
			continue
		}
		l := s.editClone(name)
		l.ScoreVersion++
		if delete(l.Scores, n); has {
			if l.Scores == nil {
				l.Scores = map[uint32]int32{}
			}
			l.Scores[n] = score
		}
		s.noteWithdrawal(name, n)
	}
}

// score returns the promotion score of a node. As in Pacemaker, a missing score counts as -1.
func (s *State) score(name string, n uint32) int32 {
	if score, scored := s.cloneLive(name).Scores[n]; scored {
		return score
	}
	return -1
}

// roleOf returns the first role of a group that should be online, or "".
func (s *State) roleOf(g string) string {
	if len(s.index.cloned) == 0 {
		return ""
	}
	for _, r := range s.members(g) {
		if s.isWantedRole(r) {
			return r
		}
	}
	return ""
}

func (s *State) isWantedRole(r string) bool {
	c := s.Config.Resources[r]
	return c.Role && (c.Online || s.Live.Resources[r].Wish == WishOnline)
}

// serves reports whether an instance is online and stays so.
func (s *State) serves(instance string) bool {
	c, l := s.Config.Resources[instance], s.Live.Resources[instance]
	return c != nil && s.online(instance) && l.State == ResourceOnline && s.wants(c.Group)[instance]
}

// unfit returns why the instance on a node cannot be promoted for a role, or "".
func (s *State) unfit(r string, n uint32) string {
	name := s.Config.Resources[r].Clone
	clone, instance := s.Config.Clones[name], s.instanceOn(name, n)
	score, scored := s.cloneLive(name).Scores[n]
	switch {
	case clone == nil || clone.PromotedMax == 0:
		return fmt.Sprintf("there is no promotable clone %q", name)
	case instance == "":
		return "has no instance"
	case !s.serves(instance):
		return "its instance is not online"
	case s.Live.Resources[instance].Clone == nil || s.Live.Resources[instance].Clone.Clone != name:
		return "its instance was started outside of the clone"
	case s.named(r, n):
	case s.passedOver(name, n):
		return "an administrator has named another instance"
	case s.behind(name, n) && len(s.cloneLive(name).Roles) == 0:
		return "was not a replica when the last primary ended, or only for a moment"
	case s.behind(name, n):
		return "has not been a replica of the primary yet"
	case s.uncompared(name, n) != NodeNone:
		return s.uncomparedText(name, n)
	case !scored:
		return or(s.cloneLive(name).Objections[n], "has no promotion score")
	case score < 0:
		return or(s.cloneLive(name).Objections[n], "its promotion score is negative")
	}
	return ""
}

// groupUnfit returns why the role of a group cannot run on a node, or "".
func (s *State) groupUnfit(g string, n uint32) string {
	if r := s.decidingRole(g, n); r != "" {
		return s.unfit(r, n)
	}
	return ""
}

// rival returns why other roles of its clone keep a role from starting on a node, or "".
func (s *State) rival(r string, n uint32) string {
	name := s.Config.Resources[r].Clone
	limit, l := s.Config.Clones[name].PromotedMax, s.cloneLive(name)
	others := slices.Clone(l.Roles)
	for _, other := range s.index.cloned[name] {
		c, live := s.Config.Resources[other], s.Live.Resources[other]
		mayRun := live.Writer != NodeNone || slices.ContainsFunc(live.Strays, func(x Stray) bool { return x.Blocks(c) })
		keepsPlace := limit == 1 && other == l.Last && c.Online
		if c.Role && (mayRun || keepsPlace) && !slices.Contains(others, other) {
			others = append(others, other)
		}
	}
	others = slices.DeleteFunc(others, func(other string) bool { return other == r })
	for i, other := range others {
		if at := s.Live.Resources[other].At; i+1 == limit || at != nil && at.Node == n {
			return s.resourceName(other) + " holds the primary role"
		}
	}
	return ""
}

// cloneAllows reports whether its clone lets a resource start on a node.
func (s *State) cloneAllows(r string, n uint32) bool {
	switch c := s.Config.Resources[r]; {
	case c.Role:
		return s.unfit(r, n) == "" && s.rival(r, n) == ""
	case c.Clone != "":
		return s.roleOn(c.Clone, r) == "" // the role of an earlier run is not proved stopped
	}
	return true
}

// roleOn returns the role that may have promoted an instance, or "".
func (s *State) roleOn(clone, instance string) string {
	for _, r := range s.cloneLive(clone).Roles {
		if s.Live.Resources[r].Clone.Instance == instance {
			return r
		}
	}
	return ""
}

// awaitsInstances reports whether the role of a group waits for the first instances to start.
func (s *State) awaitsInstances(g string) bool {
	r := s.roleOf(g)
	return r != "" && s.gathering(s.Config.Resources[r].Clone)
}

// roleCriteria returns the criteria that rank nodes for a group with a role.
func (s *State) roleCriteria(c choice) []criterion {
	r := s.roleOf(c.group)
	if r == "" {
		return nil
	}
	scores := s.cloneLive(s.Config.Resources[r].Clone).Scores
	return []criterion{
		{justFailed, notJustFailed, func(n uint32) int { return slices.Index(s.Live.Groups[c.group].Tried, n) + 1 }},
		{"has a lower promotion score", "it has a higher promotion score", func(n uint32) int { return -int(scores[n]) }},
	}
}

// betterPrimary returns the node that a stopped role should move to, or NodeNone, and the reasons
// against the other nodes.
func (s *State) betterPrimary(r string) (to uint32, considered string) {
	g := s.Config.Resources[r].Group
	l, scores := s.Live.Groups[g], s.cloneLive(s.Config.Resources[r].Clone).Scores
	to, considered = s.choose(choice{group: g, not: l.Owner, run: true})
	if to == NodeNone || s.unfit(r, l.Owner) != "" || s.pausedFor(r, l.Owner) {
		return to, considered
	}
	if s.Live.Resources[r].Assigned || scores[to] <= scores[l.Owner] || slices.Contains(l.Tried, to) || s.Live.Nodes[to].Suspect {
		return NodeNone, ""
	}
	return to, considered
}

// tryElection moves a group whose role is about to start to the instance with the highest score.
func (s *State) tryElection(g string) {
	l := s.Live.Groups[g]
	r := s.decidingRole(g, l.Owner)
	if r == "" || l.Move != nil || s.Live.Resources[r].At != nil || s.pinned(g) || s.awaitsInstances(g) || !s.wants(g)[r] {
		return
	}
	unfit := s.unfit(r, l.Owner)
	if unfit == "" && s.givenUp(r) {
		return
	}
	if to, considered := s.betterPrimary(r); to != NodeNone {
		rule := "another instance has a higher promotion score, so the primary role moves there"
		if unfit != "" || s.pausedFor(r, l.Owner) {
			rule = "the owner cannot be the primary (" + or(unfit, "paused") + "), so the primary role moves to the best instance"
		}
		s.startMove(g, &Move{Kind: MoveRescue, To: to, Migration: migration.None, Reason: s.reason(rule, considered)})
	}
}

// assign records whether a move has chosen the node for a role on purpose. A higher score elsewhere
// then does not move it again before it starts.
func (s *State) assign(r string, m *Move, to uint32) {
	if s.Config.Resources[r].Role {
		chosen := m.Kind != MoveNodeLoss && m.Kind != MoveColdStart && m.Kind != MoveRescue
		s.editResource(r).Assigned = chosen && s.unfit(r, to) == ""
		if name := s.Config.Resources[r].Clone; s.keepsRecord(name) {
			l := s.editClone(name)
			if l.SwitchedFrom = NodeNone; chosen && m.Kind != MoveReturn && m.Kind != MoveFailover {
				l.SwitchedFrom = m.From
			}
		}
	}
}

// outvoted reports whether a promotion has failed because the agent has chosen another instance.
func (s *State) outvoted(r string) bool {
	run, c := s.Live.Resources[r].Clone, s.Config.Resources[r]
	if run == nil || c == nil || !c.Role || run.ScoreVersion == s.cloneLive(run.Clone).ScoreVersion || s.pinned(c.Group) {
		return false
	}
	to, _ := s.betterPrimary(r)
	return to != NodeNone
}

// demoteRule returns why its instance makes a running role stop, or "".
func (s *State) demoteRule(r string) string {
	run := s.Live.Resources[r].Clone
	switch {
	case run == nil || run.Instance == "":
		return ""
	case !s.serves(run.Instance):
		return "its instance is stopping, so it is demoted"
	case !s.online(r) || s.leftAlone(r) || s.named(r, s.nodeOf(r)):
	case s.passedOver(run.Clone, s.nodeOf(r)):
		return "an administrator has named another instance, so it is demoted"
	case s.score(run.Clone, s.nodeOf(r)) < 0:
		return "the promotion score of its instance is negative or was deleted, so it is demoted"
	}
	return ""
}

// instanceUnmanaged reports whether r is a role whose instance on a node is in maintenance mode.
func (s *State) instanceUnmanaged(r string, n uint32) bool {
	c := s.Config.Resources[r]
	return c.Role && s.instanceOn(c.Clone, n) != "" && s.unmanaged(s.instanceOn(c.Clone, n))
}

// planRoleWaits records why the roles of a group do not start, for administrators.
func (s *State) planRoleWaits(g string, want map[string]bool) {
	for _, r := range s.members(g) {
		waits := ""
		if l := s.Live.Resources[r]; s.Config.Resources[r].Role && want[r] && l.At == nil {
			waits = s.roleWaits(r, s.Live.Groups[g].Owner)
		}
		if s.Live.Resources[r].Waits != waits {
			s.editResource(r).Waits = waits
		}
	}
}

func (s *State) roleWaits(r string, owner uint32) string {
	name := s.Config.Resources[r].Clone
	clone := s.Config.Clones[name]
	switch {
	case clone == nil || clone.PromotedMax == 0:
		return s.unfit(r, owner)
	case s.gathering(name):
		return "it waits for the instances to start"
	case s.founding(name) && s.unfit(r, owner) == "":
		return "it waits for the first primary"
	case s.unfit(r, owner) == "":
		return s.rival(r, owner)
	case s.isBound(s.Config.Resources[r].Group) || s.pinned(s.Config.Resources[r].Group):
		return s.nodeName(owner) + " cannot be promoted: " + s.unfit(r, owner) + s.awaitedText(r)
	}
	var words []string
	for _, n := range slices.Sorted(maps.Keys(clone.Instances)) {
		words = append(words, s.nodeName(n)+": "+or(s.excluded(choice{group: s.Config.Resources[r].Group, run: true}, n), s.unfit(r, n)))
	}
	return "no instance can be promoted (" + joinConsidered(words) + ")" + s.awaitedText(r)
}
