package compat

import (
	"context"
	"errors"
	"strings"
	"time"

	"clusd/internal/api/health"
	verdicts "clusd/internal/api/progress"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// How long cluster.exe waits without /wait, in seconds.
const resourceWait, groupWait = 10, 20

const pollInterval = 100 * time.Millisecond

// errUnsettled is the outcome of an operation that is still running.
var errUnsettled = errors.New("the operation is still running")

// outcome judges an object's state after a request. It returns nil for success, errUnsettled, or
// the failure. pending is false if the server has reported the request as complete.
type outcome func(o *client.Object, state string, pending bool) error

// await sends a request and polls until it has an outcome. /wait:N waits N seconds, and /wait waits
// without a limit.
func (x *call) await(request func(o *client.Object) error, judge outcome) error {
	pending := false
	err := x.named(func(o *client.Object) error {
		err := x.tries.Note(request(o))
		pending = err != nil
		if x.tries.Lost && errors.Is(err, win32.ErrInvalidState) { // the first attempt succeeded
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	ctx, seconds := x.context, uint32(resourceWait)
	if x.noun.class == client.Groups {
		seconds = groupWait
	}
	if !x.has("wait") || x.given["wait"] != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(x.number("wait", seconds))*time.Second)
		defer cancel()
	}
	return x.poll(ctx, judge, pending)
}

// poll returns the outcome of a request. After a pending request, the outcome must last. When ctx
// ends, the last state decides.
func (x *call) poll(ctx context.Context, judge outcome, pending bool) error {
	observer := verdicts.Observer{Goal: health.GoalSettled}
	for {
		state, final := "", true
		verdict := x.named(func(o *client.Object) (err error) {
			if pending && o.Class != client.Nodes {
				var r verdicts.Report
				r, err = observer.Observe(&ops.Source{Client: x.c, Object: o}, time.Now())
				state, final = r.State, r.Result != health.Pending || err != nil
			} else {
				state, _, err = o.State()
			}
			if err != nil {
				return err
			}
			return judge(o, state, pending)
		})
		unsettled := errors.Is(verdict, errUnsettled)
		if final && !unsettled {
			return x.tries.Note(verdict)
		}
		switch ops.Sleep(ctx, pollInterval); {
		case x.context.Err() != nil:
			return x.context.Err()
		case ctx.Err() != nil && unsettled:
			return exit.Errorf(exit.Timeout, "The operation did not finish in time and is still running: the %s %q is %s. "+
				"/wait:SECONDS waits longer.", x.noun.class.Noun, x.object, spaced(state))
		case ctx.Err() != nil:
			return verdict
		}
	}
}

var errFailed = failf(win32.ErrResourceFailed, "its state is Failed; clusctl why shows the cause")

func (x *call) online() error {
	const onlineResource, onlineGroup = 17, 49 // opnums
	if x.noun.class == client.Resources {
		return x.await(func(o *client.Object) error { return o.Do(onlineResource) }, resourceOnline)
	}
	if x.value != "" && x.items == 0 { // move to the named node first; a moving group accepts no other request
		if err := x.move(); err != nil && !errors.Is(err, errFailed) {
			return err
		}
		x.items++
	}
	return x.await(func(o *client.Object) error { return o.Do(onlineGroup) }, x.groupOnline)
}

// judged returns the outcome of a state for a goal. failure is the error for a state other than
// Failed that misses the goal.
func judged(goal health.Goal, state string, failure error) error {
	switch result := verdicts.Instant(goal, state); {
	case result == health.Pending:
		return errUnsettled
	case result == health.Reached:
		return nil
	case state == "Failed":
		return errFailed
	}
	return failure
}

func resourceOnline(_ *client.Object, state string, _ bool) error {
	return judged(health.GoalOnline, state, failf(win32.ErrResourceNotOnline, "it stays Offline; clusctl why shows the cause"))
}

func (x *call) groupOnline(o *client.Object, state string, pending bool) error {
	if state == "Offline" && !pending { // it has no resources
		return nil
	}
	if err := judged(health.GoalOnline, state, failf(win32.ErrGroupNotOnline, "it stays %s; clusctl why shows the cause", spaced(state))); err != nil {
		return err
	}
	return x.checkOwner(o)
}

// offline takes the object offline. An object that had failed before does not run, which counts as
// success; one that fails while it stops does not.
func (x *call) offline() error {
	return x.await((*client.Object).Offline, func(_ *client.Object, state string, pending bool) error {
		if state == "Failed" && !pending {
			return nil
		}
		return judged(health.GoalOffline, state, errFailed)
	})
}

// move moves the group to the named node, or else to any other node.
func (x *call) move() error {
	if x.action == nil {
		x.action = ops.MoveGroup(0)
	}
	request := func(o *client.Object) error {
		if x.value == "" && x.origin == "" {
			now, err := o.GroupState()
			if err != nil {
				return err
			}
			x.origin = now.NodeName
		}
		return x.action(x.c, o, x.option.value.names(x.value))
	}
	return x.await(request, func(o *client.Object, state string, _ bool) error {
		if err := judged(health.GoalSettled, state, errFailed); err != nil {
			return err
		}
		return x.checkOwner(o)
	})
}

// checkOwner returns an error if the group is not where the step should have moved it. A group
// that fails to start on the destination may move on, or back.
func (x *call) checkOwner(o *client.Object) error {
	if x.value == "" && x.origin == "" {
		return nil
	}
	now, err := o.GroupState()
	if err != nil {
		return err
	}
	arrived := !strings.EqualFold(now.NodeName, x.origin)
	if x.value != "" {
		err = x.c.With(client.Nodes, now.NodeName, func(n *client.Object) error {
			id, idErr := n.ID()
			arrived = strings.EqualFold(x.value, n.Name) || x.value == id
			return idErr
		})
	}
	if err != nil || arrived {
		return err
	}
	return failf(win32.ErrHostNodeNotGroupOwner, "the move failed, and it is on node %q; clusctl why shows the cause", now.NodeName)
}

func (x *call) pause() error {
	return x.changeNode(func(o *client.Object) error { return o.Pause(false) }, "Paused")
}

func (x *call) resume() error {
	return x.changeNode(func(o *client.Object) error { return o.Resume(0) }, "Up")
}

// changeNode sends a request for a node. It waits for the state only with /wait, because a node
// that is down keeps that state.
func (x *call) changeNode(request func(o *client.Object) error, want string) error {
	return x.await(request, func(_ *client.Object, state string, _ bool) error {
		if state != want && x.has("wait") {
			return errUnsettled
		}
		return nil
	})
}
