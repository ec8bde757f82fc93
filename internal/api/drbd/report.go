package drbd

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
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

	// Size is the bytes of data that the device has. It is 0 unless the device is attached, and in
	// each report of 0.4.0.
	Size uint64 `json:"size,omitempty"`
	// Incomplete says that the copy has no data of any one moment, so not even force can promote it.
	Incomplete bool `json:"incomplete,omitempty"`
	// Unfilled says that the copy waits for a resync of most of its data.
	Unfilled bool `json:"unfilled,omitempty"`
	// Unclaimed says that the device looks blank, and that nothing proves that it was given to clusd.
	Unclaimed bool `json:"unclaimed,omitempty"`
	// LaterDevices is the value of Devices under which the copy has run last, if the cluster has
	// another value and no record. The copy is then not attached.
	LaterDevices []string `json:"laterDevices,omitempty"`
	// StampedDevices is the value of Devices in the copy's stamp, while the cluster has no record.
	StampedDevices []string `json:"stampedDevices,omitempty"`

	// ReadError is a clause that names the place at which the device cannot be read.
	ReadError string `json:"readError,omitempty"`
	// Apart says why a current copy does not connect to the other at present.
	Apart Separation `json:"apart,omitempty"`

	// Growth is the present step of a growth, and GrowthError says why that step has failed.
	Growth      GrowthStep `json:"growth,omitempty"`
	GrowthError string     `json:"growthError,omitempty"`

	// Comparison is the present step of a comparison.
	Comparison ComparisonStep `json:"comparison,omitempty"`
	// Compared is the number of the last comparison that has ended, and ComparedAt its end.
	Compared   uint64    `json:"compared,omitempty"`
	ComparedAt time.Time `json:"comparedAt,omitzero"`
	// DifferingBytes counts the blocks in which a comparison has found the copies to differ.
	DifferingBytes uint64 `json:"differingBytes,omitempty"`
}

// Separation is a reason for which a current copy stays away from the other.
type Separation string

// The reasons.
const (
	ApartToGrow      Separation = "growth"      // until both copies have the new size
	ApartToRead      Separation = "reading"     // until it has read its whole device without an error
	ApartToChoose    Separation = "difference"  // until an administrator lets it overwrite the differing blocks
	ApartInterrupted Separation = "interrupted" // for a while, after resyncs that have not finished
	ApartStalled     Separation = "stalled"     // for a while, after a resync that did not advance
)

// GrowthStep is a step of a growth. Only the primary reports the last two.
type GrowthStep string

// The steps.
const (
	GrowsDevice     GrowthStep = "device"
	AwaitsMount     GrowthStep = "mount" // a file system grows only while it is mounted
	GrowsFileSystem GrowthStep = "file-system"
)

// ComparisonStep is a step of a comparison.
type ComparisonStep string

// The steps. Each copy first reads its device, because DRBD detaches a device that it cannot read.
const (
	ComparisonWaits ComparisonStep = "waiting" // until both copies are current and connected
	ComparisonReads ComparisonStep = "reading"
	ComparisonReady ComparisonStep = "ready"
	ComparisonRuns  ComparisonStep = "comparing"
)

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
