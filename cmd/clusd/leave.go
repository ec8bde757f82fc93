package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
)

func leaveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave --config FILE",
		Short: "Take this node out of its cluster for good",
		Long: `Take this node, which must be running and active, out of its cluster for good.
Its groups go to other nodes, for as long as that takes (Ctrl-C gives up). It hands
leadership and its vote over, stops, and sets its database aside. To stop it for a
while end clusd run instead: systemctl stop clusd.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		e, err := node.Evict(cmd.Context(), c, cmd.ErrOrStderr(), "")
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s has left cluster %s; to join one again: clusd join\n", e.Node, e.Cluster)
		return nil
	}
	return cmd
}
