package application

import (
	"fmt"
	"time"
)

// Incident is a time in which an application should have served, and did not.
type Incident struct {
	ID          string `json:"id"`
	Application string `json:"application"` // its ID
	Name        string `json:"name"`        // the name that the application had

	Began time.Time `json:"began"`
	// BeganBy is set if the start is known only within bounds. It then lies between Began and BeganBy.
	BeganBy time.Time `json:"beganBy,omitzero"`
	Ended   time.Time `json:"ended,omitzero"` // zero while the incident lasts
	Outcome Outcome   `json:"outcome,omitempty"`

	// An application that fails again soon after its return continues its incident. DownSeconds is
	// the sum of those interruptions.
	Interruptions int     `json:"interruptions"`
	DownSeconds   float64 `json:"downSeconds"`

	Cause Cause  `json:"cause"`
	Why   string `json:"why"`            // completes "it was down, because"
	From  string `json:"from,omitempty"` // the node on which it served before
	To    string `json:"to,omitempty"`   // the node on which it served afterwards

	// Settled means that the incident has ended, and that no further interruption can continue it.
	Settled bool `json:"settled"`
	// Text is the result of Describe in UTC. The server sets it in its answers.
	Text string `json:"text,omitempty"`
}

// Cause is the kind of reason for an incident.
type Cause string

// The causes.
const (
	NodeLost       Cause = "node-lost"
	ClusterDown    Cause = "cluster-down" // all nodes were off, or the cluster had no quorum
	LeaseLost      Cause = "lease-lost"   // its node had no lease for a time, and suspended or stopped it
	ResourceFailed Cause = "resource-failed"
	NetworkFailed  Cause = "network-failed"
	CannotServe    Cause = "cannot-serve" // it was online, and refused its clients
	Planned        Cause = "planned"      // a move, a restart or a shutdown
)

// Outcome says how an incident has ended.
type Outcome string

// The outcomes.
const (
	Recovered    Outcome = "recovered"
	TakenOffline Outcome = "taken-offline"
	Removed      Outcome = "removed"
)

// Question selects incidents. The answer has the newest first.
type Question struct {
	Application string    `json:"application,omitempty"` // an ID or a name; empty for all
	Since       time.Time `json:"since,omitzero"`        // leaves out those that ended before
	Limit       int       `json:"limit,omitempty"`       // 0 means DefaultLimit
}

// DefaultLimit is the default of Question.Limit.
const DefaultLimit = 100

// Lasts reports whether the application is still down.
func (i *Incident) Lasts() bool { return i.Ended.IsZero() }

// Describe returns the incident as one sentence, with the times of a zone.
func (i *Incident) Describe(zone *time.Location) string { return i.describe(zone, "now runs on ") }

// DescribePast is like Describe, for an application that may have moved since.
func (i *Incident) DescribePast(zone *time.Location) string { return i.describe(zone, "then ran on ") }

func (i *Incident) describe(zone *time.Location, runsOn string) string {
	const layout = time.DateTime + " MST"
	began := i.Began.In(zone).Format(layout)
	if !i.BeganBy.IsZero() {
		began = fmt.Sprintf("a time between %s and %s", began, i.BeganBy.In(zone).Format(layout))
	}
	if i.Lasts() {
		return fmt.Sprintf("%s has been down since %s, because %s", i.Name, began, i.Why)
	}
	ending := runsOn + i.To
	switch i.Outcome {
	case TakenOffline:
		ending = "was then taken offline"
	case Removed:
		ending = "was then removed"
	case Recovered:
	}
	return fmt.Sprintf("%s was down from %s to %s (%s), because %s, and %s",
		i.Name, began, i.Ended.In(zone).Format(layout), i.Length(), i.Why, ending)
}

// Length returns how long the application was down, as in "4.7s" or "up to 2m10s".
func (i *Incident) Length() string {
	length := time.Duration(i.DownSeconds * float64(time.Second))
	precision := time.Second
	if length < time.Minute {
		precision = 100 * time.Millisecond
	}
	text := max(length.Round(precision), precision).String()
	if !i.BeganBy.IsZero() {
		text = "up to " + text
	}
	if i.Interruptions > 1 {
		text += fmt.Sprintf(" in %d interruptions", i.Interruptions)
	}
	return text
}

// WindowDays is the number of days in UTC, today included, that an Availability covers.
const WindowDays = 30

// Availability says how much of the time an application has served. A time in which an
// administrator kept it offline does not count against it.
type Availability struct {
	Since       time.Time `json:"since"` // the start of the window, or when it first served
	Ratio       float64   `json:"ratio"` // from 0 to 1
	DownSeconds float64   `json:"downSeconds"`
	Days        []Day     `json:"days"` // only those on which it was down, oldest first
}

// Day is the downtime of one day in UTC.
type Day struct {
	Date        string  `json:"date"` // as in 2027-01-31
	DownSeconds float64 `json:"downSeconds"`
}
