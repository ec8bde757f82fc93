package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const postgresRestartHelp = `Restart the standbys one by one, and then switch over, which restarts the former primary.

Use this to apply a parameter that needs a restart, or a new minor version. Each step waits until all standbys can take over. ` +
	`A database without standbys is restarted in place.`

func (a *app) postgresRestartCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restart NAME", Short: "Restart the servers of a database, the standbys first", Long: postgresRestartHelp,
		Args: takes("NAME"), ValidArgsFunction: a.completeClone,
	}
	f := databaseFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var db *clones.Clone
		var plan *clones.Restart
		err := a.run(cmd.Context(), func(c *client.Client) (failed error) {
			if db, failed = ops.Clone(c, args[0]); failed == nil {
				plan, failed = planRestart(db)
			}
			return failed
		})
		if err == nil {
			err = f.begin(cmd, "Restart database %q? Its clients lose their connections once.", args[0])
		}
		if err != nil {
			return err
		}
		if f.dry {
			fmt.Fprintln(cmd.OutOrStdout(), "would restart database", printable.String(db.Name))
			return nil
		}
		w := a.databaseWait(cmd, db.Name, f.limit)
		w.last = db
		return w.restart(cmd.Context(), plan, func(step string) { fmt.Fprintln(cmd.OutOrStdout(), printable.String(step)) })
	}
	return cmd
}

// planRestart adds exit codes and advice to the refusals of clones.NewRestart.
func planRestart(db *clones.Clone) (*clones.Restart, error) {
	plan, err := clones.NewRestart(db)
	switch {
	case errors.Is(err, win32.ErrInvalidParameter):
		return nil, exit.Usagef("%s", err.Error())
	case errors.Is(err, win32.ErrResourceNotOnline):
		return nil, exit.Errorf(exit.Failure, "%s: see clusctl clone show %s", err.Error(), db.Name)
	case err != nil:
		return nil, exit.Errorf(exit.Failure, "%s%s", err.Error(), databaseTrouble(db))
	}
	return plan, nil
}

// restart takes the steps of a plan, and calls done after each.
func (w *databaseWait) restart(ctx context.Context, plan *clones.Restart, done func(step string)) error {
	for {
		i, switchOver := plan.Next(w.last)
		step, server := w.restartInstance, "standby"
		switch {
		case i == nil:
			return nil
		case switchOver:
			step, server = w.switchOver, "former primary"
		case i.Promoted:
			server = "primary"
		}
		if err := step(ctx, i); err != nil {
			return err
		}
		if switchOver {
			done("switched over to " + w.last.Promoted[0])
		}
		done("restarted the " + server + " on " + i.Node)
	}
}

func (w *databaseWait) restartInstance(ctx context.Context, i *clones.Instance) error {
	return w.renew(ctx, i, client.Resources, i.Resource, ops.AtMostOnce((*client.Object).Restart))
}

// switchOver moves the primary role away from an instance, whose server then starts as a standby.
func (w *databaseWait) switchOver(ctx context.Context, i *clones.Instance) error {
	err := w.until(ctx, func(_ *client.Client, db *clones.Clone) (bool, error) {
		_, obstacle := db.SwitchableRole("") // a restarted standby may not have its score yet
		return obstacle == nil, nil
	})
	if err == nil {
		err = w.renew(ctx, i, client.Groups, w.last.Roles[0].Group, ops.Repeatable(win32.ErrInvalidState, ops.MoveGroup(0)))
	}
	if err == nil && slices.Contains(w.last.Promoted, i.Node) {
		err = exit.Errorf(exit.Failure, "all servers were restarted, but the primary is still on %s: see clusctl history", i.Node)
	}
	return err
}

// renew acts on an object, and waits until the server of an instance has restarted and the database
// is ready.
func (w *databaseWait) renew(ctx context.Context, i *clones.Instance, class *client.Class, name string, do ops.Action) error {
	do = whenIdle(do, w.deadline)
	err := w.run(ctx, func(c *client.Client) error {
		failed := c.With(class, name, func(o *client.Object) error { return do(c, o, nil) })
		if errors.Is(failed, client.Pending) {
			return nil
		}
		return failed
	})
	if err != nil {
		return err
	}
	err = w.until(ctx, func(_ *client.Client, db *clones.Clone) (bool, error) {
		return db.Restarted(i), nil
	})
	if err != nil {
		return err
	}
	return w.untilReady(ctx)
}
