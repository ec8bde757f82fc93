package rule

import (
	"encoding/json"
	"fmt"
	"strings"

	"clusd/internal/api/drbd"
)

// Standing is what the cluster knows of a copy's data.
type Standing string

// The standings.
const (
	Unknown  Standing = ""         // the record is younger than the data
	Current  Standing = "current"  // it has every write, unless its disk has dropped out since
	Unproven Standing = "unproven" // it was current, and then its disk dropped out or its node crashed
	Behind   Standing = "behind"   // it may lack writes, and DRBD knows which
	Lost     Standing = "lost"     // it must be copied in full
)

// Copy is the entry of one copy in a Record.
type Copy struct {
	Node     string   `json:"node"` // in lower case
	Standing Standing `json:"standing,omitempty"`
	// Stamp is a count that was on the device. A device with a lower one was rolled back.
	Stamp uint32 `json:"stamp,omitempty"`
	// Unverified says that the stamp could not rule out a rollback.
	Unverified bool `json:"unverified,omitempty"`
	// Given is NODE=DEVICE of a blank device that an administrator has named, until it has a stamp. The
	// node of a replaced copy still uses this entry for a moment, and may have the same path.
	Given string `json:"given,omitempty"`
}

// Give permits a node to overwrite a blank device.
func (c *Copy) Give(p drbd.Placement) { c.Given = strings.ToLower(p.Node) + "=" + p.Device }

// IsGiven reports whether a node may overwrite a blank device.
func (c *Copy) IsGiven(p drbd.Placement) bool { return c.Given == strings.ToLower(p.Node)+"="+p.Device }

// Record is what the cluster database holds for a replicated disk.
type Record struct {
	// Serial and Writer make each record differ from all others.
	Serial uint64  `json:"serial"`
	Writer int     `json:"writer"`
	Copies [2]Copy `json:"copies"`
	// Alone says that one copy is current, and that the copies are not connected.
	Alone bool `json:"alone,omitempty"`
	// Epoch rises when a copy is attached or is left alone. A connection belongs to one epoch.
	Epoch uint64 `json:"epoch,omitempty"`
	// Unformatted says that the disk is new, and has never been in use.
	Unformatted bool   `json:"unformatted,omitempty"`
	Chores      Chores `json:"chores,omitzero"`
}

// Chores is the work that is ordered for a disk. The rule does not read it, and an instance of 0.4.0
// deletes it.
type Chores struct {
	// FileSystemSize is the Size for which the file system has yet to grow, or 0.
	FileSystemSize uint64 `json:"fileSystemSize,omitempty"`
	// Ordered and Compared number the comparisons. One is due while Ordered is greater.
	Ordered  uint64 `json:"ordered,omitempty"`
	Compared uint64 `json:"compared,omitempty"`
	// Since is the Unix time of the end of the last comparison. Before the first one, it is the time
	// at which the schedule began.
	Since int64 `json:"since,omitempty"`
	// DifferingKiB is what a comparison has found, until an administrator has chosen a side. An
	// instance of 0.5.0 deletes it.
	DifferingKiB uint64 `json:"differingKiB,omitempty"`
}

// DecodeRecord parses a stored record. A missing one is "", and gives the zero Record.
func DecodeRecord(text string) (r Record, err error) {
	if text == "" {
		return r, nil
	}
	if err = json.Unmarshal([]byte(text), &r); err != nil {
		return r, fmt.Errorf("decode the record of the replicated disk: %w", err)
	}
	return r, nil
}

// Encode returns the stored form.
func (r *Record) Encode() string {
	text, _ := json.Marshal(r) //nolint:errchkjson // all fields can be encoded
	return string(text)
}

// Edited returns the text that the server stores for a record that it has changed. The new serial
// voids every swap that is under way.
func (r *Record) Edited() string {
	next := *r
	next.Serial++
	return next.Encode()
}
