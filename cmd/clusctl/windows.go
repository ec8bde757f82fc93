package main

import "github.com/spf13/cobra"

func (a *app) windowsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "windows", Short: "Prepare the cluster for Windows' tools", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.windowsCheckCommand(), a.windowsRecordCommand(), a.windowsReportCommand())
	return cmd
}
