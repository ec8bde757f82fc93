package judge

import (
	"fmt"
	"slices"
	"time"

	"clusd/internal/api/timing"
	"clusd/internal/testkit/sequence"
)

// restart is the first answer of a new process.
type restart struct {
	at   time.Time
	node int // of the process before it; 0 if unknown
}

// effect says how a fault can justify a restart.
type effect uint8

const (
	noEffect effect = iota // never
	weakens                // together with another fault
	silences               // if it lasts for longer than the timing allows
	ends                   // at once
)

func (f fault) effect() effect {
	if f.Network > 1 { // the clients and the witness are on the first network
		return weakens
	}
	switch f.Verb { //nolint:exhaustive // the others end processes, or ask for that
	case sequence.Copy, sequence.CopyWithID, sequence.BlockConnections, sequence.BlockUDP,
		sequence.EndSessions, sequence.ChangePassword, sequence.OutsideReplica, sequence.UseUpConnections, sequence.BlockReplay,
		sequence.FailArchiver, sequence.HangArchiver, sequence.BreakSetting:
		return noEffect
	case sequence.StallDisk, sequence.SlowDisk, sequence.CutWitness, sequence.MTUHole:
		return weakens
	case sequence.Cut, sequence.Split, sequence.CutLink, sequence.Mute, sequence.Deafen, sequence.LosePackets,
		sequence.Unplug, sequence.DeadPort, sequence.LossyPort, sequence.Pause, sequence.Reload, stall:
		return silences
	}
	return ends
}

// checkRestarts returns an error for the first restart that no earlier fault justifies. j.mu is held.
func (j *Judge) checkRestarts(r *record) error {
	for _, event := range r.restarts {
		var before []fault
		for _, f := range j.faults {
			if f.to.IsZero() {
				f.to = time.Now()
			}
			if !f.from.After(event.at) && (f.Verb != sequence.Fail || f.Group == r.Number || r.Clone != "") {
				before = append(before, f)
			}
		}
		if reason := j.needless(r.Service, event.node, before); reason != "" {
			return fmt.Errorf("needless restart: a new process of %s answered at %s, although %s", r.Group, clock(event.at), reason)
		}
	}
	return nil
}

// needless says why the faults do not justify the restart of a service that ran on a node. It
// returns "" if they do.
func (j *Judge) needless(s Service, node int, faults []fault) string {
	some := func(e effect) bool { return slices.ContainsFunc(faults, func(f fault) bool { return f.effect() == e }) }
	all := func(is func(fault) bool) bool {
		return !slices.ContainsFunc(faults, func(f fault) bool { return !is(f) })
	}
	oneAction := all(func(f fault) bool { return f.from.Equal(faults[0].from) && f.Verb == faults[0].Verb })
	silence := longestSilence(faults)
	switch {
	case some(weakens) && !oneAction:
		return ""
	case !some(ends) && silence < j.shape.Silence():
		return fmt.Sprintf("no node or network was silent for more than %.1f s", silence.Seconds())
	case j.shape.Timing == timing.Fast: // on a shared machine an election can outlast the lease
		return ""
	case j.shape.Nodes < 3 && j.shape.Witness == sequence.NoWitness: // one node has the only vote
		return ""
	case node != 0 && all(func(f fault) bool { return f.spares(node) && slices.Equal(f.Nodes, faults[0].Nodes) }):
		return fmt.Sprintf("it ran on node %d, and only node %d had faults", node, faults[0].Nodes[0])
	case s.Suspendable && oneAction && j.wholeNetwork(faults):
		return "an outage of the whole network should only suspend it"
	}
	return ""
}

// spares reports whether the fault concerns only another node.
func (f fault) spares(node int) bool {
	// After a split, either side may get the witness's vote.
	return len(f.Nodes) == 1 && f.Nodes[0] != node && !f.Verb.ByAdministrator() && f.Verb != sequence.Split
}

// wholeNetwork reports whether the parts of an action took the only network from all nodes, and
// ended together while groups could still be suspended.
func (j *Judge) wholeNetwork(parts []fault) bool {
	const suspendLimit = 50 * time.Second // fence.suspend_limit, less the time to recover
	first := parts[0]
	return j.shape.Networks == 1 && len(parts) == j.shape.Nodes && (first.Verb == sequence.Unplug || first.Verb == sequence.DeadPort) &&
		first.to.Sub(first.from) < suspendLimit &&
		!slices.ContainsFunc(parts, func(f fault) bool { return f.to.Sub(first.to).Abs() > time.Second })
}

// longestSilence returns the longest time for which some node was silent. Two silences count as one
// if the nodes had no time to reconnect and renew their leases between them.
func longestSilence(faults []fault) (longest time.Duration) {
	const recovery = 2 * time.Second
	var from, to time.Time
	for _, f := range slices.SortedFunc(slices.Values(faults), func(a, b fault) int { return a.from.Compare(b.from) }) {
		if f.effect() != silences {
			continue
		}
		if f.from.Sub(to) > recovery {
			from = f.from
		}
		if f.to.After(to) {
			to = f.to
		}
		longest = max(longest, to.Sub(from))
	}
	return longest
}
