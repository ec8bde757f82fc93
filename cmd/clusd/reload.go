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
		Short: "Replace the running node's program and configuration while its groups run on",
		Long: `Replace the program of the running node by the one that is installed now, and
read its configuration anew. Groups stay online, and the node stays up; clients
connect again. A configuration that does not fit the node is refused. Should the
new program not be there before the run lease ends, everything stops and starts
again, here or elsewhere, as after a crash.`,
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
