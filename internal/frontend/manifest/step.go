package manifest

import (
	"fmt"

	"clusd/internal/api/bulk"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Step is one change to the cluster. The exported fields describe it for users and scripts.
type Step struct {
	Action      string `json:"action"` // create, update, move, online, offline or skip
	Kind        string `json:"kind"`   // group, resource, group set, affinity rule, fault domain or cluster
	Name        string `json:"name"`
	Description string `json:"description"`

	do    func(c *client.Client) error
	index int    // its position in the argument of Apply
	group string // steps of different groups may run concurrently
	phase phase
	stops bool         // it takes something offline, and runs even after another step has failed
	done  win32.Status // on a retry, means that the first attempt succeeded (as does "already exists")
	early win32.Status // means that an earlier start or stop is still pending, so the step is retried

	creates     *bulk.Object // the group or resource that it creates, with its first settings
	initializes bool         // it makes one of those settings
	uncertain   bool         // a batch may already have made this change
}

// Changes reports whether the step changes the cluster. The others explain an omission.
func (s *Step) Changes() bool { return s.Action != "skip" }

// phase is a part of a plan. Each finishes before the next begins.
type phase int

const (
	phaseRelease   phase = iota // remove dependencies and checkpoints, and stop resources that change nodes
	phaseConfigure              // create and configure groups and resources
	phaseOrder                  // change group sets, the start order and rules, once every group exists
	phaseState                  // change states
	phases
)

// newStep returns a step for an object of a class. format describes it, and gets the object's kind
// and name before args.
func newStep(action string, class *client.Class, name string, do func(c *client.Client) error, format string, args ...any) Step {
	return Step{
		Action: action, Kind: class.Noun, Name: name, do: do,
		Description: fmt.Sprintf(format, append([]any{class.Noun, name}, args...)...),
	}
}

// objectStep is like newStep, but opens the object for do.
func objectStep(action string, class *client.Class, name string, do func(o *client.Object) error, format string, args ...any) Step {
	return newStep(action, class, name, func(c *client.Client) error { return c.With(class, name, do) }, format, args...)
}

// linkStep is like objectStep, but opens a second object too. format gets its name third.
func linkStep(class *client.Class, name string, otherClass *client.Class, other string, do func(o, other *client.Object) error, format string) Step {
	return newStep("update", class, name, func(c *client.Client) error {
		return c.With(class, name, func(o *client.Object) error {
			return c.With(otherClass, other, func(second *client.Object) error { return do(o, second) })
		})
	}, format, other)
}
