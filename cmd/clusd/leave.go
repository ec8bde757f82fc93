package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/api/control"
)

func leaveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave --config FILE",
		Short: "Permanently remove this node from its cluster",
		Long: `Permanently remove this node from its cluster. The node must be running and active.
Its groups move to other nodes, with no time limit; Ctrl-C cancels. The node then
hands over leadership and its vote, stops, and renames its database. To stop a
node temporarily, use systemctl stop clusd instead.

The machine's disk keeps the cluster's keys. Replace them with clusctl keys rotate.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	force := cmd.Flags().Bool("force", false, "even if the node has the only current copy of a clone's data")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		e, err := node.Evict(cmd.Context(), c, cmd.ErrOrStderr(), "", *force)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s has left cluster %s; to join one again: clusd join\n", e.Node, e.Cluster)
		fmt.Fprintln(cmd.ErrOrStderr(), control.AfterEviction)
		return nil
	}
	return cmd
}
