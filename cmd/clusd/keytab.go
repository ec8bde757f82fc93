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
		Short: "Check this node's Kerberos setup",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	check := &cobra.Command{
		Use:   "check",
		Short: "Check whether domain clients can log on with Kerberos",
		Long: `Check the Kerberos setup. The command lists the services, key types and key
versions in the keytab (auth.keytab), and reports missing names of this node and
its cluster. It checks these names in DNS, that the clock is within five minutes
of the domain controller's, and that the controller has the same keys for each
account. The exit code is 6 if a check fails.`,
		Args: noArgs,
	}
	path := configFlag(check.Flags())
	cluster := check.Flags().String("cluster", "", "name of the cluster, if the node is not running")
	kdc := check.Flags().String("kdc", "", "address of a domain controller, if DNS lists none")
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
