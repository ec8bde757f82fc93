package drbd

import (
	"encoding/json"
	"fmt"
	"strings"
)

// State says what a copy is good for.
type State string

// The states.
const (
	Primary   State = "primary"   // it is in use
	UpToDate  State = "current"   // it has every write, and can take over
	Resyncing State = "resyncing" // it is unusable until the resync ends
	Stale     State = "behind"    // it may lack writes, and waits for a connection
	Waiting   State = "waiting"   // it may be current, but cannot prove that; or it is starting
	Broken    State = "broken"    // its device or DRBD does not work, or it has lost its data
)

// Report is what an online instance says of its copy.
type Report struct {
	State     State  `json:"state"`
	Detail    string `json:"detail,omitempty"` // a clause: the cause, or what the copy waits for
	Device    string `json:"device"`           // the backing device
	Connected bool   `json:"connected"`
	// Connecting says that the copy waits only for its connection to the other, which runs.
	Connecting bool `json:"connecting,omitempty"`
	// Percent and RemainingBytes give the progress while the state is Resyncing.
	Percent        int    `json:"percent,omitempty"`
	RemainingBytes uint64 `json:"remainingBytes,omitempty"`
}

// ReportAttribute returns the node attribute that holds the reports of a clone.
func ReportAttribute(clone string) string { return "copy-" + strings.ToLower(clone) }

// Encode returns the value of the attribute.
func (r *Report) Encode() string {
	text, _ := json.Marshal(r) //nolint:errchkjson // all fields can be encoded
	return string(text)
}

// DecodeReport returns the report in an attribute, or nil.
func DecodeReport(text string) *Report {
	var r Report
	if json.Unmarshal([]byte(text), &r) != nil || r.State == "" {
		return nil
	}
	return &r
}

// Usable reports whether the copy has every write. r may be nil.
func (r *Report) Usable() bool { return r != nil && (r.State == Primary || r.State == UpToDate) }

// Settles reports whether a copy that is not usable needs no choice of an administrator.
func (r *Report) Settles() bool {
	return r.State == Resyncing || (r.State == Stale || r.State == Waiting) && (r.Connected || r.Connecting)
}

// Summary describes the copy in a few words.
func (r *Report) Summary() string {
	text := string(r.State)
	switch {
	case r.State == Resyncing:
		text = fmt.Sprintf("resyncing, %d%% done, unusable until the end", r.Percent)
	case r.Usable() && !r.Connected:
		text += ", not connected"
	}
	if r.Detail != "" {
		text += ": " + r.Detail
	}
	return text
}
