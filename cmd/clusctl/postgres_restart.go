package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/api/progress"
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
		if err != nil {
			return err
		}
		restart := progress.DatabaseRestart{Plan: plan}
		question := fmt.Sprintf("Restart database %q? Its clients lose their connections once.", args[0])
		rehearse := func(c *client.Client) error { return restart.Rehearse(remoteCluster{c}, db) }
		if proceed, err := a.preview(cmd, question, described("would restart database "+db.Name, rehearse), nil); !proceed {
			return err
		}
		w := a.databaseWait(cmd, db.Name, f.limit)
		restart.Done = func(i *clones.Instance, switchedOver bool) { printRestart(cmd.OutOrStdout(), w.last, i, switchedOver) }
		return w.until(cmd.Context(), restart.Advance)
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

func printRestart(out io.Writer, db *clones.Clone, i *clones.Instance, switchedOver bool) {
	server := "standby"
	if switchedOver {
		server = "former primary"
		fmt.Fprintln(out, "switched over to", printable.String(db.Promoted[0]))
	} else if i.Promoted {
		server = "primary"
	}
	fmt.Fprintln(out, "restarted the", server, "on", printable.String(i.Node))
}

// remoteCluster is a progress.Cluster over ClusAPI.
type remoteCluster struct{ c *client.Client }

func (r remoteCluster) GroupState(group string) (string, error) { return ops.GroupState(r.c, group) }

func (r remoteCluster) MoveGroup(group string) error {
	return r.c.With(client.Groups, group, func(o *client.Object) error { return o.MoveGroup(nil, 0) })
}

func (r remoteCluster) RestartResource(resource string) error {
	return r.c.With(client.Resources, resource, (*client.Object).Restart)
}
