package validate

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// This file has the checks of the cluster as a whole.

func checkNodes(f *Facts, out *findings) string {
	for i := range f.Nodes {
		switch n := &f.Nodes[i]; {
		case !n.Up && f.hasProblem(n.Name):
		case !n.Up: // since the snapshot
			out.fail(n.Name, "Start clusd on it, or evict it if it will not return.", "%s is down, and was not checked.", n.Name)
		case n.Old:
			out.warn(n.Name, "Upgrade it, and validate again.", "%s runs a version without validation, and was not checked.", n.Name)
		case n.Basics.Value == nil:
			out.warn(n.Name, "Check the node's load and log, and validate again.", "%s is up, but was not checked: %s.", n.Name, n.Basics.Err)
		default:
			out.pass(n.Name, "%s is up and answers.", n.Name)
		}
	}
	return plural(len(f.Nodes), "node") + " up"
}

func checkVersions(f *Facts, out *findings) string {
	nodes := map[string][]string{} // by version
	for i := range f.Nodes {
		if n := &f.Nodes[i]; n.Old {
			nodes["an older version"] = append(nodes["an older version"], n.Name)
		} else if b := n.Basics.Value; b != nil {
			nodes["clusd "+b.Version] = append(nodes["clusd "+b.Version], n.Name)
		}
	}
	var parts []string
	for _, v := range slices.Sorted(maps.Keys(nodes)) {
		parts = append(parts, v+" on "+strings.Join(nodes[v], ", "))
	}
	switch len(parts) {
	case 0:
		return "no node has answered"
	case 1:
		out.pass("", "All nodes that answer run the same version: %s.", parts[0])
	default:
		out.warn("", "Finish the upgrade: install the same version on each node, and run systemctl reload clusd.",
			"The nodes run different versions: %s.", strings.Join(parts, "; "))
	}
	return slices.Sorted(maps.Keys(nodes))[0]
}

// Limits on the difference between two clocks.
const (
	clockWarning = time.Second     // logs and the history become hard to follow
	clockError   = 5 * time.Minute // Kerberos refuses tickets
)

// checkClocks compares the clocks that are furthest apart. It reports only a difference that the
// uncertainty of the measurement cannot explain.
func checkClocks(f *Facts, out *findings) string {
	if len(f.Nodes) == 1 {
		return "there is only one node"
	}
	var ahead, behind string
	var latest, earliest time.Duration
	for n, c := range results(f, out, func(n *Node) Result[Clock] { return n.Clock }) {
		if least := c.Offset - c.Uncertainty; ahead == "" || least > latest {
			ahead, latest = n.Name, least
		}
		if most := c.Offset + c.Uncertainty; behind == "" || most < earliest {
			behind, earliest = n.Name, most
		}
		if n.Name != f.Coordinator {
			out.pass(n.Name, "%s differs from %s by %v ± %v.", n.Name, f.Coordinator, round(c.Offset), round(c.Uncertainty))
		}
	}
	const advice = "Synchronize all nodes with the same NTP servers; chronyc tracking shows the state."
	switch apart := latest - earliest; {
	case apart > clockError:
		out.fail("", advice, "The clock of %s is %v ahead of %s. Kerberos allows %v.", ahead, round(apart), behind, clockError)
	case apart > clockWarning:
		out.warn("", advice, "The clock of %s is %v ahead of %s, so their logs do not line up.", ahead, round(apart), behind)
	case len(out.list) == 0:
		return "no other node has answered"
	}
	return fmt.Sprintf("within %v of each other", clockWarning)
}

// round keeps about three digits of a duration.
func round(d time.Duration) time.Duration {
	unit := time.Microsecond
	for d.Abs()/1000 >= unit && unit < time.Second {
		unit *= 10
	}
	return d.Round(unit)
}

