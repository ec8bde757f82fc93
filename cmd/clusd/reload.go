package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
)

func reloadCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reload --config FILE",
		Short: "Reload the node's binary and configuration without stopping its groups",
		Long: `Replace the running node's binary with the installed one, and reread its
configuration. Groups stay online and the node stays up; clients reconnect. A
configuration that does not match the node is refused. If the new process is not
running before the run lease expires, the node's groups stop and restart, here
or on another node, as after a crash.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		running, err := node.Reload(cmd.Context(), c)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s runs clusd %s; its groups ran on\n", c.NodeName, running)
		return nil
	}
	return cmd
}
