// Package quorumsetup has the control codes with which clusctl shows, sets and removes a witness on
// storage, and the rule that fits the cluster's timing to a store. Inputs and outputs are JSON.
package quorumsetup

import (
	"time"

	"clusd/internal/api/location"
)

// Request makes a store the witness, or removes the witness.
type Request struct {
	Type         string            `json:"type,omitempty"`       // of the resource
	Properties   map[string]string `json:"properties,omitempty"` // private properties, with the credentials
	Remove       bool              `json:"remove,omitempty"`     // remove the witness and its resource instead
	AdjustTiming bool              `json:"adjustTiming,omitempty"`
	DryRun       bool              `json:"dryRun,omitempty"` // only test the store
}

// Result is the outcome of a Request. A refusal is part of it, because a status could not name the
// cause.
type Result struct {
	Resource string  `json:"resource,omitempty"` // the resource that was made the witness, or was removed
	Nodes    []Probe `json:"nodes,omitempty"`
	Timing   string  `json:"timing,omitempty"`  // the change of the timing that the store needs
	TooSlow  bool    `json:"tooSlow,omitempty"` // only the lack of AdjustTiming caused the refusal
	Votes    bool    `json:"votes,omitempty"`
	Refusal  string  `json:"refusal,omitempty"`

	Flaws []location.Flaw `json:"flaws,omitempty"` // those that have caused no refusal
}

// PendingAdvice follows a warning that the votes have not settled.
const PendingAdvice = "keep the nodes and the witness running until clusctl quorum shows the new votes"

// PendingWarning returns the warning for changes of votes that a command has waited for in vain.
func PendingWarning(pending string) string {
	return "the votes have not settled: " + pending + "; " + PendingAdvice
}

// Probe is the result of one node's access to the store.
type Probe struct {
	Node    string        `json:"node"`
	Latency time.Duration `json:"latency"`
	Error   string        `json:"error,omitempty"`
}

// State describes the witness. It is the zero value if the cluster has none.
type State struct {
	Store   string  `json:"store"`          // the address, without credentials
	Host    string  `json:"host,omitempty"` // in place of Store: the name of a witness machine
	Healthy bool    `json:"healthy"`
	Votes   bool    `json:"votes"`
	Problem string  `json:"problem,omitempty"`
	Nodes   []Probe `json:"nodes,omitempty"`

	Expires time.Time       `json:"expires,omitzero"` // the end of the credentials, if they state one
	Flaws   []location.Flaw `json:"flaws,omitempty"`
}
