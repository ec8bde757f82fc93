package httpapi

import (
	"errors"
	"time"

	"clusd/opnums/admin"
)

// This file serves the requests that take several steps, and wait between them.

// defaultStepsWait limits such a request if it lacks the parameter wait.
const defaultStepsWait = 5 * time.Minute

// alwaysWait prepares a request for awaitSteps. It must precede the first change.
func (c *call) alwaysWait() error {
	if c.wait == 0 {
		c.wait, c.deadline = defaultStepsWait, time.Now().Add(defaultStepsWait)
	}
	return c.leaveTurn()
}

// awaitSteps is await for work that ends with the request. unfinished tells the client what is left
// if the wait fails. The audit log gets a record of the start, and another of the end.
func (c *call) awaitSteps(unfinished string, probe func() (admin.Progress, error)) (any, error) {
	body, err := c.await(done, probe)
	if e, ok := errors.AsType[*apiError](err); ok {
		e.Explanation = unfinished
	}
	c.audited = false
	return body, err
}
