package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

func (a *app) logoutCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "logout",
		Short: "Remove the account and its password from the profile",
		Long: `Remove the account and its password from the profile. The hosts stay, so the next login needs no
--host. Kerberos tickets are not affected: remove them with kdestroy.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := a.loadProfile()
			if err != nil {
				return err
			}
			if p.User == "" && p.Password == "" && !p.Kerberos {
				fmt.Fprintln(cmd.OutOrStdout(), "The profile has no account.")
				return nil
			}
			path, err := a.saveProfile(&profile{Hosts: p.Hosts})
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "Removed the account from %s.\n", path)
			}
			return err
		},
	})
}
