// Package wording turns the cluster's answers into words: why a group is where it is, and what a past
// decision was. clusctl, the HTTP API and event hooks share it, so that they say the same.
package wording

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"clusd/failover/query"
	"clusd/internal/api/migration"
	"clusd/internal/api/output"
	"clusd/opnums/client"
)

// Explanation is the cluster's answer to a why question, with names in place of IDs and numbers.
type Explanation struct {
	Group       string     `json:"group"`
	State       string     `json:"stateName"`
	Owner       string     `json:"ownerName"`
	Since       string     `json:"since,omitempty"`
	Maintenance string     `json:"maintenance,omitempty"` // group or cluster
	Members     []Member   `json:"members"`
	Decisions   []Decision `json:"decisions"` // newest first
	BrokenRules []string   `json:"brokenRules,omitempty"`

	NoFailoverLeft bool `json:"noFailoverLeft,omitempty"`

	Cutoff string `json:"cutoff,omitempty"`

	migration.Status // the caller of Explain sets it

	Waits string `json:"-"` // why the group has not started
}

// Member is a resource of an explained group.
type Member struct {
	Name        string   `json:"name"`
	ID          string   `json:"id"`
	State       string   `json:"state,omitempty"` // an earlier server reports only Failed
	Since       string   `json:"since,omitempty"`
	Blocked     string   `json:"cannotStop,omitempty"`
	Maintenance string   `json:"maintenance,omitempty"` // whose mode applies: resource, group or cluster
	Failure     *Failure `json:"lastFailure,omitempty"`

	Stop  *query.Stop `json:"stop,omitempty"`
	Saved bool        `json:"saved,omitempty"`
}

// Failure is the last failure of a resource.
type Failure struct {
	Cause    string   `json:"cause"`
	Time     string   `json:"time,omitempty"`
	Node     string   `json:"node,omitempty"`
	Output   []string `json:"output,omitempty"`
	Retry    float64  `json:"retryWithinSeconds,omitempty"`
	Recovery string   `json:"recovery,omitempty"` // why there is no immediate restart or failover
	Limit    string   `json:"limit,omitempty"`    // the property whose threshold is used up

	at time.Time
}

// Decision is a placement of a group, or the last action for one of its resources.
type Decision struct {
	Time       string `json:"time,omitempty"`
	Resource   string `json:"resource,omitempty"`
	What       string `json:"what"`
	Cause      string `json:"cause"`
	Rule       string `json:"rule"`
	Considered string `json:"considered,omitempty"`

	At time.Time `json:"-"`
}

// MachineTime formats a time for JSON and YAML. It returns "" for the zero time.
func MachineTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("2006-01-02T15:04:05.000Z07:00")
}

// Explain resolves the IDs in an answer about a group. node returns the name of a node.
func Explain(group string, answer *client.Answer, detail *query.Detail, node func(uint32) string) *Explanation {
	x := &Explanation{
		Group: cmp.Or(detail.Name, group), State: client.Groups.StateName(answer.State), Owner: node(answer.Owner), Since: MachineTime(detail.Since),
		Members: []Member{}, Decisions: []Decision{}, Waits: answer.Waits, Maintenance: detail.Maintenance,
		BrokenRules: detail.BrokenRules, Cutoff: detail.Cutoff, NoFailoverLeft: detail.NoFailoverLeft,
	}
	decided := func(at time.Time, resource string, d client.Decision) {
		x.Decisions = append(x.Decisions, Decision{MachineTime(at), resource, d.What, d.Reason.Cause, d.Reason.Rule, d.Reason.Considered, at})
	}
	for i := range detail.Members {
		m := &detail.Members[i]
		x.Members = append(x.Members, newMember(m, answer, node))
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
	slices.SortStableFunc(x.Decisions, func(a, b Decision) int { return b.At.Compare(a.At) })
	return x
}

func newMember(from *query.Member, answer *client.Answer, node func(uint32) string) Member {
	m := Member{Name: from.Name, ID: from.ID, Since: MachineTime(from.Since), Blocked: from.Blocked, Maintenance: from.Maintenance}
	m.Stop = from.Stop
	m.Saved = from.Saved
	if from.State != 0 {
		m.State = client.Resources.StateName(from.State)
	}
	now, failed := answer.Failed[from.ID]
	if from.Failure == nil && !failed {
		return m
	}
	last := cmp.Or(from.Failure, &query.LastFailure{Cause: cmp.Or(now.Text, now.Code.Name())})
	m.Failure = &Failure{Time: MachineTime(last.Time), Retry: math.Ceil(now.Again.Seconds()), at: last.Time}
	m.Failure.Recovery, m.Failure.Limit = from.Recovery, from.Limit
	m.Failure.Cause, m.Failure.Output = output.Split(last.Cause)
	if last.Node != 0 {
		m.Failure.Node = node(last.Node)
	}
	if failed {
		m.State = "Failed"
	}
	return m
}

// Only returns the explanation without the members other than the one with that ID.
func (x *Explanation) Only(id string) *Explanation {
	y := *x
	y.Members = slices.DeleteFunc(slices.Clone(x.Members), func(m Member) bool { return m.ID != id })
	y.Decisions = slices.DeleteFunc(slices.Clone(x.Decisions), func(d Decision) bool {
		return d.Resource != "" && (len(y.Members) == 0 || d.Resource != y.Members[0].Name)
	})
	return &y
}

// String returns the cause, followed by the place, the time and the next attempt.
func (f *Failure) String() string {
	var notes []string
	if f.Node != "" {
		notes = append(notes, "on "+f.Node)
	}
	if !f.at.IsZero() {
		notes = append(notes, "at "+f.at.Local().Format(time.DateTime))
	}
	text := f.Cause
	if notes != nil {
		text += " (" + strings.Join(notes, " ") + ")"
	}
	return text + f.nextAttempt()
}

// nextAttempt returns a clause that says when the resource is started again, or "".
func (f *Failure) nextAttempt() string {
	if f.Retry == 0 {
		return ""
	}
	return fmt.Sprintf(", next attempt within %.0f min", math.Ceil(f.Retry/60))
}

// Describe says in one line what a past decision was. group and resource are the names of the
// action's objects, and node returns the name of a node.
func Describe(a *client.Action, group, resource string, node func(uint32) string) string {
	switch {
	case a.Move != nil && a.Move.From == 0:
		return fmt.Sprintf("placed %s on %s", group, node(a.Move.To))
	case a.Move != nil:
		return fmt.Sprintf("moved %s from %s to %s (%s)", group, node(a.Move.From), node(a.Move.To), a.Move.Kind)
	case a.Text == "":
		return a.Kind + " " + cmp.Or(resource, group)
	case group == "" && a.Node != 0:
		return node(a.Node) + ": " + a.Text
	}
	return cmp.Or(group, "cluster") + ": " + a.Text
}
