package postgres

// This file has the requests by which clients manage an existing database.

// SettingsChange changes single entries of PropParameters and PropAccessRules, all or none.
type SettingsChange struct {
	Name  string   `json:"name"`            // of the clone
	Set   []string `json:"set,omitempty"`   // as NAME=VALUE
	Reset []string `json:"reset,omitempty"` // the names of settings that are set

	RemoveRules []string `json:"removeRules,omitempty"`
	AddRules    []string `json:"addRules,omitempty"` // they follow the other rules
	First       bool     `json:"first,omitempty"`    // they precede the others instead
}

// SettingsTrial asks a running instance whether it could use other values of PropParameters and
// PropAccessRules.
type SettingsTrial struct {
	Parameters []string `json:"parameters,omitempty"`
	Rules      []string `json:"rules,omitempty"`
}

// SettingsVerdict answers a SettingsTrial. It is zero if the server would accept all.
type SettingsVerdict struct {
	Refused string `json:"refused,omitempty"` // as in the finding SettingRefused
	Fault   string `json:"fault,omitempty"`   // why the trial had no outcome
}

// BackupPolicy says where and when a database is backed up. A zero field is not changed.
type BackupPolicy struct {
	Name           string     `json:"name"` // of the clone
	Repository     Repository `json:"repository,omitzero"`
	Schedule       string     `json:"schedule,omitempty"`
	FullSchedule   string     `json:"fullSchedule,omitempty"`
	VerifySchedule string     `json:"verifySchedule,omitempty"`
	Keep           uint32     `json:"keep,omitempty"`
	KeepTime       string     `json:"keepTime,omitempty"`

	Force bool `json:"force,omitempty"` // the proof may leave out the nodes that are down
	Off   bool `json:"off,omitempty"`   // the clone forgets its repository and the secrets
}

// BackupList describes the backups of a database. It is empty while backups are off.
type BackupList struct {
	Repository     string   `json:"repository,omitempty"`
	Schedule       string   `json:"schedule,omitempty"`
	FullSchedule   string   `json:"fullSchedule,omitempty"`
	VerifySchedule string   `json:"verifySchedule,omitempty"`
	Keep           uint32   `json:"keep,omitempty"`
	KeepTime       string   `json:"keepTime,omitempty"`
	Backups        []Backup `json:"backups"` // the oldest first
}

// BackupRequest begins a backup. Repeat it with the same Token while the answer is Pending.
type BackupRequest struct {
	Name  string `json:"name"`  // of the clone
	Token string `json:"token"` // see BackupCall
	Full  bool   `json:"full,omitempty"`
}
