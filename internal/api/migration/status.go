package migration

import (
	"fmt"
	"strings"
	"time"
)

// Status is what every front end shows about the migrations and saves of a group. It refers to
// nodes by name.
type Status struct {
	Migration *Progress `json:"migration,omitempty"`     // the one in progress
	Last      *Result   `json:"lastMigration,omitempty"` // the last one that has ended
}

// Progress describes a migration or a save that has not ended.
type Progress struct {
	Kind    Kind      `json:"kind,omitempty"` // unset while it waits for its turn
	Phase   Phase     `json:"phase"`
	From    string    `json:"from"`
	To      string    `json:"to,omitempty"` // unset for a save
	Percent uint32    `json:"percent"`      // of the memory that has been sent
	Since   time.Time `json:"since,omitzero"`
}

// Result says how a migration or a save has ended.
type Result struct {
	ID   string    `json:"id"`             // tells two results of a group apart
	Kind Kind      `json:"kind,omitempty"` // unset if it ended before its turn
	From string    `json:"from"`
	To   string    `json:"to,omitempty"` // unset for a save
	Time time.Time `json:"time,omitzero"`

	Failure   string `json:"failure,omitempty"` // the cause; "" after a success
	Cancelled bool   `json:"cancelled,omitempty"`
	Reboots   bool   `json:"reboots,omitempty"` // a guest has lost its memory
}

// Group is the Status of a group in a list.
type Group struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Status
}

// List answers a Query.
type List struct {
	Groups []Group `json:"groups"`
}

// Query selects groups that have a Status. It takes names or IDs, and the zero Query selects all.
type Query struct {
	Group    string `json:"group,omitempty"`
	Resource string `json:"resource,omitempty"` // its group
	From     string `json:"from,omitempty"`     // only migrations from this node
	To       string `json:"to,omitempty"`       // only migrations to this node
}

// ParseKind reads a kind that a user has given. "" is Best.
func ParseKind(text string) (Kind, error) {
	switch kind := Kind(text); kind {
	case Best, None, Quick, Live:
		return kind, nil
	}
	return Best, fmt.Errorf("migration takes live, quick or none, not %.40q", text)
}

// SaveKind returns the kind of a stop for a user's choice whether to save guests. Without a choice,
// their OfflineAction decides.
func SaveKind(save *bool) Kind {
	switch {
	case save == nil:
		return Best
	case *save:
		return Quick
	}
	return None
}

// title names a migration, or a save if it has no target.
func title(kind Kind, to string) string {
	if to == "" {
		return "save"
	}
	return strings.TrimSpace(string(kind) + " migration to " + to)
}

// String returns a phrase such as "live migration to NODE2: sending, 40%".
func (p *Progress) String() string {
	text := title(p.Kind, p.To) + ": " + string(p.Phase)
	switch {
	case p.Phase == Waiting:
		return text + " for its turn"
	case p.Phase == Sending && p.Percent > 0:
		return fmt.Sprintf("%s, %d%%", text, p.Percent)
	}
	return text
}

// Advances reports whether the cluster ends the migration by itself if that makes no progress. A
// wait then needs no time limit of its own. p may be nil.
func (p *Progress) Advances() bool { return p != nil && p.Phase != Aborting }

// Failed reports whether the migration has failed or was cancelled. r may be nil.
func (r *Result) Failed() bool { return r != nil && (r.Failure != "" || r.Cancelled) }

// String returns a phrase such as "live migration to NODE2 failed: CAUSE".
func (r *Result) String() string {
	text := title(r.Kind, r.To)
	switch {
	case r.Cancelled:
		text += " was cancelled"
	case r.Failure != "":
		text += " failed"
	default:
		return text + " completed"
	}
	if r.Reboots {
		text += ", and a guest has lost its memory"
	}
	return strings.TrimSuffix(text+": "+r.Failure, ": ")
}

// Verdict returns the predicate of a sentence about a group whose migration or save has Failed.
func (r *Result) Verdict() string {
	text := "did not migrate"
	switch {
	case r.Reboots:
		text = "has a guest that lost its memory"
	case r.To == "":
		text = "was not saved"
	}
	cause := r.Failure
	if r.Cancelled {
		cause = strings.TrimSuffix("the migration was cancelled: "+cause, ": ")
	}
	return text + ": " + cause
}
