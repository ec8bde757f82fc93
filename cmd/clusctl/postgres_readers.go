package main

import (
	"errors"

	"github.com/spf13/cobra"

	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const postgresReadersHelp = `Give a database a second address for readers. It follows a standby that is current, and the primary if there is none.

The address is in the group NAME-readers. The command waits until that is online. To remove the address, delete the group.`

func (a *app) postgresReadersCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "readers NAME --address ADDRESS/PREFIX", Short: "Add an address for readers, which follows a standby", Long: postgresReadersHelp,
		Args: takes("NAME"), ValidArgsFunction: a.completeClone,
	}
	var req postgres.ReadersRequest
	cmd.Flags().StringVar(&req.Address, "address", "", "the address for readers, such as 192.0.2.101/24")
	limit := cmd.Flags().Duration("wait-timeout", databaseWaitTimeout, "maximum time to wait")
	dry := dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if req.Name = args[0]; req.Address == "" {
			return exit.Usagef("postgres readers takes --address, such as 192.0.2.101/24; see clusctl network list")
		}
		if err := a.change(cmd, "", described("would add an address for the readers of database "+req.Name, readersSender(req))); err != nil || *dry {
			return err
		}
		wait := waitVerb()
		wait.goal = health.GoalOnline
		return a.doVerb(cmd, noun{class: client.Groups}, &wait, &verbFlags{wait: true, limit: *limit}, []string{postgres.ReadersName(req.Name)})
	}
	return cmd
}

// readersSender returns a function that sends the request, and is safe to retry.
func readersSender(req postgres.ReadersRequest) func(*client.Client) error {
	lost := false
	return func(c *client.Client) error {
		err := callDatabase(c, control.AddDatabaseReaders, req, new(int))
		if lost && errors.Is(err, win32.ErrObjectAlreadyExists) {
			return nil
		}
		lost = lost || client.Lost(err)
		return err
	}
}
