// Package progress judges what has become of an operation that the cluster has accepted, and drives
// the operations that take several requests. The server supplies the facts from its database, and
// clusctl over ClusAPI, so that every front end reaches the same verdict.
package progress

import (
	"time"

	"clusd/internal/api/health"
)

// Report is the verdict on one observation.
type Report struct {
	Result      health.Result
	State, Node string
	Cause       string // set if the state alone does not say why it has failed or waits
	Busy        bool   // the cluster is working on the object
	Confirming  bool   // the state is the outcome if it lasts
	Unserved    bool   // the object is online and does not serve, as Cause says
	Group       Group  // in the report on a node: the moved group that has failed, or is awaited
}

// Instant judges a state for a caller that cannot watch whether it lasts.
func Instant(goal health.Goal, state string) health.Result {
	return health.Outcome(health.Progress{Goal: goal, State: state, Lasted: health.Final})
}

// Confirmation measures how long an observation has stayed the same. The zero value has seen nothing.
type Confirmation struct {
	seen  health.Progress
	since time.Time
}

// Judge takes an observation, whose Lasted it ignores.
func (c *Confirmation) Judge(seen health.Progress, now time.Time) health.Result {
	if seen != c.seen {
		c.seen, c.since = seen, now
	}
	seen.Lasted = now.Sub(c.since)
	return health.Outcome(seen)
}

// Final returns what the last observation would mean if it lasted.
func (c *Confirmation) Final() health.Result {
	seen := c.seen
	seen.Lasted = health.Final
	return health.Outcome(seen)
}

// The values of a node's NodeDrainStatus that Drain tells apart.
const (
	drainInProgress = 1
	drainCompleted  = 2
)

// Drain judges the drain of a node by its state and its NodeDrainStatus.
func Drain(state string, status uint32) Report {
	switch {
	case state == "Up":
		return Report{Result: health.Failed, State: state, Cause: "it was resumed during the drain"}
	case state != "Paused":
		return Report{Result: health.Failed, State: "Down", Cause: "it went down during the drain"}
	case status == drainInProgress:
		return Report{State: "Draining", Busy: true}
	case status == drainCompleted:
		return Report{Result: health.Reached, State: state}
	}
	return Report{Result: health.Failed, State: state, Cause: "the drain has failed or was cancelled"}
}
