package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/api/output"
)

// restoreReport prints what a restore of the cluster does.
type restoreReport struct {
	w        io.Writer
	manifest *archive.Manifest
	restore  *clusdb.ClusterRestore
	options  clusdb.RestoreOptions
	full     bool // do not shorten lists
}

// maxListed is the length at which a list is shortened, except in a dry run.
const maxListed = 20

// line prints one line. Names come from the archive, so control characters are escaped.
func (p restoreReport) line(format string, args ...any) {
	fmt.Fprintln(p.w, output.Escape(fmt.Sprintf(format, args...)))
}

func (p restoreReport) shorten(list []string) []string {
	if p.full || len(list) <= maxListed {
		return list
	}
	return append(slices.Clip(list[:maxListed]), fmt.Sprintf("and %d more, which --dry-run lists", len(list)-maxListed))
}

var memberFates = map[clusdb.MemberFate]string{
	clusdb.MemberRestored:     "this node, and at first the only voter",
	clusdb.MemberFollows:      "remains a member",
	clusdb.MemberLeftOut:      "is evicted",
	clusdb.MemberStaysEvicted: "was evicted after the backup, and stays evicted",
	clusdb.MemberJoinedLater:  "is not in the backup, and must join again",
}

func (p restoreReport) printPlan() {
	m, r := p.manifest, p.restore
	p.line("backup of cluster %s, made by %s at %s (%s ago): change %d, %d groups, %d resources",
		m.Cluster, m.Node, m.Time.UTC().Format(time.RFC3339), time.Since(m.Time).Round(time.Second), m.Index, m.Groups, m.Resources)
	if m.Local {
		p.line("it was made without quorum, so it may lack changes from before that time")
	}
	if p.options.NewIdentity {
		p.line("it is NOT authenticated; the cluster gets a new ID, certificate authority and key")
		p.line("secrets that are lost: %s", strings.Join(append([]string{"certificates"}, p.shorten(r.Lost)...), ", "))
	} else {
		p.line("it is authenticated by the key with the fingerprint %s", m.KeyFingerprint)
	}
	if r.OldKey {
		p.line("%s", oldKeyWarning)
		p.line("the cluster keeps its present keys and gets a new cluster.crt, but passwords and secrets get their old values")
	}
	p.line("members:")
	for _, member := range r.Members {
		name := member.Name
		if member.Witness {
			name += " (witness)"
		}
		p.line("  %s: %s", name, memberFates[member.Fate])
	}
	p.printDifferences()
	if online := strings.Join(p.shorten(r.Online), ", "); p.options.Start && online != "" {
		p.line("groups that will start: %s", online)
	} else if online != "" {
		p.line("groups that were online, and will be offline (--start starts them): %s", online)
	}
}

func (p restoreReport) printDifferences() {
	r := p.restore
	switch {
	case r.LocalProblem != nil:
		p.line("the database of this node cannot be compared: %v", r.LocalProblem)
	case !r.HasLocal:
		p.line("this machine has no database to compare")
	case len(r.Differences) == 0:
		p.line("the database of this node has the same configuration")
	default:
		p.line("changes to the database of this node:")
	}
	if !r.HasLocal && p.count(clusdb.MemberFollows) > 0 {
		p.line("evictions after the backup are unknown here: name those members with --evict")
	}
	var lines []string
	for _, d := range r.Differences {
		switch {
		case d.Added:
			lines = append(lines, fmt.Sprintf("add %s %q", d.Kind, d.Name))
		case d.Removed:
			lines = append(lines, fmt.Sprintf("remove %s %q", d.Kind, d.Name))
		default:
			lines = append(lines, fmt.Sprintf("change %s %q: %s", d.Kind, d.Name, strings.Join(p.shorten(d.Values), ", ")))
		}
	}
	for _, text := range p.shorten(lines) {
		p.line("  %s", text)
	}
}

func (p restoreReport) count(fate clusdb.MemberFate) (n int) {
	for _, m := range p.restore.Members {
		if m.Fate == fate {
			n++
		}
	}
	return n
}

func (p restoreReport) printResult(c *config.Config, configPath string, done clusdb.Restored) {
	p.line("restored cluster %s on %s, in epoch %d", p.manifest.Cluster, c.NodeName, clusdb.EpochGeneration(p.restore.Epoch))
	if done.Aside != "" {
		p.line("the old database is in %s", done.Aside)
	}
	p.line("next, on this node: %s", nextSteps(c, configPath))
	follow, later := p.count(clusdb.MemberFollows), p.count(clusdb.MemberJoinedLater)
	if follow+later > 0 && !p.options.NewIdentity {
		p.line("then start each other machine that still has its database with: clusd run --prevent-quorum")
	}
	if follow > 0 {
		p.line("for bare machines, run here: clusd token create --count %d", follow)
		p.line("and on each: clusd join %s --replace --node NAME --addr ADDRESS", c.NodeAddress)
	}
	if later > 0 {
		p.line("a node that is not in the backup stops, and can then join with a token")
	}
	if !p.options.Start && len(p.restore.Online) > 0 {
		p.line("check the disks and addresses of each group, and start it with: clusctl group online NAME")
	}
}

const oldKeyWarning = "a rotation has replaced the key of this backup: whoever has the old key can forge one, so use only a file that you trust"
