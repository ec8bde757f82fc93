package main

import "github.com/spf13/cobra"

func backupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "Back up the cluster through this node, and support backup tools", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(backupStateCommand(), backupCreateCommand(), backupWriterCommand(), backupPrepareCommand(), backupFilesCommand())
	cmd.AddCommand(freezeCommand(), thawCommand())
	return cmd
}
