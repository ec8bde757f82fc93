package main

import (
	"maps"
	"slices"
	"time"

	"clusd/failover/query"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/wording"
	"clusd/opnums/client"
)

// explanation is the cluster's answer to a why question, with names in place of IDs and numbers.
// why, show, status and --wait all print from it.
type explanation wording.Explanation

type (
	member  = wording.Member
	failure = wording.Failure
)

// humanTime formats a time in this machine's time zone. It returns "" for the zero time.
func humanTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

// explain resolves the IDs in an answer about a group.
func explain(c *client.Client, group string, answer *client.Answer) (*explanation, error) {
	nodes, err := nodeNames(c)
	if err != nil {
		return nil, err
	}
	detail := answer.Detail
	if detail == nil {
		resources, err := resourceNames(c)
		if err != nil {
			return nil, err
		}
		detail = detailOf(answer, resources)
	}
	return newExplanation(group, answer, detail, &names{nodes: nodes}), nil
}

// detailOf derives what it can from the answer of an earlier server, which sends no detail.
func detailOf(answer *client.Answer, resources map[string]string) *query.Detail {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(answer.Resources)), maps.Keys(answer.Failed))
	slices.Sort(ids)
	d := &query.Detail{}
	for _, id := range slices.Compact(ids) {
		d.Members = append(d.Members, query.Member{ID: id, Name: nameOr(resources, id)})
	}
	return d
}

func newExplanation(group string, answer *client.Answer, detail *query.Detail, n *names) *explanation {
	return (*explanation)(wording.Explain(group, answer, detail, n.node))
}

// only returns the explanation without the members other than the one with that ID.
func (x *explanation) only(id string) *explanation {
	return (*explanation)((*wording.Explanation)(x).Only(id))
}

// writeTrouble writes what keeps the group from running: failures, maintenance mode, and what it
// waits for. With past, it includes failures that a resource has recovered from.
func (x *explanation) writeTrouble(s *screen, past bool) {
	for i := range x.Members {
		m := &x.Members[i]
		if m.Failure != nil && (m.State == "Failed" || past) {
			x.writeFailure(s, m)
		}
		if m.Blocked != "" {
			s.sentence("Resource %q cannot be stopped: %s.", m.Name, m.Blocked)
		}
		if m.Maintenance == query.InResource {
			s.sentence("Resource %q is in maintenance mode, so it is not checked or restarted.", m.Name)
		}
	}
	if x.Maintenance != "" {
		s.sentence("The %s is in maintenance mode, so nothing in it is checked, restarted or moved.", x.Maintenance)
	}
	if x.Waits != "" {
		s.sentence("It does not start yet: %s.", x.Waits)
	}
}

// writeFailure writes the last failure of a member, with its output and the end of its recovery.
func (x *explanation) writeFailure(s *screen, m *member) {
	verb := "failed"
	if m.State != "Failed" {
		verb = "last failed"
	}
	s.sentence("Resource %q %s: %s.", m.Name, verb, m.Failure)
	s.quote("  ", m.Failure.Output)
	if len(m.Failure.Output) > 0 {
		s.paragraph("  ", "    ", "More output: clusctl resource logs "+reason.ShellQuote(m.Name))
	}
	if m.Failure.Recovery != "" {
		s.paragraph("  ", "    ", "No immediate restart or failover: "+m.Failure.Recovery+".")
	}
	switch m.Failure.Limit {
	case "FailoverThreshold":
		s.paragraph("  ", "    ", "To allow more failovers: clusctl group set "+reason.ShellQuote(x.Group)+" FailoverThreshold=N")
	case "RestartThreshold":
		s.paragraph("  ", "    ", "To allow more restarts: clusctl resource set "+reason.ShellQuote(m.Name)+" RestartThreshold=N")
	}
}
