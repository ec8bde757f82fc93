package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// drillHold is how long an application must serve on a standby. A service with a wrong configuration
// often exits a moment after its start.
const drillHold = 3 * time.Second

func (a *app) drillCommand() *cobra.Command {
	var f verbFlags
	cmd := &cobra.Command{
		Use: "drill NAME", Short: "Prove that an application serves on each standby, and move it back", Args: takes("NAME"),
		Long: `Move an application to each of its possible owners in turn, wait until it serves there, and move it back. Each move
interrupts its clients. The drill stops and returns at the first failure. Nodes that are down or paused are left out.`,
		ValidArgsFunction: a.completeApplication,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.noteDefaultLimit(cmd)
			return a.runDrill(cmd.Context(), &drill{a: a, flags: &f, out: cmd.OutOrStdout()}, args[0])
		},
	}
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print the moves and their outage, without making them")
	cmd.Flags().DurationVar(&f.limit, "wait-timeout", 5*time.Minute, "maximum time to wait for each move")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// drill moves one application over its standbys.
type drill struct {
	a     *app
	flags *verbFlags
	out   io.Writer

	application *client.Application
	group, home string
	standbys    []string // those that can take it now
	skipped     []string // the others, with their states
}

func (a *app) runDrill(ctx context.Context, d *drill, name string) error {
	if err := a.run(ctx, func(c *client.Client) error { return d.plan(c, name) }); err != nil {
		return err
	}
	d.announce()
	if d.flags.dry {
		return nil
	}
	if !d.flags.yes {
		if err := confirm(ctx, fmt.Sprintf("Interrupt and move application %q?", d.application.Name)); err != nil {
			return err
		}
	}
	failure := d.visitAll(ctx)
	if err := d.goHome(ctx); err != nil {
		return errors.Join(failure, err)
	}
	if failure == nil && d.skipped != nil {
		return exit.Errorf(exit.Failure, "the drill has not proved every standby: %s", strings.Join(d.skipped, ", "))
	}
	return failure
}

// plan finds the group that moves, and the nodes to visit.
func (d *drill) plan(c *client.Client, name string) (err error) {
	if d.application, err = c.Application(name); err != nil {
		return err
	}
	found := d.application
	switch {
	case !found.Health.Serves():
		return exit.Errorf(exit.Failure, "application %q is %s, and a drill needs one that serves", found.Name, found.Health)
	case found.Standbys == nil:
		return exit.Errorf(exit.Failure, "this server names no standbys, because it runs an earlier version: use clusctl group move")
	case len(found.Standbys) == 0 || len(found.Nodes) != 1:
		return exit.Errorf(exit.Failure, "application %q has no standby: it already runs on every node that may own it", found.Name)
	}
	d.group, d.home = found.Groups[0].Name, found.Nodes[0]
	d.standbys, d.skipped = nil, nil
	for _, standby := range found.Standbys {
		state := ""
		if err = c.With(client.Nodes, standby.Node, func(o *client.Object) (failed error) {
			state, _, failed = o.State()
			return failed
		}); err != nil {
			return err
		}
		if state == "Up" {
			d.standbys = append(d.standbys, standby.Node)
		} else {
			d.skipped = append(d.skipped, standby.Node+" is "+state)
		}
	}
	if d.standbys == nil {
		return exit.Errorf(exit.Failure, "no standby can take application %q now: %s", found.Name, strings.Join(d.skipped, ", "))
	}
	return nil
}

// announce says what outage to expect.
func (d *drill) announce() {
	moves := len(d.standbys) + 1
	d.say("The drill moves %q from %s to %s, and back.", d.application.Name, d.home, strings.Join(d.standbys, ", then to "))
	if last := d.application.MoveSeconds; last > 0 {
		each, total := application.Incident{DownSeconds: last}, application.Incident{DownSeconds: last * float64(moves)}
		d.say("Expect %d interruptions of about %s each, as in its last move or restart, and %s in total.", moves, each.Length(), total.Length())
	} else {
		d.say("Expect %d interruptions, each as long as its stop and its start. None has been measured yet.", moves)
	}
	d.say("If it has a health check that does not pass on a standby, it is down for its HealthCheckStartTime.")
	for _, skipped := range d.skipped {
		d.say("%s, so it is left out.", skipped)
	}
}

func (d *drill) say(format string, args ...any) {
	fmt.Fprintln(d.out, printable.String(fmt.Sprintf(format, args...)))
}

// visitAll moves the application to each standby, until it fails on one.
func (d *drill) visitAll(ctx context.Context) error {
	for _, node := range d.standbys {
		w := d.waiter(node)
		w.Confirm = drillHold
		w.Recovery = time.Nanosecond // a restart would hide the failure
		if err := d.move(ctx, w, ops.MoveReturnOnError); err != nil {
			d.say("%s: failed", node)
			return fmt.Errorf("the drill has failed on %s: %w", node, err)
		}
		d.say("%s: serves", node)
	}
	return nil
}

// goHome moves the application back, unless the cluster has done that.
func (d *drill) goHome(ctx context.Context) error {
	back := "clusctl group move " + reason.ShellQuote(d.group) + " " + reason.ShellQuote(d.home)
	if ctx.Err() != nil {
		return fmt.Errorf("the drill was interrupted: move the application back with %s", back)
	}
	if err := d.move(ctx, d.waiter(d.home), 0); err != nil {
		return fmt.Errorf("the application does not serve on %s again: %w", d.home, err)
	}
	d.say("%s: serves again", d.home)
	return nil
}

func (d *drill) waiter(node string) *waiter {
	w := newWaiter(&verb{goal: health.GoalOnline}, d.flags.limit)
	w.Move.To, w.renewal = node, d.flags.renewal
	return w
}

// move moves the group to the waiter's node, and waits until it serves there.
func (d *drill) move(ctx context.Context, w *waiter, flags uint32) error {
	request := ops.Repeatable(win32.ErrInvalidState, ops.MoveGroupWith(flags, ops.GuestInput(migration.Best)))
	err := d.a.run(ctx, func(c *client.Client) error {
		if err := w.watchGuests(c, migration.Query{Group: d.group}); err != nil {
			return err
		}
		return c.With(client.Groups, d.group, func(o *client.Object) error { return whenIdle(request, d.flags.limit)(c, o, []string{w.Move.To}) })
	})
	if err != nil && !errors.Is(err, client.Pending) {
		return err
	}
	return d.a.wait(ctx, client.Groups, d.group, w)
}
