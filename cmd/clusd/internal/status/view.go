package status

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/quorum"
	"clusd/internal/api/health"
	"clusd/internal/host/controlsock"
)

// View is the status as printed with --output json.
type View struct {
	Node    string        `json:"node"`
	Cluster string        `json:"cluster"`
	State   string        `json:"state"`
	Active  bool          `json:"active"`
	Program string        `json:"program"`
	Term    uint64        `json:"term"`
	Applied uint64        `json:"applied"`
	Stable  uint64        `json:"stable"`
	Quorum  string        `json:"quorum"`
	Copies  []replicaView `json:"copies"`

	Problems []string `json:"problems"`
	Notes    []string `json:"notes"` // conditions that matter only if something else fails

	// Waiting is set while the node waits without its database. It then knows nothing of the cluster.
	Waiting *controlsock.Wait `json:"waiting,omitempty"`
}

// NewWaitingView returns the view of a node that waits without its database.
func NewWaitingView(name string, wait *controlsock.Wait) View {
	return View{Node: name, State: "waiting, because " + wait.Reason, Problems: []string{name + ": " + wait.Error()}, Waiting: wait}
}

// replicaView describes one replica of the database: a node or the witness.
type replicaView struct {
	Node      uint32   `json:"node"`
	Name      string   `json:"name"`
	Copy      uint64   `json:"copy"`
	State     string   `json:"state"`
	Serving   bool     `json:"serving"`
	Vote      bool     `json:"vote"`
	Role      string   `json:"role"`
	Witness   bool     `json:"witness"`
	Addresses []string `json:"addresses"`

	Disk        clusdb.DiskCondition `json:"disk,omitempty"`
	Unreachable bool                 `json:"unreachable,omitempty"`
	// LastKnown means that State, Serving and Vote date from the last time that there was a leader.
	LastKnown bool `json:"lastKnown,omitempty"`
}

// stateText returns the state with what this node knows better at the moment.
func (n *replicaView) stateText() string {
	switch {
	case n.LastKnown && n.Unreachable:
		return "unreachable, last known " + n.State
	case n.LastKnown:
		return "last known " + n.State
	}
	return n.State
}

// NewView returns the view of a status. name is the name of the local node.
func NewView(name string, node Node) View {
	s := node.Status
	v := View{
		Node: name, Cluster: s.Cluster, State: StateText(s), Active: IsActive(s), Program: node.Program,
		Term: s.Term, Applied: s.Applied, Stable: s.Stable, Quorum: quorumText(s),
	}
	for _, n := range s.Copies {
		row := replicaView{
			Node: n.Node, Name: n.Name, Copy: n.Copy, State: replicaState(node, n), Serving: n.Lease.Since != 0, Vote: n.Voter,
			Role: "member", Witness: n.Witness, Addresses: n.Addresses, Disk: n.Disk, Unreachable: n.Unreachable, LastKnown: s.Leader == 0,
		}
		switch {
		case n.Copy == s.Leader:
			row.Role = "leader"
		case n.Witness:
			row.Role = "witness"
		case n.Leaving:
			row.Role = "leaving"
		}
		v.Copies = append(v.Copies, row)
	}
	if w := s.StoreWitness; w.Configured {
		row := replicaView{Node: quorum.WitnessNode, Name: "witness", Copy: w.ID, State: "down", Vote: w.Votes, Role: "witness", Witness: true, Addresses: []string{w.Name}}
		if w.Healthy {
			row.State = "up"
		} else if w.Problem == "" {
			row.State = "not known here"
		}
		v.Copies = append(v.Copies, row)
	}
	v.addVerdict(&node)
	return v
}

// addVerdict adds the findings about nodes that the table does not show.
func (v *View) addVerdict(node *Node) {
	if node.Health == nil {
		v.Notes = []string{"problems are not shown, because the running clusd is older than this one: reload it"}
		return
	}
	r := health.Assess(*node.Health)
	for _, p := range slices.Concat(r.Problems, r.Notes) {
		switch n := node.node(p.Object.Name); {
		case p.Kind == health.NodePaused, p.Kind == health.NodeDown && !n.Isolated && !n.Incompatible:
		case p.Severity == health.Note:
			v.Notes = append(v.Notes, p.String())
		default:
			v.Problems = append(v.Problems, p.String())
		}
	}
}

