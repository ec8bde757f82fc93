package postgres

import (
	"encoding/json"
	"fmt"
	"strings"

	"clusd/internal/text/usertext"
)

// State says what an instance does.
type State string

// The states of an instance.
const (
	Primary    State = "primary"
	Streaming  State = "streaming"   // a standby that receives from the primary
	CatchingUp State = "catching up" // a standby that does not receive yet, although there is a primary
	Waiting    State = "waiting"     // a standby without a primary
	Starting   State = "starting"    // the server does not answer yet
	Empty      State = "empty"       // it has no data yet
	Copying    State = "copying"
	Rewinding  State = "rewinding"
	Broken     State = "broken" // Detail says why; the instance keeps trying
)

// Report is what an instance says of itself. It lasts until the instance stops or its node goes
// down.
type Report struct {
	State  State  `json:"state"`
	Detail string `json:"detail,omitempty"` // a clause: the cause, or the progress of a copy
	// Obstructed says that a standby has failed to reach or follow the primary. Detail says why.
	Obstructed bool `json:"obstructed,omitempty"`
	// Synchronous says that the record lists this standby, so it can take over.
	Synchronous bool `json:"synchronous,omitempty"`
	// Alone says that the record lists no standby of this primary. With Strict, its commits wait.
	Alone  bool `json:"alone,omitempty"`
	Strict bool `json:"strict,omitempty"`
	// LagBytes is the WAL that a streaming standby has not replayed. It is up to 5 s old.
	LagBytes       uint64 `json:"lagBytes,omitempty"`
	PendingRestart bool   `json:"pendingRestart,omitempty"` // a changed setting waits for a restart
	Kept           string `json:"kept,omitempty"`           // a directory with data that may exist nowhere else
	Earlier        bool   `json:"earlier,omitempty"`        // it is Empty, but has a directory with earlier data
	Run            string `json:"run,omitempty"`            // differs for each start of the server

	Authority string `json:"authority,omitempty"` // the certificate that signs the server's, as PEM
	Settings  string `json:"settings,omitempty"`  // the digest of the settings that it has judged
	Altered   string `json:"altered,omitempty"`   // the digest of what ALTER SYSTEM has set

	Findings []Finding `json:"findings,omitempty"` // sorted by kind
	Position *Position `json:"position,omitempty"` // set while the database has no primary
}

// LSN is a position in the write-ahead log (WAL).
type LSN uint64

// Point is the end of a complete record of the WAL. Timeline is 0 if it is unknown.
type Point struct {
	Timeline uint64 `json:"timeline"`
	LSN      LSN    `json:"lsn"`
}

// Position says where the WAL of a member ends. It was read after the primary of Term had stopped.
type Position struct {
	Member string `json:"member"` // the ID
	Epoch  string `json:"epoch"`
	Term   uint64 `json:"term"`
	Point
}

// ReportAttribute returns the name of the node attribute that holds the Report of an instance.
func ReportAttribute(clone string) string { return "postgresql-" + strings.ToLower(clone) }

// Encode returns the value of the attribute.
func (r Report) Encode() string {
	text, _ := json.Marshal(r) //nolint:errchkjson // all fields can be encoded
	return string(text)
}

// DecodeReport parses the value of the attribute. It returns nil if that is no report.
func DecodeReport(text string) *Report {
	var r Report
	if json.Unmarshal([]byte(text), &r) != nil || r.State == "" {
		return nil
	}
	return &r
}

// InSync reports whether the instance is a synchronous standby that streams, or a primary with one.
func (r Report) InSync() bool {
	return r.State == Streaming && r.Synchronous || r.State == Primary && !r.Alone
}

// Summary returns the report as one line without control characters, such as "streaming,
// synchronous, 16 KiB behind" or "copying: 40%".
func (r Report) Summary() string {
	words := []string{string(r.State)}
	switch {
	case r.Alone && r.Strict:
		words = append(words, "commits wait for a standby")
	case r.Alone:
		words = append(words, "no synchronous standby")
	case r.Synchronous:
		words = append(words, "synchronous")
	case r.State == Streaming:
		words = append(words, "not synchronous")
	}
	if r.State == Streaming && r.LagBytes > 0 {
		words = append(words, r.Lag()+" behind")
	}
	if r.PendingRestart {
		words = append(words, "restart pending")
	}
	line := strings.Join(words, ", ")
	if r.Detail != "" {
		line += ": " + r.Detail
	}
	return strings.Map(func(c rune) rune {
		if usertext.Unsafe(c) {
			return ' '
		}
		return c
	}, line)
}

// Lag returns LagBytes with a unit, rounded down. It returns "" unless the instance streams,
// because the lag is not known then.
func (r Report) Lag() string {
	if r.State != Streaming {
		return ""
	}
	n, units := r.LagBytes, []string{"B", "KiB", "MiB", "GiB"}
	for ; n >= 10<<10 && len(units) > 1; units = units[1:] {
		n >>= 10
	}
	return fmt.Sprintf("%d %s", n, units[0])
}

// Survey is what a node finds before a database is created.
type Survey struct {
	Major   int      `json:"major,omitempty"`   // of the programs that it would use
	Managed bool     `json:"managed,omitempty"` // the directory to adopt has belonged to a clone before
	Allow   []string `json:"allow,omitempty"`   // the networks that an earlier clone admitted to that directory
	Faults  []string `json:"faults,omitempty"`  // clauses that say why the node cannot run the database

	Unlogged     bool   `json:"unlogged,omitempty"`     // the directory to adopt has unlogged tables
	WALDirectory string `json:"walDirectory,omitempty"` // where its link pg_wal points

	AddressHolder string `json:"addressHolder,omitempty"` // the MAC of a machine with the address
}
