// Package quorum is the vote arithmetic of a cluster: which replicas should vote, which change of
// votes comes next, and which failures the cluster survives. All functions are pure. The reasons
// are in clusdb/DESIGN.md, "Quorum".
package quorum

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// WitnessNode is the node ID of the witness. It has no key under Nodes.
const WitnessNode = 1 << 16

// Vote describes one replica's part in the quorum. A vote is a raft voter.
type Vote struct {
	Copy    uint64 // raft ID
	Node    uint32
	Name    string
	Witness bool
	Weight  bool // may have a vote (NodeWeight)
	Votes   bool // has one (DynamicWeight)
	Up      bool // counts as present, and so should have a vote
	Live    bool // would vote now; differs from Up only on the leader
	Ready   bool // has caught up, so it can get a vote
	Leaving bool // evicted, or about to be replaced
	Leads   bool
	Store   bool // a witness on storage
	Mirror  bool // a store that can hold the database

	Preferred bool // should have the only vote; see BusierNode
}

// Quorum describes the votes of a cluster. It is a plain value.
type Quorum struct {
	Dynamic bool   // votes follow who is up (DynamicQuorum)
	Votes   []Vote // in order of node IDs, so that a witness is the last
	Cuts    []Cut  // nil unless the quorum is meant for a report
}

// Cut says that one node cannot reach another. Either may be the witness.
type Cut struct{ From, To uint32 }

// isCut reports whether one of two nodes cannot reach the other.
func (q Quorum) isCut(a, b uint32) bool {
	return slices.Contains(q.Cuts, Cut{a, b}) || slices.Contains(q.Cuts, Cut{b, a})
}

// count returns the number of votes and how many would be cast, if the replicas matching down had
// failed and those matching gone were removed.
func (q Quorum) count(down, gone func(Vote) bool) (votes, cast int) {
	for _, v := range q.Votes {
		if !v.Votes || gone(v) {
			continue
		}
		votes++
		if v.Live && !down(v) {
			cast++
		}
	}
	return votes, cast
}

func none(Vote) bool { return false }

func isNode(node uint32) func(Vote) bool { return func(v Vote) bool { return v.Node == node } }

// Need is how many votes make a majority.
func (q Quorum) Need() int {
	votes, _ := q.count(none, none)
	return votes/2 + 1
}

// Has reports whether a majority would vote now.
func (q Quorum) Has() bool {
	votes, cast := q.count(none, none)
	return cast > votes/2
}

// SurvivesDown reports whether a majority remains if a node goes down. It is false if there is no
// majority now. With Cuts, some survivor that can lead must reach that majority itself.
func (q Quorum) SurvivesDown(node uint32) bool {
	if votes, cast := q.count(isNode(node), none); cast <= votes/2 || len(q.Cuts) == 0 {
		return cast > votes/2
	}
	return slices.ContainsFunc(q.Votes, func(leader Vote) bool {
		votes, cast := q.count(func(v Vote) bool { return v.Node == node || q.isCut(leader.Node, v.Node) }, none)
		canLead := leader.Votes && leader.Live && !leader.Witness
		return leader.Node != node && canLead && cast > votes/2
	})
}

// SurvivesEvict reports whether a majority remains without a node, or another node can take over
// the only vote. A node must remain that can lead, which the witness cannot.
func (q Quorum) SurvivesEvict(node uint32) bool {
	votes, cast := q.count(none, isNode(node))
	_, leaders := q.count(none, func(v Vote) bool { return v.Witness || v.Node == node })
	return (cast > votes/2 || votes == 0) && (leaders > 0 || q.HasOtherCandidate(node))
}

// HasOtherCandidate reports whether another node is up and may have a vote.
func (q Quorum) HasOtherCandidate(node uint32) bool {
	return slices.ContainsFunc(q.Votes, func(v Vote) bool { return v.Node != node && !v.Witness && v.Up && v.Weight && !v.Leaving })
}

// survivesWithout reports whether a majority is left without one replica.
func (q Quorum) survivesWithout(v Vote) bool {
	votes, cast := q.count(none, func(o Vote) bool { return o.Copy == v.Copy })
	return cast > votes/2
}

