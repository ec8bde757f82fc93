package failover

import (
	"slices"
	"strings"

	"clusd/internal/api/reason"
)

// An administrator may name the instance to promote. It is then promoted whatever its score and the
// lineage say. All rules against a second primary still apply.

// Naming is an administrator's choice of a primary. It lasts until the promotion has failed, or has
// succeeded and the instance has a score.
type Naming struct {
	Node    uint32 `json:"node"`
	Role    string `json:"role"`
	Run     uint64 `json:"run"`               // of the instance
	Ordered bool   `json:"ordered,omitempty"` // the promotion has begun
}

// named reports whether an administrator has named a node for a role.
func (s *State) named(r string, n uint32) bool {
	x := s.cloneLive(s.Config.Resources[r].Clone).Named
	return x != nil && x.Role == r && x.Node == n
}

// passedOver reports whether an administrator has named another node than n, whose promotion has
// not begun.
func (s *State) passedOver(name string, n uint32) bool {
	x := s.cloneLive(name).Named
	return x != nil && !x.Ordered && x.Node != n && s.Config.Clones[name] != nil && s.Config.Clones[name].PromotedMax == 1
}

// roleFor returns the role that would promote the instance on a node, or "". It prefers one without a
// rival.
func (s *State) roleFor(name string, n uint32) (role string) {
	for _, r := range s.index.cloned[name] {
		if c := s.Config.Resources[r]; c.Role && s.wanted(r) && !s.awayFromHome(c.Group, n) && (role == "" || s.rival(role, n) != "") {
			role = r
		}
	}
	return role
}

// namePrimary carries out RequestNamePrimary.
func (s *State) namePrimary(r *Request) answer {
	name, n, c := r.Object, r.Node, s.Config.Clones[r.Object]
	if a, refused := refusal(
		check{c == nil, plain(CodeGroupNotAvailable, "there is no such clone")},
		check{s.Config.Nodes[n] == nil, plain(CodeNodeNotFound, "there is no such node")},
		check{s.Live.Cluster.Shutdown != nil, shuttingDown},
	); refused {
		return a
	}
	role, instance, node := s.roleFor(name, n), s.instanceOn(name, n), s.nodeName(n)
	if a, refused := refusal(
		check{c.PromotedMax == 0, plain(CodeInvalidParameter, "clone %q is not promotable", c.Name)},
		check{instance == "", plain(CodeNotResourceOwner, "clone %q has no instance on node %q: name one of its nodes", c.Name, node)},
		check{!s.serves(instance), plain(CodeInvalidState, "the instance of clone %q on node %q is not online: bring it online first", c.Name, node)},
		check{role == "", plain(CodeInvalidState, "the primary role of clone %q should be offline: bring its group online first", c.Name)},
		check{s.roleOn(name, instance) != "", plain(CodeOK, "the instance is already promoted")},
	); refused {
		return a
	}
	g, before := s.Config.Resources[role].Group, s.cloneLive(name).Named
	s.editClone(name).Named = &Naming{Node: n, Role: role, Run: s.Live.Resources[instance].Run}
	obstacle := s.namingObstacle(role, n)
	if a, refused := refusal(
		check{s.locked(g), s.refuseLocked(s.members(g)...)},
		check{obstacle != "", advise(reason.Why.Group(s.groupName(g)), CodeInvalidState,
			"the primary role of clone %q cannot start on node %q (%s): change that first", c.Name, node, obstacle)},
	); refused {
		s.editClone(name).Named = before
		return a
	}
	s.resetFailures(role)
	why := s.reason("an administrator has named this instance, so it is promoted whatever data it has", "")
	s.decide(g, node+" is named as the primary", why)
	s.note(g, node+" is named as the primary", why)
	return plain(CodeOK, "accepted")
}

// namingObstacle returns what keeps a role from the node that was named for it, or "".
func (s *State) namingObstacle(role string, n uint32) string {
	g := s.Config.Resources[role].Group
	switch {
	case s.pinned(g):
		return "its group is in maintenance mode"
	case s.Config.Groups[g].LockedFromMoving && s.Live.Groups[g].Owner != n:
		return "its group has LockedFromMoving"
	}
	return or(s.excluded(choice{group: g, run: true}, n), s.rival(role, n))
}

// reviewNaming ends an administrator's choice that is carried out, or cannot be any more.
func (s *State) reviewNaming(name string) {
	l := s.cloneLive(name)
	x := l.Named
	if x == nil {
		return
	}
	c, instance := s.Config.Resources[x.Role], s.instanceOn(name, x.Node)
	switch {
	case c == nil || !c.Role || c.Clone != name || !s.serves(instance) || s.Live.Resources[instance].Run != x.Run:
	case x.Ordered:
		if slices.Contains(l.Roles, x.Role) && (!s.online(x.Role) || s.score(name, x.Node) < 0) {
			return
		}
	case s.wanted(x.Role) && s.namingObstacle(x.Role, x.Node) == "":
		return
	}
	if s.editClone(name).Named = nil; !x.Ordered && c != nil {
		s.note(c.Group, s.nodeName(x.Node)+" is not promoted after all", s.reason("the named instance or the role cannot run there any more", ""))
	}
}

// awaitedText says for which instances a role waits and how to name another. It returns "" if the
// lineage has no part in the wait.
func (s *State) awaitedText(r string) string {
	name := s.Config.Resources[r].Clone
	if s.keepsRecord(name) {
		return s.forceText(r)
	}
	nodes, ok := s.awaitedNodes(name)
	nodes = slices.DeleteFunc(nodes, func(n uint32) bool { return s.uncompared(name, n) != NodeNone })
	last, ruledOut := s.lastPrimary(name), func(n uint32) bool { return s.servesOn(name, n) && s.behind(name, n) }
	if !ok || s.servesOn(name, last) && !slices.ContainsFunc(s.index.nodes, ruledOut) || len(s.cloneLive(name).Roles) > 0 {
		return ""
	}
	var words []string
	for _, n := range nodes {
		if words = append(words, s.nodeName(n)); n == last {
			words[len(words)-1] += " (the last primary: keep its data)"
		}
	}
	text := "no instance is known to have the latest data"
	if words != nil {
		text = "it waits for " + strings.Join(words, " or ")
	}
	return "; " + text + s.promotionAdvice(name, "another")
}
