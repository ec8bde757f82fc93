package health

import (
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/reason"
)

// This file judges quorum, nodes, the witness and networks.

func (n *Node) object() Object { return Object{ClassNode, n.ID, n.Name} }

// judgeQuorum returns the problem of a lost quorum, or nil.
func (a *assessment) judgeQuorum() *Problem {
	suspended := strings.Join(a.Suspended, ", ")
	if !a.NoQuorum {
		if suspended != "" {
			a.add(SuspendedNow, Object{Class: ClassNode, Name: a.Node}, "suspended now: "+suspended, "they resume when "+a.Node+" has a run lease again", "")
		}
		return nil
	}
	p := a.add(NoQuorum, a.cluster(), "no quorum on "+a.Node, "", "if no leader is elected soon, check the logs of the nodes")
	if missed := a.nodesThat(func(n *Node) bool { return n.Unreachable }); missed != nil {
		p.Detail = "it cannot reach " + strings.Join(missed, ", ")
		p.Advice.Text = "start clusd there or repair the network; only if those nodes are off for good, run clusd run --force-quorum on " + a.Node
	}
	if a.WaitsFor != "" {
		p.Detail = join("; ", p.Detail, "waiting for "+a.WaitsFor+": it has changes that this node lacks")
		p.Advice.Text = fmt.Sprintf("start %s; if it is lost for good, run clusd run --force-quorum on %s, which loses those changes", a.WaitsFor, a.Node)
	}
	if suspended != "" {
		p.Detail = join("; ", p.Detail, "suspended now: "+suspended)
	}
	// Without quorum there is no status report, so the advice itself names the page.
	p.Advice.Text += "; " + GuideQuorumLost.Hint()
	return p
}

// nodeFaults words the conditions of a node's disk and store.
var nodeFaults = map[Kind]struct{ label, consequence, advice string }{ //nolint:exhaustive // only those of disks and stores
	StalledDisk:   {"disk stalled", "writes to its database do not finish", "check that disk"},
	FullDisk:      {"disk full", "it refuses changes", "free space on the disk of its database"},
	LowDisk:       {"disk nearly full", "it refuses changes when the space is used up", "free space on the disk of its database"},
	StoreDamaged:  {"store damaged", "it serves no clients until it has rebuilt its store, and its resources keep running", ""},
	FileDamaged:   {"database file damaged", "", "do not stop this node before it has replaced the file, and see its log"},
	StoreDisputed: {"store disputed", "", "start the nodes that are down, or rejoin the node with the wrong replica with clusd join --replace"},
	StoreRepaired: {"store repaired", "", "check its disk and memory"},
}

var diskKinds = map[string]Kind{DiskLow: LowDisk, DiskFull: FullDisk, DiskStalled: StalledDisk}

func (a *assessment) judgeNodes() {
	for i := range a.Nodes {
		n := &a.Nodes[i]
		var fault *Problem // one that can take a node down
		add := func(kind Kind, cause string) {
			if f, ok := nodeFaults[kind]; ok {
				p := a.add(kind, n.object(), f.label+": "+n.Name, join("; ", cause, f.consequence), f.advice)
				if kind == StalledDisk || kind == FullDisk || kind == StoreDamaged {
					fault = p
				}
			}
		}
		add(n.Store, n.StoreCause)
		add(diskKinds[n.Disk], "")
		if !a.NoQuorum {
			a.judgeState(n, fault)
		}
		for _, why := range n.Refused {
			a.add(FilesNotCopied, n.object(), "files only on "+n.Name+": "+why,
				"other nodes would start the resource with older files", "fix the cause, or copy the files by hand")
		}
	}
}

