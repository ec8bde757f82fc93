package query

import "time"

// Detail describes a group and its resources in the answer to a why question. Its times are wall
// times, and are zero if they are unknown.
type Detail struct {
	Name  string    `json:"name"`
	Since time.Time `json:"since,omitzero"` // when the group's state last changed
	// Busy means that the group is moving, waits to start, or has a resource that is starting or
	// stopping. A restart that is only scheduled does not count.
	Busy        bool        `json:"busy,omitempty"`
	Decisions   []time.Time `json:"decisions,omitempty"`   // one for each placement decision of the answer
	Maintenance string      `json:"maintenance,omitempty"` // InGroup, InCluster or empty
	Members     []Member    `json:"members,omitempty"`     // sorted by name
	BrokenRules []string    `json:"brokenRules,omitempty"` // the affinity rules that the group violates

	NoFailoverLeft bool `json:"noFailoverLeft,omitempty"` // it runs, and has used up its FailoverThreshold

	Cutoff string `json:"cutoff,omitempty"` // set while its owner fails a connectivity check, or its interface has failed

	Unserved *Unserved `json:"unserved,omitempty"`
}

// Unserved says why a group or resource that is online does not serve its clients.
type Unserved struct {
	Why string `json:"why"`
	// Overdue means that it has had its time, and that the cluster does nothing more about it.
	Overdue bool   `json:"overdue,omitempty"`
	Stays   string `json:"stays,omitempty"` // the reason for that, if it has a health check
}

// UnservedOf returns why a member does not serve, or for "" the group. It returns nil if it serves.
func (d *Detail) UnservedOf(member string) *Unserved {
	for i := range d.Members {
		if d.Members[i].ID == member {
			return d.Members[i].Unserved
		}
	}
	return d.Unserved
}

// Member describes a resource of a group.
type Member struct {
	ID      string       `json:"id"`
	Name    string       `json:"name"`
	State   uint32       `json:"state"`
	Since   time.Time    `json:"since,omitzero"`    // when State last changed
	Decided time.Time    `json:"decided,omitzero"`  // time of its last action
	Blocked string       `json:"blocked,omitempty"` // why it cannot be stopped
	Failure *LastFailure `json:"failure,omitempty"`
	Stop    *Stop        `json:"stop,omitempty"`
	Saved   bool         `json:"saved,omitempty"` // a guest that continues from its memory at its next start

	Unserved *Unserved `json:"unserved,omitempty"`

	// Maintenance is InResource, InGroup or InCluster if the resource is in maintenance mode.
	Maintenance string `json:"maintenance,omitempty"`
	// Recovery says why a failed resource is not restarted or failed over at once. If a threshold
	// is used up, Limit is the name of its property.
	Recovery string `json:"recovery,omitempty"`
	Limit    string `json:"limit,omitempty"`
}

// The objects whose maintenance mode can apply to a resource. The widest one is reported.
const (
	InResource = "resource"
	InGroup    = "group"
	InCluster  = "cluster"
)

// LastFailure is the most recent failure of a resource, which may have recovered since.
type LastFailure struct {
	Cause string    `json:"cause"` // may end with a quote of its last output
	Time  time.Time `json:"time,omitzero"`
	Node  uint32    `json:"node,omitempty"`
}

// Down says since when and why a node is down.
type Down struct {
	Since time.Time `json:"since,omitzero"` // zero if it is unknown
	Cause string    `json:"cause"`
}

// Stop says how a resource is stopped.
type Stop struct {
	WorkOutside bool   `json:"workOutside"` // its work outlives its processes
	Reason      string `json:"reason"`
	Wait        uint32 `json:"takeoverWaitMilliseconds"` // after the lease of a lost node
}
