package main

import (
	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/devcluster"
)

func devCommand() *cobra.Command {
	d := &devcluster.Cluster{}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a throw-away cluster, and say how to connect to it",
		Long: `Run a throw-away cluster in the foreground until SIGINT or SIGTERM, each node as
a process of its own. A line that starts with READY tells that clients may
connect. The state of node I is in DIR/nodeI: clusd.yaml, clusd.log, clusd.pid,
users.json and the database. A DIR that holds a cluster already is run again.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.IdentityGiven = cmd.Flags().Changed("cluster") || cmd.Flags().Changed("persona")
			return d.Run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.IntVar(&d.Nodes, "nodes", 1, "number of nodes, to 9, on consecutive addresses; a DIR that holds more runs all of them")
	f.StringVar(&d.Dir, "dir", "", "directory for the state (default: a temporary one, removed at the end)")
	f.StringVar(&d.Addr, "addr", devcluster.DefaultAddress, "loopback address of the first node")
	f.StringVar(&d.Name, "cluster", "DEMO", "name of the cluster")
	f.StringVar(&d.User, "user", "admin", "account that is made")
	f.StringVar(&d.Password, "password", "", "its password (default: a random one, printed)")
	personaFlag(f, &d.Persona)
	f.BoolVar(&d.Version2, "version2", false, "offer version 2 of the cluster protocol too")
	return cmd
}
