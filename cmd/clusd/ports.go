package main

import (
	"github.com/spf13/cobra"

	"clusd/internal/host/portcheck"
)

// portsCommand tests the firewalls for clusctl, which runs it over ssh. It changes nothing.
func portsCommand() *cobra.Command {
	return &cobra.Command{Use: "ports", Hidden: true, Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error {
		return portcheck.Serve(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
	}}
}
