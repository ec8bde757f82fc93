package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
)

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "status --config FILE", Short: "Show the running node and what it knows of the others", Args: noArgs}
	path := configFlag(cmd.Flags())
	format := cmd.Flags().StringP("output", "o", "table", "table or json")
	active := cmd.Flags().Bool("active", false, fmt.Sprintf("end with exit code %d unless the node is active", exitInactive))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *format != "table" && *format != "json" {
			return fail(exitUsage, "--output: %q is not allowed; allowed: table, json", *format)
		}
		c, err := loadConfig(*path)
		if err != nil {
			return err
		}
		var s nodeStatus
		if err = askNode(cmd.Context(), c, http.MethodGet, "/status", nil, &s); err != nil {
			return err
		}
		if *format == "json" {
			out := json.NewEncoder(cmd.OutOrStdout())
			out.SetIndent("", "  ")
			err = out.Encode(viewOf(c.nodeName, s))
		} else {
			err = printStatus(cmd.OutOrStdout(), c.nodeName, s)
		}
		if err == nil && *active && !isActive(s.Status) {
			err = fail(exitInactive, "%s is not active: %s", c.nodeName, stateText(s.Status))
		}
		return err
	}
	return cmd
}

// started is when this program was.
var started = time.Now()

// nodeStatus is what a node tells of itself and the others.
type nodeStatus struct {
	clusdb.Status
	Program   string           // its version
	Started   time.Time        // when the program was
	Nodes     []nodeNote       // of active nodes and of those that are heard
	Sockets   []netip.AddrPort // of its own
	Suspended []string         // names of its resources that are suspended now
}

// nodeNote is what is said of a node beside its state.
type nodeNote struct {
	Name                             string
	Unfenced, Isolated, Incompatible bool
	Quarantined                      bool
	Refused                          []string      // its files that should follow a resource and could not be stored, and why
	Blocked                          []string      // resources that are not proved stopped on it: name, cause and way out
	SuspendedFor                     time.Duration // length of its last suspension, if that ended within suspensionNoted
}

// suspensionNoted is how long status mentions a suspension.
const suspensionNoted = time.Hour

func statusOf(db *clusdb.DB, eng *engine.Engine) (s nodeStatus, err error) {
	s.Program, s.Started = version, started
	if s.Status, err = db.Status(); err != nil || s.Cluster == "" { // being received
		return s, err
	}
	err = db.Local(func(tx *clusdb.Tx) error {
		now, readErr := tx.ClusterTime()
		u := networkUpdate{tx: tx, now: now}
		if readErr = errors.Join(readErr, u.load()); readErr != nil {
			return readErr
		}
		refused, readErr := clusdb.Refusals(tx)
		if readErr != nil {
			return readErr
		}
		s.Suspended = eng.Suspended(tx)
		blocked, readErr := eng.Blocked(tx)
		if readErr != nil {
			return readErr
		}
		for _, n := range u.nodes {
			heard, live := detect.NodeStatus(n.ID, u.active[n.ID], u.reports), new(failover.NodeLive)
			if v, viewErr := eng.ViewNode(tx, n.ID); viewErr != nil {
				return viewErr
			} else if v != nil {
				live = v
			}
			dead := slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { // its guardian says so; it may be heard of for a while
				return c.Node == n.ID && !c.Lease.Up && c.Lease.Reason == lease.AllStopped
			})
			if now-live.Resumed >= suspensionNoted {
				live.SuspendedFor = 0
			}
			s.Nodes = append(s.Nodes, nodeNote{
				Name: n.Name, Unfenced: u.reports[n.ID].Unfenced,
				Isolated: heard&detect.NodeIsolated != 0 && !dead, Incompatible: heard&detect.NodeIncompatible != 0, Quarantined: live.Quarantine > now,
				Refused: refused[strconv.FormatUint(uint64(n.ID), 10)], Blocked: blocked[n.ID], SuspendedFor: live.SuspendedFor,
			})
		}
		return nil
	})
	return s, err
}

// remarks say of nodes what a table of states does not.
type remarks struct {
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"` // what is well as long as nothing worse happens
}

func remarksOn(nodes []nodeNote) (r remarks) {
	for _, note := range []struct {
		list *[]string
		is   func(n nodeNote) bool
		text string
	}{
		{&r.Problems, func(n nodeNote) bool { return n.Isolated }, "isolated: %s (heard, but without a lease: look at its connection to the others on port 3344, and at its log)"},
		{&r.Problems, func(n nodeNote) bool { return n.Incompatible }, "incompatible: %s (heard, but of another version: bring all nodes to the same one)"},
		{&r.Problems, func(n nodeNote) bool { return n.Quarantined }, "quarantined: %s (lost too often, so a group is placed there only when no other node can take it: find out why, then clusctl node clear-quarantine)"},
		{&r.Notes, func(n nodeNote) bool { return n.Unfenced && len(nodes) > 1 }, "unfenced: %s (when such a node is lost, its disks wait for it, and what else it could not stop in time may run twice: set fence.watchdog)"},
	} {
		var names []string
		for _, n := range nodes {
			if note.is(n) {
				names = append(names, n.Name)
			}
		}
		if names != nil {
			*note.list = append(*note.list, fmt.Sprintf(note.text, strings.Join(names, " ")))
		}
	}
	var suspended []string
	for _, n := range nodes {
		if n.SuspendedFor != 0 {
			suspended = append(suspended, fmt.Sprintf("%s for %v", n.Name, n.SuspendedFor))
		}
		r.Problems = append(r.Problems, n.Blocked...)
		for _, why := range n.Refused {
			r.Problems = append(r.Problems, fmt.Sprintf("files only on %s: %s (other nodes start it with older ones: make them fit, or take them along by hand)", n.Name, why))
		}
	}
	if suspended != nil {
		r.Notes = append(r.Notes, "suspended within the last hour: "+strings.Join(suspended, ", ")+
			" (resources were frozen while the node had no run lease: check its network and load)")
	}
	return r
}

