package main

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"clusd/failover/query"
	"clusd/internal/output"
	"clusd/opnums/client"
)

// explanation is the cluster's answer to a why question, with names in place of IDs and numbers.
// why, show, status and --wait all print from it.
type explanation struct {
	Group       string     `json:"group"`
	State       string     `json:"stateName"`
	Owner       string     `json:"ownerName"`
	Since       string     `json:"since,omitempty"`
	Maintenance string     `json:"maintenance,omitempty"` // group or cluster
	Members     []member   `json:"members"`
	Decisions   []decision `json:"decisions"` // newest first
	BrokenRules []string   `json:"brokenRules,omitempty"`

	waits string // why the group has not started
}

// member is a resource of an explained group.
type member struct {
	Name        string   `json:"name"`
	ID          string   `json:"id"`
	State       string   `json:"state,omitempty"` // an earlier server reports only Failed
	Since       string   `json:"since,omitempty"`
	Blocked     string   `json:"cannotStop,omitempty"`
	Maintenance string   `json:"maintenance,omitempty"` // whose mode applies: resource, group or cluster
	Failure     *failure `json:"lastFailure,omitempty"`
}

// failure is the last failure of a resource.
type failure struct {
	Cause    string   `json:"cause"`
	Time     string   `json:"time,omitempty"`
	Node     string   `json:"node,omitempty"`
	Output   []string `json:"output,omitempty"`
	Retry    float64  `json:"retryWithinSeconds,omitempty"`
	Recovery string   `json:"recovery,omitempty"` // why there is no immediate restart or failover
	Limit    string   `json:"limit,omitempty"`    // the property whose threshold is used up

	at time.Time
}

// decision is a placement of a group, or the last action for one of its resources.
type decision struct {
	Time       string `json:"time,omitempty"`
	Resource   string `json:"resource,omitempty"`
	What       string `json:"what"`
	Cause      string `json:"cause"`
	Rule       string `json:"rule"`
	Considered string `json:"considered,omitempty"`

	at time.Time
}

// machineTime formats a time for JSON and YAML. It returns "" for the zero time.
func machineTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("2006-01-02T15:04:05.000Z07:00")
}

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
	x := &explanation{
		Group: cmp.Or(detail.Name, group), State: client.Groups.StateName(answer.State), Owner: n.node(answer.Owner), Since: machineTime(detail.Since),
		Members: []member{}, Decisions: []decision{}, waits: answer.Waits, Maintenance: detail.Maintenance,
		BrokenRules: detail.BrokenRules,
	}
	decided := func(at time.Time, resource string, d client.Decision) {
		x.Decisions = append(x.Decisions, decision{machineTime(at), resource, d.What, d.Reason.Cause, d.Reason.Rule, d.Reason.Considered, at})
	}
	for i := range detail.Members {
		m := &detail.Members[i]
		x.Members = append(x.Members, newMember(m, answer, n))
		if d, ok := answer.Resources[m.ID]; ok {
			decided(m.Decided, m.Name, d)
		}
	}
	for i, d := range answer.Why {
		var at time.Time
		if i < len(detail.Decisions) {
			at = detail.Decisions[i]
		}
		decided(at, "", d)
	}
	slices.SortStableFunc(x.Decisions, func(a, b decision) int { return b.at.Compare(a.at) })
	return x
}

func newMember(from *query.Member, answer *client.Answer, n *names) member {
	m := member{Name: from.Name, ID: from.ID, Since: machineTime(from.Since), Blocked: from.Blocked, Maintenance: from.Maintenance}
	if from.State != 0 {
		m.State = client.Resources.StateName(from.State)
	}
	now, failed := answer.Failed[from.ID]
	if from.Failure == nil && !failed {
		return m
	}
	last := cmp.Or(from.Failure, &query.LastFailure{Cause: cmp.Or(now.Text, now.Code.Name())})
	m.Failure = &failure{Time: machineTime(last.Time), Retry: math.Ceil(now.Again.Seconds()), at: last.Time}
	m.Failure.Recovery, m.Failure.Limit = from.Recovery, from.Limit
	m.Failure.Cause, m.Failure.Output = output.Split(last.Cause)
	if last.Node != 0 {
		m.Failure.Node = n.node(last.Node)
	}
	if failed {
		m.State = "Failed"
	}
	return m
}

// only returns the explanation without the members other than the one with that ID.
func (x *explanation) only(id string) *explanation {
	y := *x
	y.Members = slices.DeleteFunc(slices.Clone(x.Members), func(m member) bool { return m.ID != id })
	y.Decisions = slices.DeleteFunc(slices.Clone(x.Decisions), func(d decision) bool {
		return d.Resource != "" && (len(y.Members) == 0 || d.Resource != y.Members[0].Name)
	})
	return &y
}

// failed returns the members that are Failed now.
func (x *explanation) failed() []member {
	return slices.DeleteFunc(slices.Clone(x.Members), func(m member) bool { return m.State != "Failed" || m.Failure == nil })
}

// String returns the cause, followed by the place, the time and the next attempt.
func (f *failure) String() string {
	var notes []string
	if f.Node != "" {
		notes = append(notes, "on "+f.Node)
	}
	if !f.at.IsZero() {
		notes = append(notes, "at "+humanTime(f.at))
	}
	text := f.Cause
	if notes != nil {
		text += " (" + strings.Join(notes, " ") + ")"
	}
	return text + f.nextAttempt()
}

// nextAttempt returns a clause that says when the resource is started again, or "".
func (f *failure) nextAttempt() string {
	if f.Retry == 0 {
		return ""
	}
	return fmt.Sprintf(", next attempt within %.0f min", math.Ceil(f.Retry/60))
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
	if x.waits != "" {
		s.sentence("It does not start yet: %s.", x.waits)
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
		s.paragraph("  ", "    ", "More output: clusctl resource logs "+shellQuote(m.Name))
	}
	if m.Failure.Recovery != "" {
		s.paragraph("  ", "    ", "No immediate restart or failover: "+m.Failure.Recovery+".")
	}
	switch m.Failure.Limit {
	case "FailoverThreshold":
		s.paragraph("  ", "    ", "To allow more failovers: clusctl group set "+shellQuote(x.Group)+" FailoverThreshold=N")
	case "RestartThreshold":
		s.paragraph("  ", "    ", "To allow more restarts: clusctl resource set "+shellQuote(m.Name)+" RestartThreshold=N")
	}
}
