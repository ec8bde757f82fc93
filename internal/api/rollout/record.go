// Package rollout defines the record of an unfinished cluster update. clusctl writes it, and the
// server reads it for status.
package rollout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/text/printable"
)

// The place of the record in the registry.
const (
	Key   = "ClusterUpdate"
	Value = "Progress"
)

// Step is how far the update of one node has got.
type Step string

// The steps, in order.
const (
	StepCheck   Step = ""        // the node is untouched
	StepDrain   Step = "drain"   // it may be paused, and the command has never started
	StepCommand Step = "command" // the command may have started, and has not succeeded
	StepReturn  Step = "return"  // the command has succeeded
	StepResume  Step = "resume"  // the node is back
	StepVerify  Step = "verify"  // it needs no further request
)

var stepTexts = map[Step]string{
	StepCheck:   "is next",
	StepDrain:   "may be paused",
	StepCommand: "was left paused, and its command has not succeeded",
	StepReturn:  "was left paused after its command",
	StepResume:  "is back, and may be paused",
	StepVerify:  "is back",
}

// Record is the stored state of an update. It omits the command, which may contain secrets.
type Record struct {
	Began   time.Time `json:"began"`
	Token   string    `json:"token,omitempty"` // empty if no process owns the record
	Owner   string    `json:"owner,omitempty"`
	Done    []string  `json:"done"`
	Left    []string  `json:"left"`
	Current Progress  `json:"current"` // of Left[0]
}

// Progress is the state of the node that is being updated.
type Progress struct {
	Step      Step      `json:"step"`
	WasPaused bool      `json:"wasPaused,omitempty"` // by an administrator
	CameUp    time.Time `json:"cameUp,omitzero"`     // the node's last arrival before the command
	WentDown  bool      `json:"wentDown,omitempty"`  // since the command started
}

// Parse decodes a stored record.
func Parse(data []byte) (Record, error) {
	var r Record
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{}, err
	}
	if at := r.Current.Step; stepTexts[at] == "" || at != StepCheck && len(r.Left) == 0 {
		return Record{}, fmt.Errorf("unexpected step %q", at)
	}
	return r, nil
}

func (r *Record) String() string {
	text := "begun " + r.Began.Format("2006-01-02 15:04 MST") + "; updated: " + cmp.Or(strings.Join(r.Done, ", "), "none")
	if len(r.Left) > 0 {
		text += "; " + r.Left[0] + " " + stepTexts[r.Current.Step]
	}
	return printable.String(text)
}

// DropEvicted forgets the nodes that are no longer members.
func (r *Record) DropEvicted(members []string) {
	evicted := func(node string) bool { return !slices.Contains(members, node) }
	if len(r.Left) > 0 && evicted(r.Left[0]) {
		r.Current = Progress{}
	}
	r.Left = slices.DeleteFunc(r.Left, evicted)
}
