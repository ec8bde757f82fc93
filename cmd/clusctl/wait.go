package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/failover/query"
	"clusd/internal/api/health"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const (
	// pollInterval is the time between two reads of the state.
	pollInterval = 100 * time.Millisecond
	// askInterval is the time between two why questions.
	askInterval = 500 * time.Millisecond
)

// position is the state of an object, with the node and group of those that have one.
type position struct{ state, node, group string }

func readPosition(o *client.Object) (position, error) {
	switch o.Class {
	case client.Groups:
		now, err := o.GroupState()
		if err != nil {
			return position{}, err
		}
		return position{state: o.Class.StateName(now.State), node: now.NodeName}, nil
	case client.Resources:
		now, err := o.ResourceState()
		if err != nil {
			return position{}, err
		}
		return position{o.Class.StateName(now.State), now.NodeName, now.GroupName}, nil
	}
	state, _, err := o.State()
	return position{state: state}, err
}

// String returns the state with the node, such as "Online on NODE2".
func (p position) String() string {
	if p.node == "" {
		return p.state
	}
	return p.state + " on " + printable.String(p.node)
}

// waiter follows one object until a verb has its outcome.
type waiter struct {
	verb            *verb
	began, deadline time.Time

	result  health.Result
	last    position
	entered time.Time // when last was first seen, or when the confirmation began again
	asked   time.Time // of the last why question in this position
	since   time.Time // the server's time of the last state change, when the confirmation began
	waits   string    // the last reason for waiting that was printed
	idle    int       // consecutive answers that showed no work left
}

// wait polls the state of an object and prints each change, until the verb has succeeded or failed.
// It keeps waiting for a failed object if the cluster will retry it before the timeout.
func (a *app) wait(ctx context.Context, class *client.Class, name string, v *verb, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	w := &waiter{verb: v, began: time.Now(), deadline: time.Now().Add(limit), last: position{state: "unknown"}}
	var outcome error
	done := false
	unreachable := func(error) { w.see(class, name, position{state: "unreachable"}) }
	err := a.repeat(limited, pollInterval, unreachable, func(c *client.Client) (bool, error) {
		err := c.With(class, name, func(o *client.Object) (err error) {
			if done, err = w.poll(c, o); done && err == nil {
				outcome = w.outcome(c, o)
			}
			return err
		})
		return done || err != nil && !client.Unready(err), err
	})
	switch {
	case err != nil && limited.Err() == nil:
		return err
	case done:
		return outcome
	case ctx.Err() != nil:
		return exit.Classify(ctx, ctx.Err())
	case v.goal != 0 && health.Outcome(health.Progress{Goal: v.goal, State: w.last.state, Lasted: health.Final, Busy: true}) == health.Reached:
		return nil // the limit is shorter than the confirmation
	}
	return exit.Errorf(exit.Timeout, "timed out: %s %q is still %s", class.Noun, name, w.last)
}

// see records a position, and prints it if it is new.
func (w *waiter) see(class *client.Class, name string, now position) {
	if now == w.last {
		return
	}
	w.last, w.entered, w.asked, w.idle = now, time.Now(), time.Time{}, 0
	w.report(fmt.Sprintf("%s %q is %s", class.Noun, name, now))
}

// report prints a line of progress.
func (w *waiter) report(text string) {
	fmt.Fprintf(os.Stderr, "%6.1fs  %s\n", time.Since(w.began).Seconds(), text)
}

// poll reads the state, and reports whether it is the final one.
func (w *waiter) poll(c *client.Client, o *client.Object) (done bool, err error) {
	now, err := readPosition(o)
	if err == nil && w.verb.state != nil {
		now.state, err = w.verb.state(c, o)
	}
	if err != nil {
		return false, err
	}
	w.see(o.Class, o.Name, now)
	seen := health.Progress{Goal: w.verb.goal, State: now.state, Lasted: health.Final}
	switch {
	case !w.verb.until(now.state):
		return false, nil
	case now.state != "Failed" && w.verb.goal == 0:
		w.result = health.Reached
		return true, nil
	case now.state == "Online":
		seen.Lasted, err = w.onlineFor(o)
	case now.state == "Failed", w.verb.goal != health.GoalOffline:
		done, err = w.final(o)
		seen.Busy = !done
	}
	w.result = health.Outcome(seen)
	return err == nil && w.result != health.Pending, err
}

