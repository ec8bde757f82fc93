package main

import (
	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/devcluster"
	"clusd/internal/host/hangup"
)

func devCommand() *cobra.Command {
	d := &devcluster.Cluster{}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a temporary cluster and print how to connect to it",
		Long: `Run a temporary cluster in the foreground until SIGINT or SIGTERM. Each node is a
separate process. A line that starts with READY means that clients can connect.
Node I keeps its state in DIR/nodeI: clusd.yaml, clusd.log, clusd.pid, users.json
and the database. If DIR already holds a cluster, that cluster is started again.
Edits of clusd.yaml are kept, unless the file contradicts the flags.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := hangup.Interrupts(cmd.Context())
			defer stop()
			return d.Run(ctx, cmd.OutOrStdout())
		},
	}
	devFlags(cmd, d, 1)
	return cmd
}

// devFlags adds the flags that describe a temporary cluster. nodes is the default of --nodes.
func devFlags(cmd *cobra.Command, d *devcluster.Cluster, nodes int) {
	f := cmd.Flags()
	cmd.PreRun = func(*cobra.Command, []string) { d.IdentityGiven = f.Changed("cluster") || f.Changed("persona") }
	f.IntVar(&d.Nodes, "nodes", nodes, "number of nodes (1 to 9), on consecutive addresses; if DIR holds more, all are started")
	f.StringVar(&d.Dir, "dir", "", "directory for the state (default: a temporary one, removed at the end)")
	f.StringVar(&d.Addr, "addr", devcluster.DefaultAddress, "loopback address of the first node")
	f.StringVar(&d.Name, "cluster", "DEMO", "name of the cluster")
	f.StringVar(&d.User, "user", "admin", "name of the account to create")
	f.StringVar(&d.Password, "password", "", "password of the account (default: a random one, printed)")
	personaFlag(f, &d.Persona)
	f.BoolVar(&d.Version2, "version2", false, "offer version 2 of the cluster protocol too, over TCP and to loopback clients over UDP")
	f.BoolVar(&d.SMB, "smb", false, "serve SMB too (needs root, samba and libnss-wrapper)")
	f.StringVar(&d.TypesDir, "types-dir", "", "directory of third-party resource types (default: that of clusd run)")
	f.StringVar(&d.OCFDir, "ocf-dir", "", "directory of OCF agents, as PROVIDER/NAME (default: that of clusd run)")
	f.StringVar(&d.FenceDir, "fence-dir", "", "directory of fence agents (default: that of clusd run)")
}
