package admin

import (
	"testing"

	"clusd/clusdb/quorum"
)

func TestSettledVotes(t *testing.T) {
	leave, abstain := func(v *quorum.Vote) { v.Leaving = true }, func(v *quorum.Vote) { v.Weight = false }
	for _, c := range []struct {
		voters  string // V votes, v is up without a vote, D is down with one, w is a witness without one
		dynamic bool
		change  func(*quorum.Vote) // of the second voter
		want    string
	}{
		{"VVV", true, leave, "survives the loss of node 3, not of node 1"},
		{"VVVv", true, abstain, "survives the loss of any one voter, not of node 1 and node 3 together"},
		{"VVVw", true, leave, "survives the loss of any one voter, not of node 1 and node 3 together"},
		{"VVV", false, leave, "survives no failure: node 1 and node 3 are needed"},
		{"VVD", false, abstain, "survives no failure: node 1 and node 2 are needed"},
	} {
		q := quorum.Quorum{Dynamic: c.dynamic}
		for i, kind := range c.voters {
			q.Votes = append(q.Votes, quorum.Vote{
				Copy: uint64(i + 1), Node: uint32(i + 1), Weight: true, Leads: i == 0, Witness: kind == 'w',
				Votes: kind == 'V' || kind == 'D', Up: kind != 'D', Live: kind != 'D',
			})
		}
		if got := settledVotes(q, 2, c.change).NextFailure(); got != c.want {
			t.Errorf("%s, dynamic %v: got %q, want %q", c.voters, c.dynamic, got, c.want)
		}
	}
}
