package main

import (
	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logon"
)

func domainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "domain",
		Short: "NTLM for domain users: check the set-up of this node",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	check := &cobra.Command{
		Use:   "check",
		Short: "Tell whether domain users can log on here with NTLM, and what is missing",
		Long: `Looks for the key of the machine account (auth.machine_account) in the keytab, for the domain controllers, and makes a secure
channel with each of them, as a logon with NTLM of a domain user does. The exit code is 6 when something is wrong.`,
		Args: noArgs,
	}
	path := configFlag(check.Flags())
	check.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		return logon.CheckDomain(cmd.Context(), c, cmd.OutOrStdout())
	}
	cmd.AddCommand(check)
	return cmd
}