func checkFencing(f *Facts, out *findings) string {
	if len(f.Nodes) == 1 {
		return "there is only one node"
	}
	checkDevices(f, out)
	covered := 0
	for n, b := range f.answering() {
		if len(n.FenceDevices) > 0 {
			covered++
			out.pass(n.Name, "%s can be switched off by %s.", n.Name, strings.Join(n.FenceDevices, ", "))
		}
		switch {
		case !b.Unfenced:
			out.pass(n.Name, "%s resets itself if it cannot stop its resources in time.", n.Name)
		case len(n.FenceDevices) == 0:
			out.warn(n.Name, "Set fence.watchdog in its clusd.yaml and reload clusd, or add a fencing device for it.",
				"%s is unfenced. If it hangs, its shared disks and groups with WaitForPowerOff do not fail over, "+
					"and its other resources may run twice. So may a resource whose stop outlasts the wait of a takeover.", n.Name)
		}
		if b.NoCgroups {
			out.warn(n.Name, "Run clusd as a systemd service on a machine with cgroup v2.",
				"%s runs resources without cgroups, so a short loss of its lease kills them instead of suspending them.", n.Name)
		}
	}
	if covered > 0 {
		return fmt.Sprintf("every node is fenced, %d of them by a device", covered)
	}
	return "every node fences itself"
}

func checkQuorum(f *Facts, out *findings) string {
	if f.Witness != nil {
		checkWitness(f, out)
	}
	var needed []string
	for _, s := range f.verdict.Survives {
		if !s.OK {
			needed = append(needed, s.Node)
		}
	}
	advice := "Start the nodes that are down, and give a vote to each node whose NodeWeight is 0."
	switch {
	case needed == nil:
		out.pass("", "The cluster keeps quorum if any one node is lost.")
		return "kept if any one node is lost"
	case len(f.Nodes) == 1:
		advice = "Add two nodes, or one node and a witness."
	case f.Witness == nil && len(f.Nodes) == 2:
		advice = "Add a witness or a third node."
	case f.Witness != nil:
		advice = "Make sure that all nodes and the witness are up and have a vote; clusctl quorum shows them."
	}
	out.warn("", advice, "The loss of one node can stop the cluster. Its quorum needs %s.", some(needed))
	return ""
}

// checkWitness adds the measurements of a witness, and the faults that the verdict lacks: a witness
// machine that does not answer, and a store that not all nodes have tried yet.
func checkWitness(f *Facts, out *findings) {
	w := f.Witness
	if f.Health.Witness.Problem != "" {
		return
	}
	if w.Problem != "" {
		out.fail("", "Make the witness reachable from every node, or replace it; clusctl quorum shows its state.",
			"The witness %s does not work: %s.", w.Name, w.Problem)
		return
	}
	out.pass("", "The witness %s works.", w.Name)
	if !w.Expires.IsZero() {
		out.pass("", "Its credentials are valid until %s.", w.Expires.UTC().Format(time.RFC3339))
	}
	for _, l := range w.Latencies {
		if l.Time > w.Budget {
			out.warn(l.Node, "If this persists, use faster storage for the witness.",
				"%s took %v to read the witness, but the lease allows for %v. The loss of the leader could interrupt groups on other nodes.",
				l.Node, round(l.Time), w.Budget)
		} else {
			out.pass(l.Node, "%s reads the witness in %v.", l.Node, round(l.Time))
		}
	}
}

// firstBackupWithin is how long after its start a node may be without a scheduled backup.
const firstBackupWithin = 20 * time.Minute

func checkBackup(f *Facts, out *findings) string {
	const advice = "Look for \"the scheduled backup failed\" in its log, and check the space and permissions of backup.dir."
	var newest *time.Duration
	scheduled := false
	for n, b := range f.answering() {
		scheduled = scheduled || b.BackupEvery > 0
		starting := b.Uptime < firstBackupWithin
		switch age := b.BackupAge; {
		case b.BackupEvery == 0:
		case age == nil && starting:
			out.pass(n.Name, "%s has just started, and makes its first backup within minutes.", n.Name)
		case age == nil:
			out.fail(n.Name, advice, "%s has made no scheduled backup.", n.Name)
		case *age > 2*b.BackupEvery:
			out.warn(n.Name, advice, "The last backup of %s is %v old, although one is due every %v.", n.Name, age.Round(time.Second), b.BackupEvery)
		default:
			out.pass(n.Name, "The last backup of %s is %v old.", n.Name, age.Round(time.Second))
			if newest == nil || *age < *newest {
				newest = age
			}
		}
	}
	if !scheduled {
		out.warn("", "Set backup.every in clusd.yaml, unless another tool backs up the cluster.", "No node makes scheduled backups.")
	}
	if newest == nil {
		return "the first backup is due"
	}
	return fmt.Sprintf("the newest is %v old", newest.Round(time.Second))
}
