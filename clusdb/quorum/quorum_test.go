package quorum

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"
)

// drawQuorum draws a set of replicas whose leader is up and votes.
func drawQuorum(t *rapid.T) Quorum {
	q := Quorum{Dynamic: rapid.Bool().Draw(t, "dynamic")}
	n := rapid.IntRange(1, 9).Draw(t, "nodes")
	there := func() (up, live bool) {
		up = rapid.Bool().Draw(t, "up")
		return up, up && rapid.IntRange(0, 9).Draw(t, "live") > 0
	}
	for i := range n {
		up, live := there()
		q.Votes = append(q.Votes, Vote{
			Copy: uint64(10 - i), Node: uint32(i + 1), Name: fmt.Sprint("NODE", i+1), Weight: rapid.IntRange(0, 9).Draw(t, "weight") > 0,
			Votes: rapid.Bool().Draw(t, "votes"), Up: up, Live: live, Ready: true, Leaving: rapid.IntRange(0, 9).Draw(t, "leaving") == 0,
		})
	}
	if rapid.Bool().Draw(t, "witness") {
		up, live := there()
		q.Votes = append(q.Votes, Vote{
			Copy: 20, Node: WitnessNode, Witness: true, Weight: true, Ready: true,
			Votes: rapid.Bool().Draw(t, "votes"), Up: up, Live: live,
		})
	}
	leader := &q.Votes[rapid.IntRange(0, len(q.Votes)-1).Draw(t, "leader")]
	leader.Leads, leader.Votes, leader.Up, leader.Live = true, true, true, true
	return q
}

func (q Quorum) find(id uint64) *Vote {
	return &q.Votes[slices.IndexFunc(q.Votes, func(v Vote) bool { return v.Copy == id })]
}

// TestWantedVotes checks the invariants of the wanted votes for any cluster.
func TestWantedVotes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		q := drawQuorum(t)
		want := q.WantedVoters()
		if len(want) == 0 {
			t.Fatal("no node votes")
		}
		able := func(v Vote) bool { return v.Weight && !v.Leaving && (!q.Dynamic || v.Up) }
		if !slices.ContainsFunc(q.Votes, func(v Vote) bool { return able(v) && !v.Witness }) {
			return // nothing changes
		}
		for _, id := range want {
			if v := q.find(id); !able(*v) {
				t.Fatalf("%+v should not get a vote", v)
			}
		}
		if q.Dynamic && len(want)%2 == 0 {
			t.Fatalf("an even number of votes: %v", want)
		}
		if i := slices.IndexFunc(q.Votes, func(v Vote) bool { return v.Leads }); able(q.Votes[i]) && !q.Votes[i].Witness && !slices.Contains(want, q.Votes[i].Copy) {
			t.Fatal("the leader would lose its vote")
		}
		if q.Dynamic && len(want) >= 3 {
			for i := range q.Votes {
				q.Votes[i].Votes, q.Votes[i].Live = slices.Contains(want, q.Votes[i].Copy), q.Votes[i].Up
			}
			for _, v := range q.Votes {
				if !q.SurvivesDown(v.Node) {
					t.Fatalf("does not survive the loss of %s", v.title())
				}
			}
		}
		if again := q.WantedVoters(); q.Dynamic && len(want) >= 3 && !slices.Equal(again, want) {
			t.Fatalf("wants %v, but once it has them wants %v", want, again)
		}
	})
}

// Single changes lead to the wanted votes. If there was a majority at first, there is one after
// each step.
func TestVoteSteps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		q := drawQuorum(t)
		had := q.Has()
		for range 2 * len(q.Votes) {
			copies, votes := q.NextVotes()
			if copies == nil {
				break
			}
			for _, id := range copies {
				v := q.find(id)
				if v.Votes == votes || v.Leads {
					t.Fatalf("no change of %+v to %t", v, votes)
				}
				v.Votes = votes
			}
			if had && !q.Has() {
				t.Fatalf("no majority after the change of %v in %+v", copies, q)
			}
		}
		if copies, _ := q.NextVotes(); copies != nil {
			t.Fatal("never ends")
		}
		var have []uint64
		for _, v := range q.Votes {
			if v.Votes && !v.Leads {
				have = append(have, v.Copy)
			}
		}
		want := slices.DeleteFunc(q.WantedVoters(), func(id uint64) bool { return q.find(id).Leads })
		if slices.ContainsFunc(q.Votes, func(v Vote) bool { return v.Up != v.Live }) {
			return // it waits until it knows which replicas are alive
		}
		if slices.Sort(have); q.Dynamic && had && !slices.Equal(have, want) {
			t.Fatalf("%v vote, not %v", have, want)
		}
	})
}

// TestVotesScript reads lines such as "NODE1 vote up leads". It prints the wanted voters, the steps
// to reach them, and the failures that the quorum survives.
func TestVotesScript(t *testing.T) {
	t.Parallel()
	datadriven.RunTest(t, "testdata/votes.txt", func(t *testing.T, d *datadriven.TestData) string {
		t.Helper()
		q := Quorum{Dynamic: d.Cmd != "static"}
		for i, line := range strings.Split(d.Input, "\n") {
			f := strings.Fields(line)
			v := Vote{Copy: uint64(i + 1), Node: uint32(i + 1), Name: f[0], Weight: true, Ready: true}
			for _, w := range f[1:] {
				switch w {
				case "witness":
					v.Witness, v.Node = true, WitnessNode
				case "vote":
					v.Votes = true
				case "up":
					v.Up, v.Live = true, true
				case "silent": // perhaps dead, but not known to be
					v.Up = true
				case "leads":
					v.Leads = true
				case "leaving":
					v.Leaving = true
				case "mute":
					v.Weight = false
				case "behind":
					v.Ready = false
				default:
					t.Fatalf("word %q", w)
				}
			}
			q.Votes = append(q.Votes, v)
		}
		var b strings.Builder
		fmt.Fprintln(&b, q.NextFailure())
		for {
			copies, votes := q.NextVotes()
			if copies == nil {
				break
			}
			names := ""
			for _, id := range copies {
				q.find(id).Votes = votes
				names += q.find(id).Name + " "
			}
			fmt.Fprintf(&b, "%svotes: %t\n", names, votes)
		}
		fmt.Fprintln(&b, q.NextFailure())
		return b.String()
	})
}

func TestTieIsNoMajority(t *testing.T) {
	t.Parallel()
	votes := func(live ...bool) (q Quorum) {
		for i, l := range live {
			q.Votes = append(q.Votes, Vote{Copy: uint64(i + 1), Node: uint32(i + 1), Weight: true, Votes: true, Up: l, Live: l})
		}
		return q
	}
	for name, c := range map[string]struct{ tie, majority bool }{
		"now":               {votes(true, true, false, false).Has(), votes(true, true, true, false).Has()},
		"after a failure":   {votes(true, true).SurvivesDown(1), votes(true, true, true).SurvivesDown(1)},
		"after an eviction": {votes(true, true, false).SurvivesEvict(1), votes(true, true, true).SurvivesEvict(1)},
	} {
		if c.tie || !c.majority {
			t.Errorf("%s: a tie gives %v, and a majority %v", name, c.tie, c.majority)
		}
	}
}
