package postgres

import (
	"strings"
	"time"
)

// This file describes the states that a database has had. A restore in place, an upgrade, an undo
// and a forced promotion each end one state and begin the next.

// History is the output of control.ReadDatabaseHistory.
type History struct {
	States []DataState `json:"states"`          // the oldest first, so the present one is last
	Notes  []string    `json:"notes,omitempty"` // clauses that say what could not be read
}

// DataState is one state of a database, with all that is left of it.
type DataState struct {
	ID      string `json:"id"` // see StateID
	Present bool   `json:"present,omitempty"`
	Major   int    `json:"major,omitempty"`
	// Ended and EndedBy are zero for the present state, and if the cluster has no record of them.
	Ended   time.Time     `json:"ended,omitzero"`
	EndedBy ReplaceAction `json:"endedBy,omitempty"`

	Directories []KeptDirectory `json:"directories,omitempty"`
	Backups     int             `json:"backups,omitempty"`
	Earliest    time.Time       `json:"earliest,omitzero"` // to which its backups can be restored
}

// KeptDirectory is a data directory that does not have the present data.
type KeptDirectory struct {
	Node    string    `json:"node"`
	Path    string    `json:"path"`
	State   string    `json:"state"`            // the ID of its DataState
	Member  string    `json:"member,omitempty"` // its own ID
	Major   int       `json:"major,omitempty"`
	Written time.Time `json:"written,omitzero"` // when a server last used it
	Bytes   uint64    `json:"bytes,omitempty"`  // only in the answer to Undo

	// Fault is a clause that says why the database cannot return to it. Otherwise Complete says
	// that it is known to have every acknowledged commit of its state.
	Fault    string `json:"fault,omitempty"`
	Complete bool   `json:"complete,omitempty"`
}

const (
	stanzaPrefix = "clusd-"
	stateIDChars = 8
)

// StanzaOf names the series of backups of an epoch. Each epoch has its own, so no two databases
// share one, nor two timelines of the same number.
func StanzaOf(epoch string) string { return stanzaPrefix + epoch }

// EpochOf undoes StanzaOf.
func EpochOf(stanza string) string { return strings.TrimPrefix(stanza, stanzaPrefix) }

// StateID returns the name by which an administrator chooses the state of an epoch.
func StateID(epoch string) string { return epoch[:min(len(epoch), stateIDChars)] }

// Describe returns words such as "the data from before the upgrade of 2030-01-31 14:05:00 UTC".
func (s DataState) Describe() string {
	if s.EndedBy == "" {
		return "the data of the state " + s.ID
	}
	words := "the data from before the " + s.EndedBy.Noun()
	if !s.Ended.IsZero() {
		words += " of " + s.Ended.UTC().Format(time.DateTime+" MST")
	}
	return words
}