// WantedVoters returns the sorted raft IDs of the replicas that should vote. With dynamic quorum
// these are the nodes that are up. An even number is made odd by adding the witness or, without
// one, by removing one vote. The leader keeps its vote unless another node is Preferred, and no
// vote moves without need. If no node could vote, nothing changes.
func (q Quorum) WantedVoters() []uint64 {
	var nodes, witness []Vote
	for _, v := range q.Votes {
		switch {
		case !v.Weight || v.Leaving || !v.Votes && !v.Ready || q.Dynamic && !v.Up:
		case v.Witness:
			witness = append(witness, v)
		default:
			nodes = append(nodes, v)
		}
	}
	if len(nodes) == 1 && slices.ContainsFunc(witness, func(v Vote) bool { return v.Mirror && v.Votes }) {
		// A node that is down keeps its vote, so that it can form the cluster from the disk.
		if i := slices.IndexFunc(q.Votes, func(v Vote) bool {
			return v.Votes && !v.Up && !v.Witness && v.Weight && !v.Leaving && v.Copy != nodes[0].Copy
		}); i >= 0 {
			nodes = append(nodes, q.Votes[i])
		}
	}
	if len(nodes) == 1 { // a single node would only come to depend on the store
		witness = slices.DeleteFunc(witness, func(v Vote) bool { return v.Store })
	}
	switch {
	case len(nodes) == 0:
		nodes = slices.DeleteFunc(slices.Clone(q.Votes), func(v Vote) bool { return !v.Votes })
	case !q.Dynamic || len(nodes)%2 == 0 && len(witness) > 0:
		nodes = append(nodes, witness...)
	case len(nodes)%2 == 0:
		spare := slices.MinFunc(nodes, func(a, b Vote) int {
			return cmp.Or(compareBool(a.Preferred, b.Preferred), compareBool(a.Leads, b.Leads),
				compareBool(a.Votes, b.Votes), cmp.Compare(b.Node, a.Node))
		})
		nodes = slices.DeleteFunc(nodes, func(v Vote) bool { return v.Copy == spare.Copy })
	}
	var copies []uint64
	for _, v := range nodes {
		copies = append(copies, v.Copy)
	}
	slices.Sort(copies)
	return copies
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// NextVotes returns the next step towards WantedVoters: the replicas that gain a vote (votes is
// true), or the one that loses it. copies is nil if no change is due.
//
// Dead replicas lose their votes first. Then votes are added. Then the remaining ones are removed,
// evicted replicas first. Each step preserves an existing majority. Votes are added together, once
// all those replicas respond, because with two votes instead of one the cluster would need both.
// The leader's vote does not change: it hands over first.
func (q Quorum) NextVotes() (copies []uint64, votes bool) {
	want := q.WantedVoters()
	wanted := func(v Vote) bool { return slices.Contains(want, v.Copy) }
	silent := slices.ContainsFunc(q.Votes, func(v Vote) bool { return !v.Votes && !v.Live && wanted(v) })
	for _, step := range []struct {
		votes bool
		due   func(v Vote) bool
	}{
		{false, func(v Vote) bool { return v.Votes && !v.Up && !v.Live && !v.Leads && !wanted(v) }},
		{true, func(v Vote) bool { return !v.Votes && !silent && wanted(v) }},
		{false, func(v Vote) bool { return v.Votes && v.Leaving && !v.Leads && q.survivesWithout(v) }},
		{false, func(v Vote) bool { return v.Votes && !v.Leads && !wanted(v) && q.survivesWithout(v) }},
	} {
		for _, v := range q.Votes {
			if step.due(v) && (step.votes || copies == nil) {
				copies = append(copies, v.Copy)
			}
		}
		if copies != nil {
			return copies, step.votes
		}
	}
	return nil, false
}

// NextFailure describes in words which failures the cluster can survive next.
func (q Quorum) NextFailure() string {
	votes, cast := q.count(none, none)
	spare := cast - (votes/2 + 1)
	if spare < 0 {
		return "no quorum: " + strconv.Itoa(cast) + " of " + strconv.Itoa(votes) + " votes, " + strconv.Itoa(votes/2+1) + " needed"
	}
	var voters, others []string
	for _, v := range q.Votes {
		switch {
		case v.Votes && v.Live:
			voters = append(voters, v.title())
		case v.Up && !v.Votes:
			others = append(others, v.title())
		}
	}
	if spare > 0 {
		return "survives the loss of any " + numeral(spare, "voter") + ", not of " + list(voters[:spare+1], "and") + " together"
	}
	switch {
	case len(others) == 0 && len(voters) == 1:
		return "survives no failure: " + voters[0] + " is needed"
	case len(others) == 0:
		return "survives no failure: " + list(voters, "and") + " are needed"
	}
	return "survives the loss of " + list(others, "and") + ", not of " + list(voters, "or")
}

func (v Vote) title() string {
	switch {
	case v.Witness:
		return "the witness"
	case v.Name == "":
		return "node " + strconv.FormatUint(uint64(v.Node), 10)
	}
	return v.Name
}

func numeral(n int, what string) string {
	if n == 1 {
		return "one " + what
	}
	words := []string{2: "two", "three", "four", "five", "six"}
	if n < len(words) {
		return words[n] + " " + what + "s"
	}
	return strconv.Itoa(n) + " " + what + "s"
}

func list(names []string, last string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " " + last + " " + names[len(names)-1]
}

// Settled returns the votes at which the leader would arrive if nothing else happened.
func (q Quorum) Settled() Quorum {
	changed := Quorum{Dynamic: q.Dynamic}
	for _, v := range q.Votes {
		if !v.Leaving {
			v.Ready = v.Ready || v.Up // a replica that is up catches up
			changed.Votes = append(changed.Votes, v)
		}
	}
	wanted := changed.WantedVoters()
	settled := Quorum{Dynamic: q.Dynamic}
	for _, v := range changed.Votes {
		v.Votes = slices.Contains(wanted, v.Copy)
		settled.Votes = append(settled.Votes, v)
	}
	if !settled.Has() { // the leader takes no vote away that the majority needs
		return changed
	}
	return settled
}
