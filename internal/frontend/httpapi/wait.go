package httpapi

import (
	"context"
	"net/http"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

const (
	maxWait = 10 * time.Minute
	// confirmGrace is how long a wait may overrun its limit to confirm an outcome.
	confirmGrace = 3 * health.ConfirmTime

	// The interval between two observations grows with the length of the wait.
	minPollInterval = 100 * time.Millisecond
	maxPollInterval = 500 * time.Millisecond
)

// The values of Error.wait.
const (
	waitFailed      = "failed"
	waitTimeout     = "timeout"
	waitInterrupted = "interrupted"
)

// readWait parses the parameter wait. It counts the request before the handler runs, so that a
// request beyond the quota changes nothing.
func (c *call) readWait() error {
	seconds, err := c.number("wait", 0, 1, int(maxWait/time.Second))
	if err != nil || seconds == 0 {
		return err
	}
	c.wait = time.Duration(seconds) * time.Second
	c.deadline = time.Now().Add(c.wait)
	return c.count(waitQuota)
}

// leaveTurn lets the account's other requests run while this one waits for the cluster.
func (c *call) leaveTurn() error {
	if err := c.count(waitQuota); err != nil {
		return err
	}
	c.endTurn()
	return nil
}

// pause waits until the next observation is due. Then it checks the logon and the access again.
func (c *call) pause() error {
	elapsed := c.wait - time.Until(c.deadline)
	select {
	case <-time.After(min(minPollInterval+elapsed/50, maxPollInterval)):
		return c.readmit()
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
}

// follow returns a probe for await that judges a group or resource.
func (c *call) follow(o admin.Named, goal health.Goal) func() (admin.Progress, error) {
	return c.followTo(o, goal, progress.Move{})
}

// followTo is follow for a group that must also make a move.
func (c *call) followTo(o admin.Named, goal health.Goal, move progress.Move) func() (admin.Progress, error) {
	observer := &admin.Observer{Object: o, Goal: goal, Deadline: c.deadline, Move: move}
	return func() (admin.Progress, error) { return c.Observe(observer) }
}

// await answers a request that the cluster has accepted. If the client waits, it calls probe until
// there is an outcome. It returns body, or the final state if body is an outcome.
func (c *call) await(body any, probe func() (admin.Progress, error)) (any, error) {
	if c.wait == 0 || c.InDryRun() {
		return body, nil
	}
	c.audit(nil) // the change is made, however the wait ends
	c.endTurn()
	defer context.AfterFunc(c.s.stopping, c.cancel)()
	// A read can block while the cluster has no leader.
	defer time.AfterFunc(max(0, time.Until(c.deadline))+confirmGrace, c.cancel).Stop()

	p, err := c.poll(probe)
	switch {
	case err != nil:
		return nil, c.interrupted(err)
	case p.Result != health.Reached:
		return nil, notReached(&p)
	}
	if begun, plain := body.(outcome); plain {
		return outcome{Status: done.Status, State: p.State, Node: p.Node, Warning: begun.Warning}, nil
	}
	return body, nil
}

// poll calls probe until it has an outcome or the wait is over. It goes on while the node is not
// ready, because a change of the leader does not end an action.
func (c *call) poll(probe func() (admin.Progress, error)) (admin.Progress, error) {
	p, err := probe()
	for {
		over := time.Now().After(c.deadline)
		switch {
		case err != nil && (over || c.translate(err).status != http.StatusServiceUnavailable):
			return p, err
		case err == nil && (p.Result != health.Pending || over && !p.Confirming):
			return p, nil
		case time.Since(c.deadline) > confirmGrace-maxPollInterval: // the state keeps changing
			return p, nil
		}
		if err = c.pause(); err == nil {
			p, err = probe()
		}
	}
}

// notReached returns the error for an action that has failed or is still pending.
func notReached(p *admin.Progress) error {
	where := p.State
	if p.Node != "" {
		where += " on " + p.Node
	}
	if p.Cause != "" {
		where += ": " + p.Cause
	}
	e := newError(http.StatusConflict, win32.ErrResourceFailed, "%s is %s", p.Subject, where)
	e.Wait, e.Explanation = waitFailed, "the request was accepted, but has not reached its goal"
	if p.Result == health.Pending {
		e = newError(http.StatusGatewayTimeout, win32.ErrTimeout, "timed out: %s is still %s", p.Subject, where)
		e.Wait, e.Explanation = waitTimeout, "the request was accepted, and the cluster goes on with it"
	}
	e.State, e.Node, e.Next = p.State, p.Node, p.Next
	if request := requestFor(p.Next); request != "" {
		e.Explanation += ": " + request
	}
	return e
}

// interrupted returns the error for a wait that could not go on. It is never 503, which would
// invite the client to repeat the action on another node.
func (c *call) interrupted(err error) error {
	e := c.translate(err)
	if e.status == http.StatusServiceUnavailable || e.status == http.StatusGatewayTimeout {
		e = newError(http.StatusGatewayTimeout, win32.ErrTimeout, "the wait has ended, because this node is stopping or has lost the cluster")
	}
	e.Wait, e.Explanation = waitInterrupted, "the request was accepted, but its outcome is unknown: read the object before you repeat it"
	return e
}

// whenIdle sends a request about a group or resource. The cluster refuses most requests while the
// group starts, stops or moves. If the client waits, whenIdle repeats the request until that ends.
func (c *call) whenIdle(o admin.Named, request func() error) error {
	if c.wait == 0 {
		return request()
	}
	c.endTurn()
	busy := func() (bool, error) {
		p, err := c.Observe(&admin.Observer{Object: o})
		return p.Busy, err
	}
	return progress.WhenIdle(request, busy, func() (bool, error) {
		if time.Now().After(c.deadline) || c.s.stopping.Err() != nil {
			return false, nil
		}
		if err := c.pause(); err != nil {
			return false, err
		}
		return true, c.requireMatch(o)
	})
}