// judgeState judges the state of a node. fault, if not nil, explains why it is Down.
func (a *assessment) judgeState(n *Node, fault *Problem) {
	o := n.object()
	switch {
	case n.State == "Down" && fault != nil:
		fault.Detail += ", and the node is Down"
		fault.explain(NodeDown, o)
		a.absent[n.Name] = fault
	case n.State == "Down" && a.exclusion(n) != nil:
		p := a.exclusion(n)
		p.Detail = join("; ", p.Detail, o.is("Down"))
		p.explain(NodeDown, o)
		a.absent[n.Name] = p
	case n.State == "Down" && n.Incompatible:
		a.absent[n.Name] = a.add(NodeDown, o, o.is("Down"), "it runs an incompatible version", "install the same version on all nodes")
	case n.State == "Down" && n.Isolated: // gossip also lists a dead node for a while
		a.absent[n.Name] = a.add(NodeDown, o, o.is("Down"), "", "start clusd there; if it runs, check its log and its connection to the other nodes on port 3344")
	case n.State == "Down":
		a.absent[n.Name] = a.add(NodeDown, o, o.is("Down"), "", "start clusd there (its log says why if it exits), or evict the node if it is lost for good")
	case n.State == "Paused":
		a.absent[n.Name] = a.paused(o)
	}
	if n.Quarantined && n.State != "Down" {
		a.add(NodeQuarantined, o, "quarantined: "+n.Name, "failed too often, so it gets a group only if no other node can host it", "find the cause").advise(ClearQuarantine)
	}
}

func (a *assessment) judgeWitness() {
	w, o := &a.Witness, Object{Class: ClassWitness, Name: a.Witness.Name}
	if w.Problem != "" && w.Machine {
		a.add(WitnessFailed, o, "witness failed: "+w.Name, w.Problem+"; it gets its vote back by itself when it returns",
			"start clusd there, or repair the network; if it is lost for good, run clusd evict "+reason.ShellQuote(w.Name)+" on a node")
	} else if w.Problem != "" {
		a.witness = a.add(WitnessFailed, o, "witness failed: "+w.Name, w.Problem+"; it gets its vote back by itself when all nodes can use it",
			"fix the cause, or choose another store with clusctl quorum witness")
	}
	for _, f := range w.Flaws {
		if p := a.add(WitnessAtRisk, o, "witness at risk: "+w.Name, f.String(), ""); !f.Serious {
			p.Severity = Note
		}
	}
	if w.DatabaseProblem != "" {
		a.add(WitnessNoCopy, o, "witness without the database: "+w.Name, w.DatabaseProblem+"; a node that was off cannot form the cluster from it", "")
	}
}

// networkAdvice has the unhealthy states of networks and interfaces. Unavailable only means that
// nodes are down.
var networkAdvice = map[string]string{
	"Down":        "check cables and addresses",
	"Partitioned": "check cables and switches",
	"Failed":      "no other node can reach it: check its cable, its address, and the firewall (ports 3343 and 3344)",
	"Unreachable": "check the network between the nodes",
}

// canSpareNetwork reports whether the nodes and all groups do well without a network that is down.
func (a *assessment) canSpareNetwork() bool {
	return slices.ContainsFunc(a.Networks, func(n Network) bool { return n.State == "Up" && !n.Unused }) &&
		!slices.ContainsFunc(a.Groups, func(g Group) bool { return g.Outage.Cause != "" })
}

func (a *assessment) judgeNetworks() {
	failed, unused := map[string]*Problem{}, map[string]bool{}
	for _, n := range a.Networks {
		o, advice := Object{ClassNetwork, n.ID, n.Name}, networkAdvice[n.State]
		failed[n.Name], unused[n.Name] = a.blockedUDP(n.Name), n.Unused
		if advice == "" || n.Unused {
			continue
		}
		if n.State == "Down" && a.canSpareNetwork() {
			advice += "; if it is retired, run clusctl network set " + reason.ShellQuote(n.Name) + " Role=0"
		}
		if p := failed[n.Name]; p != nil {
			p.explain(NetworkFailed, o)
		} else {
			failed[n.Name] = a.add(NetworkFailed, o, o.is(n.State), "", advice)
		}
	}
	for _, i := range a.Interfaces {
		o, advice := Object{ClassInterface, i.ID, i.Name}, networkAdvice[i.State]
		switch network := failed[i.Network]; {
		case advice == "", unused[i.Network]:
		case network != nil:
			network.Detail = join(", ", network.Detail, o.is(i.State))
			network.explain(InterfaceFailed, o)
		default:
			a.add(InterfaceFailed, o, o.is(i.State), "", advice)
		}
	}
}
