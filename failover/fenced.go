package failover

// onFenced applies the proof that a node was switched off after the incarnation at had begun.
// Nothing of that incarnation or an earlier one runs any more. The proof says nothing about a later
// incarnation, and a blocked disk does not record its writer's, so a late proof is dropped.
func (s *State) onFenced(at Place) {
	if l := s.Live.Nodes[at.Node]; s.Config.Nodes[at.Node] == nil || l != nil && (l.Up || l.Incarnation > at.Incarnation) {
		return
	}
	s.all = true
	s.out = append(s.out, Action{
		Kind: ActionNote, Node: at.Node, Text: s.nodeName(at.Node) + " was fenced",
		Reason: s.reason("nothing runs on a node that is off, so no resource waits for it", ""),
	})
	s.forgetEarlier(Place{at.Node, at.Incarnation + 1})
}
