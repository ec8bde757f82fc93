package health

import (
	"fmt"
	"strings"
)

// Check is the result of a connectivity check.
type Check struct {
	Clone   string
	Failing []string // the nodes on which it runs and reaches no host
	Passing int      // the number of other nodes on which it runs
}

// judgeChecks reports each connectivity check that fails on a node.
func (a *assessment) judgeChecks() {
	for _, c := range a.Checks {
		if len(c.Failing) == 0 {
			continue
		}
		detail, advice := "groups that need it leave for a node that passes", "check the network there"
		if c.Passing == 0 {
			detail, advice = "no node passes it, so no group moves", "check its Hosts, and the network to them"
		}
		text := fmt.Sprintf("connectivity check %q reaches no host from %s", c.Clone, some(c.Failing, strings.Clone))
		a.add(CheckFailing, Object{Class: ClassClone, Name: c.Clone}, text, detail, advice)
	}
}
