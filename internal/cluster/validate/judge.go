package validate

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"clusd/internal/api/report"
)

// Limits on the size of a report.
const (
	maxFindings = 100 // of one check
	maxMessage  = 600 // bytes
)

// check is one part of a report. run returns the summary that applies if it has found no problem.
type check struct {
	id, title string
	run       func(*Facts, *findings) string
}

// checks lists the checks in the order of the report.
var checks = []check{
	{"nodes", "Nodes", checkNodes},
	{"versions", "Versions", checkVersions},
	{"clocks", "Clocks", checkClocks},
	{"network", "Network paths and MTU", checkNetwork},
	{"ports", "Ports", checkPorts},
	{"names", "Name resolution", checkNames},
	{"disk", "Database disk", checkDisk},
	{"fencing", "Fencing", checkFencing},
	{"quorum", "Quorum and witness", checkQuorum},
	{"kerberos", "Kerberos", checkKerberos},
	{"programs", "Resource types and programs", checkPrograms},
	{"groups", "Groups and clones", checkGroups},
	{"claims", "Addresses, disks and services", checkClaims},
	{"backup", "Backups", checkBackup},
	{"limits", "Limits of the promises", checkLimits},
}

// Judge runs all checks on the facts.
func Judge(f *Facts) *report.Report {
	f.verdict = assess(f)
	return judge(f, checks)
}

func judge(f *Facts, list []check) *report.Report {
	r := &report.Report{Cluster: f.Cluster, Node: f.Coordinator, Time: f.Time, Status: report.Pass}
	for _, c := range list {
		var out findings
		showVerdict(f, c.id, &out)
		summary := c.run(f, &out)
		result := out.check(summary)
		result.ID, result.Title = c.id, c.title
		if result.Status.Rank() > r.Status.Rank() {
			r.Status = result.Status
		}
		r.Checks = append(r.Checks, result)
	}
	return r
}

// findings collects the findings of one check. A check without any is skipped.
type findings struct{ list []report.Finding }

func (o *findings) add(status report.Status, node, advice, format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if len(message) > maxMessage {
		message = strings.ToValidUTF8(message[:maxMessage], "") + "…"
	}
	o.list = append(o.list, report.Finding{Status: status, Node: node, Message: message, Advice: advice})
}

func (o *findings) pass(node, format string, args ...any) {
	o.add(report.Pass, node, "", format, args...)
}

func (o *findings) warn(node, advice, format string, args ...any) {
	o.add(report.Warning, node, advice, format, args...)
}

func (o *findings) fail(node, advice, format string, args ...any) {
	o.add(report.Error, node, advice, format, args...)
}

// check sorts and limits the findings, and derives the status and summary.
func (o *findings) check(summary string) report.Check {
	if len(o.list) == 0 {
		return report.Check{Status: report.Skipped, Summary: summary, Findings: []report.Finding{}}
	}
	slices.SortStableFunc(o.list, func(a, b report.Finding) int { return b.Status.Rank() - a.Status.Rank() })
	count := make(map[report.Status]int)
	for _, f := range o.list {
		count[f.Status]++
	}
	var problems []string
	for _, s := range []report.Status{report.Error, report.Warning} {
		if count[s] > 0 {
			problems = append(problems, plural(count[s], string(s)))
		}
	}
	if problems != nil {
		summary = strings.Join(problems, ", ")
	}
	if len(o.list) > maxFindings {
		summary += fmt.Sprintf(" (%d of %d findings are listed)", maxFindings, len(o.list))
		o.list = o.list[:maxFindings]
	}
	return report.Check{Status: o.list[0].Status, Summary: summary, Findings: o.list}
}

// results yields the nodes that have a value for a probe, and adds a warning for each node on which
// the probe has failed.
func results[T any](f *Facts, out *findings, of func(*Node) Result[T]) iter.Seq2[*Node, *T] {
	return func(yield func(*Node, *T) bool) {
		for i := range f.Nodes {
			n := &f.Nodes[i]
			r := of(n)
			if r.Err != "" {
				out.warn(n.Name, "Check the node's load and log, and validate again.", "%s could not be checked: %s.", n.Name, r.Err)
			}
			if r.Value != nil && !yield(n, r.Value) {
				return
			}
		}
	}
}

// answering yields the nodes that have sent their basic facts. checkNodes reports the others.
func (f *Facts) answering() iter.Seq2[*Node, *Basics] {
	return results(f, new(findings), func(n *Node) Result[Basics] { return n.Basics })
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
