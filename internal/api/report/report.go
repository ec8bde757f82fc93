// Package report defines the result of a cluster validation. The server and its clients share it,
// so it depends on nothing else.
package report

import (
	"fmt"
	"time"
)

// Status is the outcome of a finding, a check or a whole report.
type Status string

// The outcomes, from the best to the worst.
const (
	Skipped Status = "skipped" // the check does not apply
	Pass    Status = "pass"
	Warning Status = "warning" // the cluster works, but is at risk or could not be checked fully
	Error   Status = "error"   // something does not work, or will not work after a failover
)

// Rank orders statuses: a worse status has a higher rank.
func (s Status) Rank() int {
	switch s {
	case Skipped:
		return 0
	case Pass:
		return 1
	case Warning:
		return 2
	case Error:
	}
	return 3
}

// Report is the result of one validation.
type Report struct {
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"` // the node that ran the validation
	Time    time.Time `json:"time"`
	Seconds float64   `json:"seconds"`
	Status  Status    `json:"status"` // the worst of the checks
	Checks  []Check   `json:"checks"`
}

// Check is the result of one check across all nodes.
type Check struct {
	ID       string    `json:"id"` // stable, for scripts
	Title    string    `json:"title"`
	Status   Status    `json:"status"` // the worst of the findings
	Summary  string    `json:"summary"`
	Findings []Finding `json:"findings"` // the worst first; never nil
}

// Finding is a problem or, with the status Pass, a measurement.
type Finding struct {
	Status  Status `json:"status"`
	Node    string `json:"node,omitempty"` // the node that it concerns, if there is just one
	Message string `json:"message"`
	Advice  string `json:"advice,omitempty"` // what to do; set for every warning and error
}

// Verdict counts the checks by their status, in one line.
func (r *Report) Verdict() string {
	count := make(map[Status]int)
	for _, c := range r.Checks {
		count[c.Status]++
	}
	return fmt.Sprintf("checks: %d failed, %d with warnings, %d passed, %d skipped", count[Error], count[Warning], count[Pass], count[Skipped])
}