// Print prints a status as text. name is the name of the local node.
func Print(out io.Writer, name string, node Node) error {
	s, v := node.Status, NewView(name, node)
	fmt.Fprintf(out, "%s: %s, term %d, applied %d, stable %d, lease %s renewed every %s\n",
		name, v.State, s.Term, s.Applied, s.Stable, s.Constants.Length, s.Constants.Renew)
	fmt.Fprintf(out, "timing: election timeout %s to %s, stop margin %s, max clock drift %g%%, epoch %d\n",
		s.Constants.Election, 2*s.Constants.Election, s.Constants.Stop, float64(s.Constants.Drift)/1e4, clusdb.EpochGeneration(s.Epoch))
	fmt.Fprintln(out, v.Quorum)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tNAME\tCOPY\tSTATE\tSERVING\tVOTE\tROLE\tADDRESSES")
	for _, n := range v.Copies {
		id, vote := strconv.FormatUint(uint64(n.Node), 10), "no"
		if n.Witness {
			id = "-"
		}
		if n.Vote {
			vote = "yes"
		}
		serving := strconv.FormatBool(n.Serving)
		if n.LastKnown {
			serving = "unknown"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\t%s\t%s\n", id, n.Name, n.Copy, n.stateText(), serving, vote, n.Role, strings.Join(n.Addresses, " "))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, remark := range slices.Concat(v.Problems, v.Notes) {
		fmt.Fprintln(out, remark)
	}
	return nil
}

// replicaState returns the state of a replica's node, as far as this node knows. A node that still
// sends gossip is not shown as down.
func replicaState(s Node, n clusdb.CopyStatus) string {
	reachable := n.Copy == s.Copy || slices.ContainsFunc(s.Quorum.Votes, func(v quorum.Vote) bool { return v.Copy == n.Copy && v.Up })
	var note health.Node
	if !n.Leaving {
		note = s.node(n.Name)
	}
	switch {
	case n.Lease.Up && note.Quarantined:
		return "quarantined"
	case n.Lease.Up:
		return "up"
	case n.Witness && (reachable || n.Copy == s.Leader):
		return "up"
	case n.Witness && s.Leader == s.Copy:
		return "down"
	case n.Witness:
		return "not known here"
	case note.Incompatible:
		return "incompatible"
	case n.Lease.Role == lease.Learner, reachable && !n.Leaving:
		return "joining"
	case note.Isolated && n.Lease.Reason != lease.AllStopped: // gossip lists a stopped node for a while
		return "isolated"
	}
	return "down (" + n.Lease.Reason.String() + ")"
}

// quorumText describes the votes and which further failures the cluster survives.
func quorumText(s clusdb.Status) string {
	votes := 0
	for _, v := range s.Quorum.Votes {
		if v.Votes {
			votes++
		}
	}
	switch {
	case s.Cluster == "":
		return "quorum: not known yet, the database is being received or rebuilt"
	case s.Leader == 0:
		return fmt.Sprintf("quorum: %d of %d votes needed, no leader known", s.Quorum.Need(), votes)
	}
	return fmt.Sprintf("quorum: %d of %d votes needed; %s", s.Quorum.Need(), votes, s.Quorum.NextFailure())
}

// IsActive reports whether a node serves reads and writes, or a witness knows a leader.
func IsActive(s clusdb.Status) bool {
	if s.Witness {
		return s.Leader != 0
	}
	return s.Serving && s.State == clusdb.StateReadWrite && !s.Prevented
}

// StateText describes the state of the local node.
func StateText(s clusdb.Status) string {
	switch {
	case s.Prevented:
		return "waiting for a running cluster, will not form one (--prevent-quorum)"
	case s.Witness:
		return "witness"
	case s.StoreWitness.WaitsFor != "" && s.Leader == 0:
		return "waiting for " + s.StoreWitness.WaitsFor + ", which has newer data"
	case s.State == clusdb.StateReadOnly:
		return "joining, not active in the cluster yet (read-only)"
	case slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { return c.Copy == s.Copy && c.Store.Condition == clusdb.StoreRebuilding }):
		return "rebuilding its damaged store"
	case !s.Serving:
		return "active, but currently without a lease"
	}
	return "active"
}
