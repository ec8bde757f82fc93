package failover

import (
	"cmp"
	"slices"

	"clusd/internal/api/health"
	"clusd/internal/api/reason"
)

// This file holds the nodes' answers to the question whether a resource could start there. An
// answer may be wrong, so it only ranks nodes and withholds failbacks. See "Readiness" in DESIGN.md.

// Obstacle is a node's last bad answer. It outlasts the node's incarnation, so that no group fails
// back to a node that has restarted and has not answered yet.
type Obstacle struct {
	health.Obstacle
	Node uint32 `json:"node"`
}

// onReadiness records the answer of a node.
func (s *State) onReadiness(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || !s.current(Place{e.Node, e.Incarnation}) {
		return
	}
	if e.Obstacle == nil && s.statedObstacle(e.Resource, e.Node) != "" { // the node has been repaired
		s.dropSetbacks(e.Resource, func(b Setback) bool { return b.Node == e.Node })
	}
	list := slices.DeleteFunc(slices.Clone(l.Obstacles), func(o Obstacle) bool {
		return o.Node == e.Node || s.Config.Nodes[o.Node] == nil
	})
	if e.Obstacle != nil {
		list = append(list, Obstacle{Obstacle: *e.Obstacle, Node: e.Node})
		slices.SortFunc(list, func(a, b Obstacle) int { return cmp.Compare(a.Node, b.Node) })
	}
	if e.Obstacle != nil && e.Obstacle.Running && l.At == nil && l.Probed != "" {
		s.editResource(e.Resource).Probed = "" // the probe before the next start stops the copy
	}
	if e.Obstacle != nil && e.Obstacle.Running {
		s.onCopyFound(e.Resource, e.Node)
	}
	if len(list) == 0 {
		list = nil
	}
	if !slices.Equal(list, l.Obstacles) {
		s.editResource(e.Resource).Obstacles = list
	}
}

// cannotStart returns why a resource is not expected to start on a node, or "".
func (s *State) cannotStart(r string, n uint32) string {
	if s.Live.Resources[r] == nil {
		return ""
	}
	return cmp.Or(s.statedObstacle(r, n), s.setback(r, n))
}

// statedObstacle returns why a node has said that a resource could not start there, or "".
func (s *State) statedObstacle(r string, n uint32) string {
	for _, o := range s.Live.Resources[r].Obstacles {
		if o.Node == n && !o.Doubt {
			return o.Problem
		}
	}
	return ""
}

// unready returns why a member of a group that should be online could not start on a node, or "".
func (s *State) unready(g string, n uint32) string {
	for _, r := range s.members(g) {
		if why := s.cannotStart(r, n); why != "" && s.wanted(r) && !s.spared(r) {
			return s.resourceName(r) + " could not start (" + why + ")"
		}
	}
	return s.unservedInstance(g, n)
}

// readinessCriterion prefers the nodes that are ready. It comes after the criterion for recent
// failures, so a group that fails on all ready nodes still tries the others.
func (s *State) readinessCriterion(g string) criterion {
	return criterion{"not ready", "it is ready to start the group", func(n uint32) int { return costIf(s.unready(g, n) != "") }}
}

// Obstacles returns the obstacles of a resource on the nodes that are up and could own its group.
// They include its setbacks on the standbys, unless it fails on its owner too. That is the same problem.
func (x *Inspector) Obstacles(r string) (list []health.NodeObstacle) {
	s := &x.s
	g := s.Config.Resources[r].Group
	add := func(o health.Obstacle, n uint32) {
		available := s.up(n) && s.possible(r, n)
		if available && s.couldHost(g, n) && s.againstAttributes(g, n) == "" {
			list = append(list, health.NodeObstacle{Obstacle: o, Node: s.nodeName(n)})
		}
	}
	for _, o := range s.Live.Resources[r].Obstacles {
		add(o.Obstacle, o.Node)
	}
	if s.Live.Resources[r].State == ResourceFailed || s.Live.Groups[g].Unserved.overdue() {
		return list
	}
	for _, b := range s.Live.Resources[r].Setbacks {
		if b.Node != s.Live.Groups[g].Owner && s.statedObstacle(r, b.Node) == "" {
			add(health.Obstacle{Problem: "its last start or check there failed: " + b.Why, Advice: "repair that, and " + s.proofAdvice(g)}, b.Node)
		}
	}
	return list
}

// proofAdvice says how to prove that a group can start on its standbys.
func (s *State) proofAdvice(g string) string {
	for _, id := range s.ApplicationsOf(g) {
		if a, ok := s.Application(id); ok && len(a.Fronts) == 1 {
			return "prove it with clusctl application drill " + reason.ShellQuote(a.Name)
		}
	}
	return "prove it by moving the group there"
}
