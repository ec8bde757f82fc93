package postgres

// This file has the requests that replace all data of an existing database. The clone keeps its
// address, settings, secrets and authority.

// ReplaceAction is what a ReplaceRequest asks for.
type ReplaceAction string

// The actions.
const (
	RestoreInPlace ReplaceAction = "restore"  // from the database's own repository
	Upgrade        ReplaceAction = "upgrade"  // to a later major version
	Undo           ReplaceAction = "undo"     // return to a kept directory; during a replacement, like Cancel
	Cancel         ReplaceAction = "cancel"   // end a replacement that is under way
	Discard        ReplaceAction = "discard"  // delete the kept directories, and let earlier backups expire
	Recreate       ReplaceAction = "recreate" // let a database that has lost all data begin as at its creation
)

// These are no actions of an administrator's request.
const (
	ListKept        ReplaceAction = "list"      // asks an instance for its directories
	ForcedPromotion ReplaceAction = "promotion" // has ended a DataState
)

// Noun names an action in a sentence.
func (a ReplaceAction) Noun() string {
	if a == ForcedPromotion {
		return "forced promotion"
	}
	return string(a)
}

// EarlierData is the finding of a node that has the data from before a replacement, while the only
// node with the present data is away.
const EarlierData FindingKind = "database-has-earlier-data"

// NeedsRestore is the finding of a database that has had data, and has none on any node.
const NeedsRestore FindingKind = "database-needs-restore"

// ReplaceRequest is the input of control.ReplaceDatabase. Repeat it while the answer is Pending. Once
// the answer has Begun, send it to control.ReadReplacement instead.
type ReplaceRequest struct {
	Name   string        `json:"name"`  // of the clone
	Token  string        `json:"token"` // see BackupCall
	Action ReplaceAction `json:"action"`
	Time   string        `json:"time,omitempty"`  // of a restore; see ParseRestoreTarget
	State  string        `json:"state,omitempty"` // the DataState that a restore or an undo takes
	Major  int           `json:"major,omitempty"` // the version after an upgrade
	Force  bool          `json:"force,omitempty"`
	Check  bool          `json:"check,omitempty"` // make the checks, and change nothing
	// Basis is that of the answer to a check. If it is set, the request is refused unless the
	// database is still in the state that the check has described.
	Basis string `json:"basis,omitempty"`
}

// ReplaceAnswer is the output of control.ReplaceDatabase.
type ReplaceAnswer struct {
	Pending bool          `json:"pending,omitempty"`
	Begun   bool          `json:"begun,omitempty"`  // the cluster goes on without the client
	Fault   string        `json:"fault,omitempty"`  // a clause: why a replacement has failed after it began
	Detail  string        `json:"detail,omitempty"` // a clause: what was done, or would be
	Notes   []string      `json:"notes,omitempty"`  // clauses: what the administrator should know
	Action  ReplaceAction `json:"action,omitempty"` // what the request amounts to; an Undo may be a Cancel
	Basis   string        `json:"basis,omitempty"`  // see ReplaceRequest
}

// ReplaceFacts is what one instance answers to a ReplaceRequest. It changes nothing but for Discard.
type ReplaceFacts struct {
	Pending bool     `json:"pending,omitempty"`
	Fault   string   `json:"fault,omitempty"` // a clause: why the node cannot take part
	Notes   []string `json:"notes,omitempty"`
	Room    uint64   `json:"room,omitempty"` // the free bytes beside its data directory
	// Kept are the directories that Discard deletes, or the one to which Undo could return.
	Kept []string `json:"kept,omitempty"`
	// Directories answers ListKept and Undo.
	Directories []KeptDirectory `json:"directories,omitempty"`
	// KnowsStates says that the instance obeys the State of a request and an LSN, unlike release
	// 0.5.0.
	KnowsStates bool `json:"knowsStates,omitempty"`
	// Of the libraries of its present version, the version after an upgrade has Present and lacks
	// Missing.
	Present []string `json:"present,omitempty"`
	Missing []string `json:"missing,omitempty"`
}
