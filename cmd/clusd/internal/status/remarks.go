package status

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"clusd/clusdb"
)

// Remarks describes conditions that the table of states does not show.
type Remarks struct {
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"` // conditions that matter only if something else fails
}

// Add appends other remarks.
func (r *Remarks) Add(more Remarks) {
	r.Problems, r.Notes = append(r.Problems, more.Problems...), append(r.Notes, more.Notes...)
}

func nodeRemarks(nodes []nodeNote) (r Remarks) {
	for _, note := range []struct {
		list *[]string
		is   func(n nodeNote) bool
		text string
	}{
		{&r.Problems, func(n nodeNote) bool { return n.Isolated }, "isolated: %s (reachable by gossip, but without a lease: check its log and its connection to the other nodes on port 3344)"},
		{&r.Problems, func(n nodeNote) bool { return n.Incompatible }, "incompatible: %s (reachable by gossip, but runs an incompatible version: install the same version on all nodes)"},
		{&r.Problems, func(n nodeNote) bool { return n.Quarantined }, "quarantined: %s (failed too often, so it gets a group only if no other node can host it: find the cause, then run clusctl node clear-quarantine)"},
		{&r.Notes, func(n nodeNote) bool { return n.Unfenced && len(nodes) > 1 }, "unfenced: %s (if such a node is lost, its disks do not fail over, and other resources that it could not stop in time may run twice: set fence.watchdog)"},
		{&r.Notes, func(n nodeNote) bool { return n.NoCgroups }, "without cgroups: %s (resources there cannot be suspended, and are killed when the node loses its lease: run clusd as a systemd service on a machine with cgroup v2)"},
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
			r.Problems = append(r.Problems, fmt.Sprintf("files only on %s: %s (other nodes would start the resource with older files: fix the cause, or copy the files by hand)", n.Name, why))
		}
	}
	if suspended != nil {
		r.Notes = append(r.Notes, "suspended within the last hour: "+strings.Join(suspended, ", ")+
			" (resources were frozen while the node had no run lease: check its network and load)")
	}
	return r
}

func witnessRemarks(w clusdb.WitnessStatus) (r Remarks) {
	if w.WaitsFor != "" {
		r.Problems = append(r.Problems, fmt.Sprintf("waiting for %[1]s: it has changes that this node lacks "+
			"(start %[1]s; if it is lost for good, run clusd run --force-quorum here, which loses those changes)", w.WaitsFor))
	}
	if w.Configured && !w.Healthy && w.Problem != "" {
		r.Problems = append(r.Problems, fmt.Sprintf("witness failed: %s (%s; it gets no vote until all nodes can use it: "+
			"fix the cause, or choose another store with clusctl quorum witness)", w.Name, w.Problem))
	}
	for _, f := range w.Flaws {
		list := &r.Notes
		if f.Serious {
			list = &r.Problems
		}
		*list = append(*list, fmt.Sprintf("witness at risk: %s (%s)", w.Name, f))
	}
	if w.DatabaseProblem != "" {
		r.Notes = append(r.Notes, fmt.Sprintf("witness without the database: %s (%s; a node that was off cannot form the cluster from it)", w.Name, w.DatabaseProblem))
	}
	return r
}

// repairShownFor is how long status mentions a repair.
const repairShownFor = 24 * time.Hour

// Remarks returns all remarks on a status: those on nodes, their stores, the witness, listeners and backups.
func (s Node) Remarks(now time.Time) Remarks {
	r := nodeRemarks(s.Nodes)
	r.Add(witnessRemarks(s.StoreWitness))
	r.Add(s.Listeners)
	for _, c := range s.Copies {
		name, h := cmp.Or(c.Name, fmt.Sprint("node ", c.Node)), c.Store // a damaged store has no node names
		switch h.Condition {
		case clusdb.StoreRebuilding:
			r.Problems = append(r.Problems, fmt.Sprintf(
				"store damaged: %s (%s; it serves no clients until it has rebuilt its store, and its resources keep running)", name, h.Cause))
		case clusdb.StoreFileDamaged:
			r.Problems = append(r.Problems, fmt.Sprintf(
				"database file damaged: %s (%s; do not stop this node before it has replaced the file: see its log)", name, h.Cause))
		case clusdb.StoreDisputed:
			r.Problems = append(r.Problems, fmt.Sprintf(
				"store disputed: %s (%s; start the nodes that are down, or rejoin the node with the wrong replica with clusd join --replace)", name, h.Cause))
		case clusdb.StoreIntact:
			if h.Cause != "" && now.Sub(h.Time) < repairShownFor {
				r.Notes = append(r.Notes, fmt.Sprintf(
					"store repaired: %s (at %s: %s; check its disk and memory)", name, h.Time.UTC().Format(time.RFC3339), h.Cause))
			}
		}
	}
	if s.NoRecipient {
		r.Notes = append(r.Notes, "no recovery recipient: backups lack the cluster's key "+
			"(a restore on new machines would need a copy of db.key: run clusctl backup recipient add)")
	}
	return r
}
