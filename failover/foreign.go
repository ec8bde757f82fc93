package failover

import "slices"

// A resource is foreign on a node where by design it cannot exist, such as an address of another
// subnet. If its dependents have an alternative there, the node counts as no possible owner of it
// until the group moves. The resource is then Offline, and no failure is counted.

// foreignRule is the reason why a foreign resource is Offline.
const foreignRule = "it cannot exist on this node and its dependents have an alternative, so it stays Offline"

// markForeign handles a start that failed because the resource is foreign on a node. It returns
// false, and changes nothing, if the group needs the resource there.
func (s *State) markForeign(r string, node uint32) bool {
	l, c := s.Live.Resources[r], s.Config.Resources[r]
	if c == nil || s.Live.Groups[c.Group] == nil {
		return false
	}
	if l.ForeignOn = node; !s.dispensable(r) {
		l.ForeignOn = NodeNone
		return false
	}
	s.dropOp(r).ForeignAs = c.Identity
	s.note(c.Group, s.resourceName(r)+": stays Offline", s.reason(foreignRule, ""))
	return true
}

// dispensable reports whether a resource is foreign on the owner of its group, and the group and
// all dependents can run there without it.
func (s *State) dispensable(r string) bool {
	g, node, dependents := s.Config.Resources[r].Group, s.Live.Resources[r].ForeignOn, s.index.dependents[r]
	return node == s.Live.Groups[g].Owner && len(dependents) > 0 && s.hostable(g, node) &&
		!slices.ContainsFunc(dependents, func(d string) bool { return !s.fits(d, node) })
}

// reviewForeign lets foreign members be tried again if their properties have changed, or if the
// group has come to need them.
func (s *State) reviewForeign(g string) {
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.ForeignOn != NodeNone && (l.ForeignAs != s.Config.Resources[r].Identity || !s.dispensable(r)) {
			s.clearForeign(r)
		}
	}
}

// clearForeign forgets that a resource is foreign. One that is not proved stopped yet stops first.
func (s *State) clearForeign(r string) {
	if s.Live.Resources[r].ForeignOn != NodeNone {
		l := s.editResource(r)
		l.ForeignOn, l.ForeignAs, l.Bounce = NodeNone, "", l.At != nil
	}
}
