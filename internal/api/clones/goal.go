package clones

import (
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/health"
	"clusd/internal/api/output"
)

// Goal returns the progress of an action on a clone, and what to report if that counts as a
// failure.
type Goal func(c *Clone) (health.Progress, Failure)

// Failure says how a clone has missed a goal. It is zero if the state of the clone says it all.
type Failure struct {
	Text      string
	InHistory bool // the history has the cause
}

// Started is the goal of BringOnline.
func Started(c *Clone) (health.Progress, Failure) {
	state := c.State
	if state == Online && c.Preparing() {
		state = Pending
	}
	for _, m := range c.Members() {
		switch {
		case m.Unserved == "" || c.State != Online:
		case m.Overdue:
			return health.Progress{Goal: health.GoalOnline, State: Failed}, Failure{Text: m.Unserved}
		default:
			state = Pending
		}
	}
	return health.Progress{Goal: health.GoalOnline, State: state, Busy: !c.GivenUp()}, Failure{}
}

// Stopped is the goal of TakeOffline. It never fails, because a member that is Failed may still be
// stopped.
func Stopped(c *Clone) (health.Progress, Failure) {
	return health.Progress{Goal: health.GoalOffline, State: c.State, Busy: true}, Failure{}
}

// SwitchedFrom returns the goal of a switchover, after the role's group has settled. target is ""
// for any other node.
func SwitchedFrom(node, target string) Goal {
	return func(c *Clone) (health.Progress, Failure) {
		switch {
		case len(c.Promoted) == 0:
			return health.Progress{State: Failed, Busy: c.State == Pending}, Failure{Text: fmt.Sprintf("clone %q has no primary", c.Name)}
		case c.Promoted[0] == node && !strings.EqualFold(node, target):
			return health.Progress{State: Failed}, Failure{"the primary is still on " + node, true}
		case target != "" && !strings.EqualFold(c.Promoted[0], target):
			return health.Progress{State: Failed}, Failure{target + " was not promoted, and the primary is on " + c.Promoted[0], true}
		}
		return health.Progress{Goal: health.GoalSettled, State: c.State}, Failure{}
	}
}

// PromotedOn returns the goal of Promote.
func PromotedOn(node string) Goal {
	return func(c *Clone) (health.Progress, Failure) {
		if slices.Contains(c.Promoted, node) {
			return health.Progress{Goal: health.GoalSettled, State: c.State}, Failure{}
		}
		return health.Progress{State: Failed, Busy: c.State == Pending || c.diskMoves()}, Failure{node + " was not promoted", true}
	}
}

// Troubles returns a line for each member that has failed, does not start or is broken.
func (c *Clone) Troubles() (lines []string) {
	for _, m := range c.Members() {
		if cause, _ := output.Split(m.Reason); cause != "" {
			lines = append(lines, fmt.Sprintf("%s is %s: %s", m.Resource, m.State, cause))
		}
	}
	for i := range c.Instances {
		if instance := &c.Instances[i]; instance.Broken() {
			lines = append(lines, instance.Resource+" is "+instance.ReportSummary())
		}
	}
	return lines
}
