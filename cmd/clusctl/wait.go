package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// pollInterval is the time between two reads of the state.
const pollInterval = 100 * time.Millisecond

var errEmptyGroup = errors.New("has no resources, so it stays Offline: add one with clusctl resource create")

// observer judges the present state of a node.
type observer func(o *client.Object) (progress.Report, error)

// waiter follows one object until a verb has its outcome, and prints each change.
type waiter struct {
	progress.Observer
	moves progress.Moves // of the groups, if the object is a node
	verb  *verb
	began time.Time

	guests  *guestWatch   // nil if the verb or the server migrates none
	renewal time.Duration // if set, the deadline stays this far away while a guest migrates

	position   string // as last printed, such as "Online on NODE2"
	waits      string // the last reason for waiting that was printed
	confirming bool   // the goal is reached if the last observation lasts
}

func newWaiter(v *verb, limit time.Duration) *waiter {
	now := time.Now()
	end := now.Add(limit)
	return &waiter{Observer: progress.Observer{Goal: v.goal, Deadline: end}, moves: progress.Moves{Deadline: end}, verb: v, began: now, position: "unknown"}
}

// notingMove notes where a group is to go before the first attempt to move it.
func (w *waiter) notingMove(move ops.Action) ops.Action {
	return func(c *client.Client, o *client.Object, args []string) error {
		if w.Move == (progress.Move{}) {
			planned, err := ops.PlanMove(c, o, strings.Join(args, ""))
			if err != nil {
				return err
			}
			w.Move = planned
		}
		return move(c, o, args)
	}
}

// notingGroups notes the groups that a request about a node moves, before each attempt.
func (w *waiter) notingGroups(request ops.Action) ops.Action {
	return func(c *client.Client, o *client.Object, args []string) error {
		if err := w.verb.follow(c, o, &w.moves); err != nil {
			return err
		}
		return request(c, o, args)
	}
}

// wait polls an object until the verb has succeeded or failed.
func (a *app) wait(ctx context.Context, class *client.Class, name string, w *waiter) error {
	deadline := w.Deadline
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var outcome error
	done := false
	unreachable := func(error) { w.see(class, name, progress.Report{State: "unreachable"}) }
	err := a.repeat(limited, pollInterval, unreachable, func(c *client.Client) (bool, error) {
		err := c.With(class, name, func(o *client.Object) error {
			r, err := w.poll(c, o)
			if err != nil {
				return err
			}
			switch failed, err := w.pollGuests(c, r); {
			case err != nil:
				return err
			case failed != nil:
				outcome = guestFailure(o, r, failed)
			case r.Result == health.Failed:
				outcome = w.failure(c, o, r)
			}
			done = outcome != nil || r.Result != health.Pending
			return nil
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
	case w.Deadline.After(deadline):
		return a.wait(ctx, class, name, w)
	case w.confirming:
		return nil // the limit is shorter than the confirmation
	}
	return exit.Errorf(exit.Timeout, "timed out: %s %q is still %s", class.Noun, name, w.position)
}

// see records an observation, and prints it if it is new.
func (w *waiter) see(class *client.Class, name string, r progress.Report) {
	w.confirming = r.Confirming && (w.Final() == health.Reached || class == client.Nodes && r.Group.ID == "")
	now := r.State
	if r.Node != "" {
		now += " on " + printable.String(r.Node)
	}
	if r.Group.ID != "" || r.Unserved {
		now += ", and " + printable.String(r.Cause)
	}
	if now != w.position {
		w.position = now
		w.report(fmt.Sprintf("%s %q is %s", class.Noun, name, now))
	}
}

// report prints a line of progress.
func (w *waiter) report(text string) {
	fmt.Fprintf(os.Stderr, "%6.1fs  %s\n", time.Since(w.began).Seconds(), text)
}

func (w *waiter) poll(c *client.Client, o *client.Object) (r progress.Report, err error) {
	source := &ops.Source{Client: c, Object: o, Goal: w.Goal}
	if w.verb.observe != nil {
		if r, err = w.verb.observe(o); err == nil {
			r, err = w.moves.Observe(r, ops.GroupSource{Client: c}, time.Now())
		}
	} else if r, err = w.Observe(source, time.Now()); w.verb.always && progress.Instant(w.Goal, r.State) == health.Reached && !r.Unserved {
		r.Result = health.Reached // the verb wait has asked for nothing that needs confirming
	}
	if err != nil {
		return r, err
	}
	w.see(o.Class, o.Name, r)
	if r.Busy && source.Waits != "" && source.Waits != w.waits {
		w.waits = source.Waits
		w.report("it does not start yet: " + printable.String(w.waits))
	}
	return r, nil
}

// failure returns the error for an operation that has missed its goal.
func (w *waiter) failure(c *client.Client, o *client.Object, r progress.Report) error {
	state, subject := r.State, fmt.Sprintf("%s %q", o.Class.Noun, o.Name)
	switch {
	case r.Group.ID != "":
		return movedGroupFailure(c, o, r)
	case o.Class == client.Nodes:
		return drainFailure(c, o, r)
	case r.Unserved:
		return exit.Errorf(exit.Failure, "%s is %s", subject, w.position)
	case r.Cause != "":
		return exit.Errorf(exit.Failure, "%s: it is %s, not on %s: clusctl why %s says why",
			subject, w.position, cmp.Or(w.Move.To, "another node"), reason.ShellQuote(o.Name))
	}
	// The outcome is certain, so an error below only costs the explanation.
	if empty, _ := ops.IsEmptyGroup(o); empty && state == "Offline" {
		return exit.Errorf(exit.Failure, "%s %w", subject, errEmptyGroup)
	}
	verdict := "stays " + state
	if state == "Failed" {
		verdict = "has failed"
	}
	return exit.Errorf(exit.Failure, "%s %s\n%sSee also: clusctl why %s", subject, verdict, troubleOf(c, o), reason.ShellQuote(o.Name))
}

// movedGroupFailure returns the error for a drain or resume after which a group does not run.
func movedGroupFailure(c *client.Client, node *client.Object, r progress.Report) error {
	trouble := ""
	_ = c.With(client.Groups, r.Group.ID, func(g *client.Object) error { // an error only costs the explanation
		trouble = troubleOf(c, g)
		return nil
	})
	return exit.Errorf(exit.Failure, "node %q is %s, but %s\n%sSee also: clusctl why %s", node.Name, r.State, r.Cause, trouble, reason.ShellQuote(r.Group.Name))
}

// troubleOf returns the lines that say why a group or resource does not run, or "".
func troubleOf(c *client.Client, o *client.Object) string {
	var lines strings.Builder
	if x, _ := explainObject(c, o); x != nil {
		x.writeTrouble(&screen{Writer: &lines, width: max(0, stderrWidth()-len("  "))}, false)
	}
	return lines.String()
}
