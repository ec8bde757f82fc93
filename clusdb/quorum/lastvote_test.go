package quorum

import (
	"slices"
	"testing"
)

func TestBusierNode(t *testing.T) {
	node := Vote{Weight: true, Up: true, Live: true, Ready: true}
	pair := func(change func(q *Quorum)) Quorum {
		q := Quorum{Dynamic: true, Votes: []Vote{node, node}}
		q.Votes[0].Copy, q.Votes[0].Node, q.Votes[0].Votes, q.Votes[0].Leads = 1, 1, true, true
		q.Votes[1].Copy, q.Votes[1].Node = 2, 2
		change(&q)
		return q
	}
	plain, busy := pair(func(*Quorum) {}), map[uint32]Load{2: {Groups: 1}}
	witness := node
	witness.Witness = true
	for name, test := range map[string]struct {
		q     Quorum
		loads map[uint32]Load
		want  bool
	}{
		"more groups":            {plain, busy, true},
		"a primary beats groups": {plain, map[uint32]Load{1: {Groups: 9}, 2: {Primaries: 1, Groups: 1}}, true},
		"groups lose to primary": {plain, map[uint32]Load{1: {Primaries: 1, Groups: 1}, 2: {Groups: 9}}, false},
		"equal":                  {plain, map[uint32]Load{1: {1, 2}, 2: {1, 2}}, false},
		"no weight":              {pair(func(q *Quorum) { q.Votes[1].Weight = false }), busy, false},
		"silent":                 {pair(func(q *Quorum) { q.Votes[1].Live = false }), busy, false},
		"static votes":           {pair(func(q *Quorum) { q.Dynamic = false }), busy, false},
		"a witness":              {pair(func(q *Quorum) { q.Votes = append(q.Votes, witness) }), busy, false},
		"three nodes":            {pair(func(q *Quorum) { q.Votes = append(q.Votes, node) }), busy, false},
		"the third node is down": {pair(func(q *Quorum) { q.Votes = append(q.Votes, Vote{Weight: true}) }), busy, true},
	} {
		if other, got := test.q.BusierNode(test.loads); got != test.want || got && other.Node != 2 {
			t.Errorf("%s: node %d, %t", name, other.Node, got)
		}
	}

	// The preferred node gains a vote, and the leader keeps its own until it has handed over.
	q := pair(func(q *Quorum) { q.Votes[1].Preferred = true })
	if copies, votes := q.NextVotes(); !votes || !slices.Equal(copies, []uint64{2}) {
		t.Errorf("first step: %v, %t", copies, votes)
	}
	q.Votes[1].Votes = true
	if copies, _ := q.NextVotes(); copies != nil {
		t.Errorf("second step: %v", copies)
	}
}
