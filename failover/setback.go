package failover

import (
	"cmp"
	"slices"

	"clusd/internal/api/output"
)

// This file remembers the nodes on which the last start or check of a resource has failed. Like an
// Obstacle, that only ranks nodes, withholds failbacks and enters forecasts.

// Setback says that the last start or health check of a resource has failed on a node. It ends when
// the resource serves there, or when something has changed that may help.
type Setback struct {
	Node     uint32 `json:"node"`
	Why      string `json:"why"`
	Revision string `json:"revision,omitempty"` // ResourceConfig.Revision at that time
}

// maxSetbackRunes keeps the record of a resource small that has failed on every node.
const maxSetbackRunes = 200

// noteOwnFailure remembers what the failure of a resource says about its node. It must be called
// before the resource is marked as failed.
func (s *State) noteOwnFailure(r, text string) {
	c := s.Config.Resources[r]
	if c == nil || c.Role || s.Live.Groups[c.Group] == nil {
		return
	}
	l := s.Live.Groups[c.Group]
	leftAlone := s.holdsDown(c.Group) || s.unmanaged(r)
	excused := leftAlone || s.unmet(c.Group, l.Owner) != "" || s.disconnected(r, l.Owner).state == LinkDown
	if excused {
		return
	}
	s.beginSearch(r)
	if !s.worked(r) || !s.Live.Resources[r].Verdict.Serves() {
		s.noteSetback(r, text)
	}
}

// noteSetback records a setback of a resource on its owner.
func (s *State) noteSetback(r, text string) {
	c, l := s.Config.Resources[r], s.Live.Resources[r]
	cause, _ := output.Split(text) // the output may hold secrets
	why := []rune(or(cause, "it failed"))
	now := Setback{Node: s.Live.Groups[c.Group].Owner, Why: string(why[:min(len(why), maxSetbackRunes)]), Revision: c.Revision}
	if slices.Contains(l.Setbacks, now) {
		return
	}
	list := append(slices.DeleteFunc(slices.Clone(l.Setbacks), func(b Setback) bool { return b.Node == now.Node }), now)
	slices.SortFunc(list, func(a, b Setback) int { return cmp.Compare(a.Node, b.Node) })
	s.editResource(r).Setbacks = list
}

// setback returns why the last start or check of a resource has failed on a node, or "".
func (s *State) setback(r string, n uint32) string {
	for _, b := range s.Live.Resources[r].Setbacks {
		if b.Node == n {
			return b.Why
		}
	}
	return ""
}

// dropSetbacks forgets the setbacks of a resource for which ended returns true.
func (s *State) dropSetbacks(r string, ended func(Setback) bool) {
	old := s.Live.Resources[r].Setbacks
	if !slices.ContainsFunc(old, ended) {
		return
	}
	list := slices.DeleteFunc(slices.Clone(old), ended)
	if len(list) == 0 {
		list = nil
	}
	s.editResource(r).Setbacks = list
}

// reviewSetbacks ends the setbacks of a resource that serves on their node, or has other properties.
func (s *State) reviewSetbacks(r string) {
	l := s.Live.Resources[r]
	s.dropSetbacks(r, func(b Setback) bool {
		runsThere := l.State == ResourceOnline && l.At != nil && l.At.Node == b.Node
		serves := runsThere && l.Verdict.Serves()
		return serves || b.Revision != s.Config.Resources[r].Revision || s.Config.Nodes[b.Node] == nil
	})
}

// forgetSetbacksOn ends the setbacks on a node that has restarted.
func (s *State) forgetSetbacksOn(n uint32) {
	for r := range s.Live.Resources {
		s.dropSetbacks(r, func(b Setback) bool { return b.Node == n })
	}
}