// statusView is a status for programs.
type statusView struct {
	Node    string     `json:"node"`
	Cluster string     `json:"cluster"`
	State   string     `json:"state"`
	Active  bool       `json:"active"`
	Program string     `json:"program"`
	Term    uint64     `json:"term"`
	Applied uint64     `json:"applied"`
	Stable  uint64     `json:"stable"`
	Quorum  string     `json:"quorum"`
	Copies  []copyView `json:"copies"`
	remarks
}

// copyView is a copy of the database, which is a node or the witness.
type copyView struct {
	Node      uint32   `json:"node"`
	Name      string   `json:"name"`
	Copy      uint64   `json:"copy"`
	State     string   `json:"state"`
	Serving   bool     `json:"serving"`
	Vote      bool     `json:"vote"`
	Role      string   `json:"role"`
	Witness   bool     `json:"witness"`
	Addresses []string `json:"addresses"`
}

func viewOf(name string, node nodeStatus) statusView {
	s := node.Status
	v := statusView{
		Node: name, Cluster: s.Cluster, State: stateText(s), Active: isActive(s), Program: node.Program,
		Term: s.Term, Applied: s.Applied, Stable: s.Stable, Quorum: quorumText(s), remarks: node.remarks(time.Now()),
	}
	if len(node.Suspended) > 0 {
		v.Problems = append(v.Problems, "suspended now: "+strings.Join(node.Suspended, ", ")+" (they resume when this node has a run lease again)")
	}
	for _, n := range s.Copies {
		row := copyView{n.Node, n.Name, n.Copy, copyState(node, n), n.Lease.Since != 0, n.Voter, "member", n.Witness, n.Addresses}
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
	return v
}

func printStatus(out io.Writer, name string, node nodeStatus) error {
	s, v := node.Status, viewOf(name, node)
	fmt.Fprintf(out, "%s: %s, term %d, applied %d, stable %d, lease %s renewed every %s\n",
		name, v.State, s.Term, s.Applied, s.Stable, s.Constants.Length, s.Constants.Renew)
	fmt.Fprintf(out, "times: election after %s to %s, resources stopped %s before the end of a lease, clocks within %g %%, epoch %d\n",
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
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%t\t%s\t%s\t%s\n", id, n.Name, n.Copy, n.State, n.Serving, vote, n.Role, strings.Join(n.Addresses, " "))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, remark := range slices.Concat(v.Problems, v.Notes) {
		fmt.Fprintln(out, remark)
	}
	return nil
}

// copyState says how it stands with the node of a copy, as far as this one knows. One that is heard is not called down.
func copyState(s nodeStatus, n clusdb.CopyStatus) string {
	there := n.Copy == s.Copy || slices.ContainsFunc(s.Quorum.Votes, func(v clusdb.Vote) bool { return v.Copy == n.Copy && v.Up })
	var note nodeNote
	if i := slices.IndexFunc(s.Nodes, func(o nodeNote) bool { return clusdb.SameName(o.Name, n.Name) }); i >= 0 && !n.Leaving {
		note = s.Nodes[i]
	}
	switch {
	case n.Lease.Up && note.Quarantined:
		return "quarantined"
	case n.Lease.Up:
		return "up"
	case n.Witness && (there || n.Copy == s.Leader):
		return "up"
	case n.Witness && s.Leader == s.Copy:
		return "down"
	case n.Witness:
		return "not known here"
	case note.Incompatible:
		return "incompatible"
	case n.Lease.Role == lease.Learner, there && !n.Leaving:
		return "joining"
	case note.Isolated:
		return "isolated"
	}
	return "down (" + n.Lease.Reason.String() + ")"
}

// quorumText says how many votes there are, and which failures the cluster survives next.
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

// isActive tells whether this machine does now what it is in the cluster for.
func isActive(s clusdb.Status) bool {
	if s.Witness {
		return s.Leader != 0
	}
	return s.Serving && s.State == clusdb.StateReadWrite && !s.Prevented
}

func stateText(s clusdb.Status) string {
	switch {
	case s.Prevented:
		return "waiting for a cluster that runs, and forms none (--prevent-quorum)"
	case s.Witness:
		return "witness"
	case s.State == clusdb.StateReadOnly:
		return "joining, not active in the cluster yet (read-only)"
	case slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { return c.Copy == s.Copy && c.Store.Condition == clusdb.StoreRebuilding }):
		return "rebuilding its damaged store"
	case !s.Serving:
		return "active, but without a lease at the moment"
	}
	return "active"
}
