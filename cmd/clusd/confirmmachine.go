package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
)

func confirmMachineCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "confirm-machine [--latest] --config FILE",
		Short: "Let this machine take the place of the node whose disk it has",
		Long: `A node waits if its database may be a copy from another machine, is outdated, or may
be restored from a snapshot. This command confirms that the machine is to be that node.
Once the original is Down, the running cluster sends the current database and refuses
the original for good. If no quorum answers, the command changes nothing.

If the cluster has no quorum without this node, add --latest. The node then keeps its
database and its vote. That is safe only if the node has run nowhere since its disk
was moved, copied or snapshotted, and its former machine never runs again.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	latest := cmd.Flags().Bool("latest", false, "keep the database and the vote: the original has not run since, and never runs again")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		result, err := node.ConfirmMachine(cmd.Context(), c, *latest)
		if err != nil {
			return err
		}
		switch result {
		case node.Confirmed:
			fmt.Fprintf(cmd.OutOrStdout(), "this machine is now %s; a waiting clusd continues by itself\n", c.NodeName)
		case node.BeingReplaced:
			fmt.Fprintf(cmd.OutOrStdout(), "the cluster runs, and sends its database once %s is Down; switch off any other machine that runs as %[1]s\n", c.NodeName)
		case node.NotRefused:
			fmt.Fprintln(cmd.OutOrStdout(), "nothing to confirm: clusd has not refused this database as a copy")
		}
		return nil
	}
	return cmd
}
