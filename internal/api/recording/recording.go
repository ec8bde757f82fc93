// Package recording has the types of the recording of clients' calls: its switch, the requests that
// collect it, and the file of clusctl windows report.
package recording

import "time"

// Limits of a recording.
const (
	DefaultDuration = time.Hour
	MaxDuration     = 24 * time.Hour // from the first start, whatever later starts ask for
	MaxBytes        = 64 << 20       // on each node
	PageBytes       = 512 << 10      // of a Page; in base64 it fits into an answer between nodes
)

// Setting is the switch that all nodes follow. It is zero until the first recording.
type Setting struct {
	Started time.Time `json:"started,omitzero"` // identifies the recording
	Until   time.Time `json:"until,omitzero"`
	Stopped bool      `json:"stopped,omitempty"` // set by a stop, so that it also holds on a node whose clock is behind
}

// Remaining returns how long the recording goes on after now, or 0 if it has ended.
func (s Setting) Remaining(now time.Time) time.Duration {
	if s.Stopped {
		return 0
	}
	return max(0, min(s.Until.Sub(now), s.Started.Add(MaxDuration).Sub(now), MaxDuration))
}

// StartRequest starts a recording, or sets a new end for the one that runs.
type StartRequest struct {
	Seconds uint32 `json:"seconds"`
}

// Status describes the latest recording.
type Status struct {
	Setting
	On    bool         `json:"on"`
	Nodes []NodeStatus `json:"nodes"`
}

// NodeStatus describes one node's part of the latest recording.
type NodeStatus struct {
	Node    string `json:"node"`
	State   State  `json:"state"`
	Calls   int64  `json:"calls"`
	Bytes   int64  `json:"bytes"`
	Problem string `json:"problem,omitempty"` // why calls are missing
}

// State says whether a node records.
type State string

// The states of a node.
const (
	On      State = "on"
	Off     State = "off"
	Full    State = "full"    // the node has reached MaxBytes
	Failed  State = "failed"  // the node cannot write its file
	Unknown State = "unknown" // the node is down, or too old to record
)

// Part selects what a PageRequest reads.
type Part string

// The parts that a node has.
const (
	Calls         Part = "calls"          // one Call on each line
	WindowsReport Part = "windows-report" // the JSON of clusd windows-report
)

// PageRequest asks for at most PageBytes of a part.
type PageRequest struct {
	Node    string    `json:"node"`
	Part    Part      `json:"part"`
	Started time.Time `json:"started,omitzero"` // of the recording whose calls are wanted
	Offset  int64     `json:"offset"`
}

// Page answers a PageRequest. Data is shorter than PageBytes only at the end of the part.
type Page struct {
	Data    []byte `json:"data,omitempty"`
	Problem string `json:"problem,omitempty"` // why the node has given no data
}

// QuestionKind is the Kind of a Question.
const QuestionKind = "recording"

// Question is what one node asks another. The answer is a Page if Page is set. Otherwise the node
// first follows the stored Setting, and answers with its NodeStatus.
type Question struct {
	Kind string       `json:"kind"`
	Page *PageRequest `json:"page,omitempty"`
}