// onlineFor returns how long an object is known to have stayed online. A restart between two polls
// shows in the server's time of the last state change.
func (w *waiter) onlineFor(o *client.Object) (time.Duration, error) {
	first := w.asked.IsZero()
	if !first && time.Since(w.entered) < health.ConfirmTime { // too early to ask again
		return 0, nil
	}
	since, err := lastChange(o)
	if err == nil && (first || since.Sub(w.since).Abs() > pollInterval) { // the server's conversion to wall time may vary a little
		w.since, w.entered, w.asked = since, time.Now(), time.Now()
	}
	return time.Since(w.entered), err
}

// lastChange returns when the state of a group or resource last changed, or the zero time if the
// server does not tell.
func lastChange(o *client.Object) (time.Time, error) {
	answer, err := o.Why()
	if answer == nil || answer.Detail == nil {
		return time.Time{}, err
	}
	if o.Class == client.Groups {
		return answer.Detail.Since, nil
	}
	id, err := o.ID()
	members := answer.Detail.Members
	if i := slices.IndexFunc(members, func(m query.Member) bool { return m.ID == id }); i >= 0 {
		return members[i].Since, err
	}
	return time.Time{}, err
}

// final reports whether a group or resource that is not online will stay as it is until the
// deadline.
func (w *waiter) final(o *client.Object) (bool, error) {
	if w.idle == 0 && time.Since(w.asked) < askInterval {
		return false, nil
	}
	answer, err := o.Why()
	if err != nil {
		return false, err
	}
	w.asked = time.Now()
	if answer != nil && w.expects(answer) {
		if answer.Waits != "" && answer.Waits != w.waits {
			w.report("it does not start yet: " + printable.String(answer.Waits))
		}
		w.waits = answer.Waits
		w.idle = 0
		return false, nil
	}
	if (answer == nil || answer.Detail == nil) && w.verb.goal == health.GoalOnline && w.last.state == "Offline" {
		return isEmpty(o) // this server does not say whether a start is still to come
	}
	w.idle++
	return w.idle > 1, nil // the state is read again first, because it may have changed before the question
}

// expects reports whether the cluster is working on the group, or will retry a resource in time.
func (w *waiter) expects(answer *client.Answer) bool {
	for _, f := range answer.Failed {
		if 0 < f.Again && f.Again <= time.Until(w.deadline) {
			return true
		}
	}
	return answer.Detail != nil && answer.Detail.Busy
}

// isEmpty reports whether o is a group without resources.
func isEmpty(o *client.Object) (bool, error) {
	if o.Class != client.Groups {
		return false, nil
	}
	members, err := o.Members()
	return err == nil && len(members) == 0, err
}

// outcome returns nil if the final state means success, and otherwise an error with the cause.
func (w *waiter) outcome(c *client.Client, o *client.Object) error {
	state, subject := w.last.state, fmt.Sprintf("%s %q", o.Class.Noun, o.Name)
	switch {
	case state == "Drain failed":
		return exit.Errorf(exit.Failure, "the drain of %s has failed: clusctl history says why", subject)
	case w.result == health.Reached:
		return nil
	}
	// The outcome is certain, so an error below only costs the explanation.
	if empty, _ := isEmpty(o); empty && state == "Offline" {
		return exit.Errorf(exit.Failure, "%s has no resources, so it stays Offline: add one with clusctl resource create", subject)
	}
	var cause strings.Builder
	if x, _ := explainObject(c, o); x != nil {
		x.writeTrouble(&screen{Writer: &cause, width: max(0, stderrWidth()-len("  "))}, false)
	}
	verdict := "stays " + state
	if state == "Failed" {
		verdict = "has failed"
	}
	return exit.Errorf(exit.Failure, "%s %s\n%sSee also: clusctl why %s", subject, verdict, &cause, reason.ShellQuote(o.Name))
}
