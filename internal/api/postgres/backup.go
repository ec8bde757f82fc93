package postgres

import "time"

// BackupAction is what a BackupCall asks of a node.
type BackupAction string

// The type answers these actions for any repository, and an instance also for its own.
const (
	// WriteProof writes a file named after Token and Node. It refuses a pgBackRest that is missing or
	// too old, and a wrong passphrase. A running instance also refuses the repository of another
	// database.
	WriteProof BackupAction = "write-proof"
	// ReadProofs checks that the node sees the files that Nodes have written.
	ReadProofs   BackupAction = "read-proofs"
	RemoveProofs BackupAction = "remove-proofs"
	ListBackups  BackupAction = "list"
)

// Only the instance of the primary answers these. Repeat the call with the same Token while the
// answer is Pending.
const (
	BackUpNow BackupAction = "back-up"
	// FlushArchive makes every moment before the call one to which the database can be restored.
	FlushArchive BackupAction = "flush"
)

// BackupCallTime is the longest that a node takes to answer a BackupCall.
const BackupCallTime = 20 * time.Second

// BackupCall is the input of the control code by which the server asks one node about backups.
type BackupCall struct {
	Action BackupAction `json:"action"`
	// Repository is a result of ParseRepository. An instance takes its own if this is zero, and its
	// own keys if this has none and the same endpoint.
	Repository Repository `json:"repository,omitzero"`
	// User and BinDirectory are the properties of the clone. An instance takes its own.
	User         string `json:"user,omitempty"`
	BinDirectory string `json:"binDirectory,omitempty"`

	Token string   `json:"token,omitempty"` // up to 64 letters and digits, new for each operation
	Node  string   `json:"node,omitempty"`  // the name of the node that is asked
	Nodes []string `json:"nodes,omitempty"`
	Full  bool     `json:"full,omitempty"` // otherwise the schedule decides the kind of the backup
}

// BackupAnswer is the output of that code.
type BackupAnswer struct {
	Fault   string   `json:"fault,omitempty"` // a clause that says why the action has failed
	Pending bool     `json:"pending,omitempty"`
	Backups []Backup `json:"backups,omitempty"` // the oldest first; BackUpNow returns the new one
	// Encrypts answers WriteProof. It says that the node uses the Passphrase, which release 0.4.0 ignores.
	Encrypts bool `json:"encrypts,omitempty"`
}

// Backup is one backup in a repository.
type Backup struct {
	Label string `json:"label"`
	Kind  string `json:"kind"` // full, or incr for the changes since the last backup
	// Stanza is pgBackRest's name for a series of backups. Each epoch has its own.
	Stanza      string    `json:"stanza"`
	Major       int       `json:"major"`
	Began       time.Time `json:"began"`
	Ended       time.Time `json:"ended"`             // the earliest time to which it can be restored
	Bytes       uint64    `json:"bytes"`             // of the database
	StoredBytes uint64    `json:"storedBytes"`       // that it adds to the repository
	Damaged     bool      `json:"damaged,omitempty"` // it has pages with wrong checksums
	FirstWAL    string    `json:"firstWal"`
	EndLSN      LSN       `json:"endLsn,omitempty"` // the earliest position at which a restore from it can stop

	// The following fields have the results of the primary's last checks.

	Verified time.Time `json:"verified,omitzero"`  // when its files were last read back
	Unusable string    `json:"unusable,omitempty"` // a clause that says why it cannot be restored
	// MissingWAL is the first later file of WAL that is missing or damaged. A restore stops there.
	MissingWAL string `json:"missingWal,omitempty"`
}

// Fault says why the backup cannot be restored to the end of the archive, or returns "".
func (b Backup) Fault() string {
	if b.Unusable == "" && b.MissingWAL != "" {
		return "a restore stops at the WAL " + b.MissingWAL + ", which is missing or damaged"
	}
	return b.Unusable
}
