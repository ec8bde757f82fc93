package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"clusd/internal/api/reason"
)

// This file judges the conditions that the nodes report.

// excludes reports whether a condition of this kind can keep a running node out of the cluster.
func (k Kind) excludes() bool {
	return slices.Contains([]Kind{NodeCopied, NodeTooOld, WrongClock, LargePacketsLost, PacketLoss, OutOfFiles}, k)
}

// endangers reports whether a condition of this kind can make a failover fail.
func (k Kind) endangers() bool {
	return k.excludes() && k != WrongClock || k == ConnectionsBlocked || k == SlowDisk || k == FailoverImpaired
}

// finding is a condition with all nodes that report it.
type finding struct {
	Condition
	reporters []*Node
	subjects  []*Node // the nodes that have the fault; none for a whole network
	problem   *Problem
}

func nodeNames(nodes []*Node) string { return some(nodes, func(n *Node) string { return n.Name }) }

// mergeConditions returns the findings of all nodes in a stable order.
func (a *assessment) mergeConditions() (list []*finding) {
	byID, merged := map[string]*Node{}, map[Condition]*finding{}
	for i := range a.Nodes {
		byID[a.Nodes[i].ID] = &a.Nodes[i]
	}
	for i := range a.Nodes {
		n := &a.Nodes[i]
		for _, c := range n.Conditions {
			peer := byID[strconv.FormatUint(uint64(c.Peer), 10)]
			if c.Peer != 0 && peer == nil || follows(c.Kind, n, peer) {
				continue
			}
			key := Condition{Kind: c.Kind, Text: c.Text, Peer: c.Peer, Network: c.Network}
			f := merged[key]
			if f == nil {
				f = &finding{Condition: c}
				merged[key], list = f, append(list, f)
			}
			if !slices.Contains(f.reporters, n) {
				f.reporters = append(f.reporters, n)
			}
			if peer != nil {
				f.subjects = []*Node{peer}
			} else if c.Network == "" {
				f.subjects = f.reporters
			}
		}
	}
	slices.SortFunc(list, func(f, g *finding) int { return CompareConditions(f.Condition, g.Condition) })
	return list
}

// follows reports whether a condition is only the consequence of another finding. peer may be nil.
func follows(kind Kind, reporter, peer *Node) bool {
	outOfFiles := func(n *Node) bool {
		return slices.ContainsFunc(n.Conditions, func(c Condition) bool { return c.Kind == OutOfFiles })
	}
	switch kind { //nolint:exhaustive // the other kinds are causes
	case ConnectionsBlocked:
		return outOfFiles(reporter) || peer != nil && (peer.Unreachable || outOfFiles(peer))
	case OutOfReach: // a witness has its own finding, and a lost node is about to be Down
		ofWitness := peer == nil || peer.State == "" || reporter.State == ""
		if ofWitness {
			return true
		}
		return peer.State == "Down" || peer.Unreachable || reporter.Unreachable
	case TaskFailing, BackupFailing, FailoverImpaired, SlowDisk:
		return outOfFiles(reporter) || reporter.Disk == DiskStalled || reporter.Disk == DiskFull
	}
	return false
}

func (a *assessment) judgeConditions() {
	a.findings = a.mergeConditions()
	for _, f := range a.findings {
		kind := f.Kind
		if _, known := kinds[kind]; !known { // of a later release
			kind = Other
		}
		seen := join(": ", "seen by "+nodeNames(f.reporters), f.Cause)
		switch {
		case f.Peer != 0:
			text := fmt.Sprintf("node %q %s", f.subjects[0].Name, f.Text)
			if f.Network != "" {
				text += fmt.Sprintf(" on network %q", f.Network)
			}
			f.problem = a.add(kind, f.subjects[0].object(), text, seen, f.Advice)
		case f.Network != "":
			o := Object{Class: ClassNetwork, Name: f.Network}
			if at := slices.IndexFunc(a.Networks, func(n Network) bool { return n.Name == f.Network }); at >= 0 {
				o.ID = a.Networks[at].ID
			}
			f.problem = a.add(kind, o, fmt.Sprintf("network %q %s", f.Network, f.Text), seen, f.Advice)
		default:
			f.problem = a.add(kind, f.subjects[0].object(), f.Text+" on "+nodeNames(f.subjects), f.Cause, f.Advice)
			for _, n := range f.subjects[1:] {
				f.problem.explain(kind, n.object())
			}
		}
		f.problem.condition = fmt.Sprintf("%d %q %s", f.Peer, f.Network, f.Text)
	}
}

// conditionThat returns the problem of the first finding for which is holds, or nil.
func (a *assessment) conditionThat(is func(*finding) bool) *Problem {
	if at := slices.IndexFunc(a.findings, is); at >= 0 {
		return a.findings[at].problem
	}
	return nil
}

// exclusion returns a condition that explains why a node is Down, or nil.
func (a *assessment) exclusion(n *Node) *Problem {
	return a.conditionThat(func(f *finding) bool { return f.Kind.excludes() && slices.Contains(f.subjects, n) })
}

// blockedUDP returns the condition that explains why heartbeats fail on a network, or nil.
func (a *assessment) blockedUDP(network string) *Problem {
	return a.conditionThat(func(f *finding) bool { return f.Kind == UDPBlocked && cmp.Or(f.Network, network) == network })
}

// blameQuorum replaces the advice for a lost quorum if a condition can be its cause. The other
// nodes may then be running, so forcing quorum would split the cluster. p may be nil.
func (a *assessment) blameQuorum(p *Problem) {
	cause := a.conditionThat(func(f *finding) bool { return f.Kind.excludes() || f.Kind == ConnectionsBlocked })
	if p != nil && cause != nil {
		p.Detail = join("; ", p.Detail, cause.Text)
		p.Advice.Text = join("; ", cause.Advice.Text, GuideQuorumLost.Hint())
	}
}

// danger names a condition that could keep the other nodes from replacing a node, or returns "".
func (a *assessment) danger(lost *Node) string {
	p := a.conditionThat(func(f *finding) bool {
		needed := func(n *Node) bool { return n != lost && n.State != "Down" }
		return f.Kind.endangers() && (f.subjects == nil || slices.ContainsFunc(f.subjects, needed))
	})
	if p == nil {
		return ""
	}
	return p.Text
}

// noteFailovers names the running groups that the next failure of a resource would not move.
func (a *assessment) noteFailovers() {
	var names []string
	for i := range a.Groups {
		if g := &a.Groups[i]; g.NoFailoverLeft && (g.State == "Online" || g.State == "PartialOnline") {
			names = append(names, g.Name)
		}
	}
	if slices.Sort(names); names != nil {
		a.add(FailoversUsedUp, a.cluster(), "no failover left: "+quoteSome(names),
			"within its FailoverPeriod, such a group moves if its node is lost, but not if a resource fails",
			"once the cause is repaired, reset the count with clusctl group online "+reason.ShellQuote(names[0]))
	}
}

// judgeDNS reports the names that clients may not find, or may find at an old address.
func (a *assessment) judgeDNS() {
	var list []Resource
	for i := range a.Groups {
		list = append(list, a.Groups[i].Unregistered...)
	}
	if list != nil {
		names := some(list, func(r Resource) string { return strconv.Quote(r.Name) })
		a.add(DNSFailing, list[0].object(), "DNS updates fail for "+names, list[0].Failure, "check the server in the property DnsServer")
	}
}
