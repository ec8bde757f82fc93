package validate

import (
	"fmt"
	"strings"
	"time"
)

// This file has the checks that judge each node by itself.

// checkDisk compares the sync latency with the lease. A renewal needs no disk write, but the
// election of a new leader needs two in a row, and must end before the leases do.
func checkDisk(f *Facts, out *findings) string {
	const advice = "Put dir on a faster disk that applications do not share, or choose a more tolerant timing profile."
	var slowest time.Duration
	for n, d := range results(f, out, func(n *Node) Result[Disk] { return n.Disk }) {
		slowest = max(slowest, d.Median)
		measured := fmt.Sprintf("A sync in %s on %s takes %v, and at worst %v.", d.Dir, n.Name, round(d.Median), round(d.Worst))
		switch {
		case d.Stalled: // it is in the verdict
		case d.Median > f.Lease.Election:
			out.fail(n.Name, advice, "%s An election times out after %v, so the loss of the leader can outlast the lease of %v.",
				measured, round(f.Lease.Election), f.Lease.Length)
		case d.Median > f.Lease.Handover/2 || d.Worst > f.Lease.Election:
			out.warn(n.Name, advice, "%s The lease of %v allows %v for the two syncs of an election.", measured, f.Lease.Length, f.Lease.Handover)
		case d.Worst > 0:
			out.pass(n.Name, "%s", measured)
		}
	}
	return fmt.Sprintf("a sync takes up to %v; the lease is %v", round(slowest), f.Lease.Length)
}

func checkKerberos(f *Facts, out *findings) string {
	const advice = "Run clusd keytab check on the node, and follow its advice."
	var with, without []string
	for n, k := range results(f, out, func(n *Node) Result[Kerberos] { return n.Kerberos }) {
		switch {
		case k.Enabled:
			with = append(with, n.Name)
		case k.Required:
			out.fail(n.Name, "Export the keys to that file, or set auth.policy to negotiate.",
				"%s accepts only Kerberos, but has no keytab %s, so no client can log on.", n.Name, k.Keytab)
		default:
			without = append(without, n.Name)
		}
		for _, p := range k.Problems {
			if k.Required {
				out.fail(n.Name, advice, "Kerberos on %s: %s.", n.Name, p)
			} else {
				out.warn(n.Name, advice, "Kerberos on %s: %s.", n.Name, p)
			}
		}
		for _, note := range k.Notes {
			out.pass(n.Name, "%s: %s.", n.Name, note)
		}
	}
	if with == nil {
		return "no node uses Kerberos"
	}
	if without != nil {
		out.warn("", "Give every node a keytab and the same auth.policy.",
			"Kerberos is off on %s but on elsewhere, so logons fail when the cluster's address moves there.", strings.Join(without, ", "))
	}
	return "keytabs on " + plural(len(with), "node")
}

func checkPrograms(f *Facts, out *findings) string {
	const advice = "Install it on the node, or remove the node from the resource's possible owners."
	for n, p := range results(f, out, func(n *Node) Result[Programs] { return n.Programs }) {
		for _, l := range p.Lacks {
			if l.Type {
				out.warn(n.Name, advice, "Group %q cannot move to %s, which lacks the type of resource %q: %s.", l.Group, n.Name, l.Resource, l.Problem)
			} else {
				out.fail(n.Name, advice, "Resource %q of group %q would fail on %s: %s.", l.Resource, l.Group, n.Name, l.Problem)
			}
		}
		if p.More > 0 {
			out.fail(n.Name, "Fix the listed problems, and validate again.", "%s cannot start %s more.", n.Name, plural(p.More, "resource"))
		}
		for _, r := range p.Risks {
			out.warn(n.Name, r.Advice, "Resource %q of group %q is not ready to start on %s: %s.", r.Resource, r.Group, n.Name, r.Problem)
		}
		if more := p.AtRisk - len(p.Risks); more > 0 {
			out.warn(n.Name, "Fix the listed problems, and validate again.", "%s is not ready for %s more.", n.Name, plural(more, "resource"))
		}
		if good := p.Checked - p.AtRisk - p.Deferred - len(p.Lacks) - p.More; good > 0 {
			out.pass(n.Name, "%s has the types and programs of %s.", n.Name, plural(good, "resource"))
		}
		if p.Deferred > 0 {
			out.pass(n.Name, "Not checked on %s: the files of %s, which move with a disk or a checkpoint.", n.Name, plural(p.Deferred, "resource"))
		}
	}
	return "present on every possible owner"
}
