package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
)

func evictCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "evict NODE --config FILE",
		Short: "Take a node, or the witness, out of the cluster for good",
		Long: `Take a node, or the witness, out of the cluster for good, also one that is down.
Its groups go to other nodes first, for as long as that takes; Ctrl-C gives up. When
this command has ended well nobody needs the machine any more. Its certificate is
refused; once it hears of that it stops, sets its database aside, and can join a
cluster again. The node with this configuration must be running and active; it may
be the one that goes.`,
		Args: oneName,
	}
	path := configFlag(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		e, err := node.Evict(cmd.Context(), c, cmd.ErrOrStderr(), args[0])
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s is no longer part of cluster %s\n", e.Node, e.Cluster)
		return nil
	}
	return cmd
}
