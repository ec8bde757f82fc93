package quorum

import (
	"cmp"
	"slices"
)

// Load is what a node runs.
type Load struct {
	Primaries int // promoted instances of clones
	Groups    int
}

// BusierNode returns the node that should take the only vote from the leader. Of two nodes without
// a witness, only the one with the vote runs on when they lose each other. That should be the node
// with more primaries, or else with more groups. loads has them by node ID.
func (q Quorum) BusierNode(loads map[uint32]Load) (other Vote, found bool) {
	nodes := slices.DeleteFunc(slices.Clone(q.Votes), func(v Vote) bool { return !v.Weight || v.Leaving || !v.Up })
	at := slices.IndexFunc(nodes, func(v Vote) bool { return v.Leads })
	if !q.Dynamic || len(nodes) != 2 || nodes[0].Witness || nodes[1].Witness || at < 0 {
		return Vote{}, false
	}
	other = nodes[1-at]
	theirs, ours := loads[other.Node], loads[nodes[at].Node]
	return other, other.Live && cmp.Or(cmp.Compare(theirs.Primaries, ours.Primaries), cmp.Compare(theirs.Groups, ours.Groups)) > 0
}
