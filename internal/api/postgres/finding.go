package postgres

// Finding is a trouble of an instance that does not change its State. `clusctl status` shows it.
type Finding struct {
	Kind   FindingKind `json:"kind"`
	Detail string      `json:"detail"`           // a clause: what is wrong, and its cause
	Advice string      `json:"advice,omitempty"` // a clause: what an administrator can do
}

// FindingKind is the stable name of a kind of Finding. docs/reference/health.md lists them.
type FindingKind string

// The kinds of findings.
const (
	NoCommits          FindingKind = "database-not-committing" // for a cause that no restart cures
	Busy               FindingKind = "database-busy"           // no free connection, or a slow disk
	PrimaryUnreachable FindingKind = "primary-unreachable"     // a standby cannot connect to it
	ForeignStream      FindingKind = "foreign-stream"          // a replica uses the name of a member
	CommitsMissing     FindingKind = "commits-missing"         // a kept directory has WAL that the primary has lost
	ArchiveFailing     FindingKind = "archive-failing"
	ArchiveSlow        FindingKind = "archive-slow"
	BackupFailing      FindingKind = "database-backup-failing"
	BackupOld          FindingKind = "database-backup-old"
	SettingIgnored     FindingKind = "setting-ignored"     // clusd overrides it
	SettingRefused     FindingKind = "setting-refused"     // left out or rolled back
	SettingsDiffer     FindingKind = "settings-differ"     // ALTER SYSTEM has changed one node
	ApplicationMissing FindingKind = "application-missing" // its database or role cannot be created
	TLSFailing         FindingKind = "database-tls-failing"
	LowSpace           FindingKind = "database-disk-low"
	DiskFull           FindingKind = "database-disk-full"
	WALRetained        FindingKind = "wal-retained"        // by a slot that nobody reads
	Unsupported        FindingKind = "unsupported-feature" // it would not survive a failover
	MissingOnNode      FindingKind = "missing-on-node"     // a locale or a library of the database
	DataDamaged        FindingKind = "data-damaged"
	CollationChanged   FindingKind = "collation-changed" // the node's library sorts otherwise than the indexes
	SubscriptionOff    FindingKind = "subscription-disabled"
)
