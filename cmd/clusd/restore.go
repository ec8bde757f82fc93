package main

import "github.com/spf13/cobra"

func restoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore", Short: "Restore the cluster or one node from a backup", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(restoreClusterCommand())
	cmd.AddCommand(restoreNodeCommand())
	return cmd
}
