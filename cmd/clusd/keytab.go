package main

import (
	"net/http"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logon"
	"clusd/cmd/clusd/internal/node"
)

func keytabCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keytab",
		Short: "Kerberos: check the set-up of this node",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	check := &cobra.Command{
		Use:   "check",
		Short: "Tell whether clients of a domain can log on here, and what is missing",
		Long: `Looks at the keytab (auth.keytab): which services it has keys for, of which types and versions, and which of the names of
this node and its cluster are missing; at the names in DNS; at the clock, which must be within five minutes of the
domain controller's; and whether that has the same keys. The exit code is 6 when something is wrong.`,
		Args: noArgs,
	}
	path := configFlag(check.Flags())
	cluster := check.Flags().String("cluster", "", "name of the cluster, when the node does not run")
	kdc := check.Flags().String("kdc", "", "address of a domain controller, when DNS does not tell")
	check.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		names := []string{c.NodeName}
		if *cluster == "" {
			var s clusdb.Status
			if node.Call(cmd.Context(), c, http.MethodGet, "/status", nil, &s) == nil {
				*cluster = s.Cluster
			}
		}
		if *cluster != "" {
			names = append(names, *cluster)
		}
		return logon.CheckKeytab(cmd.Context(), c, cmd.OutOrStdout(), names, *kdc)
	}
	cmd.AddCommand(check)
	return cmd
}
