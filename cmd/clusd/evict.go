package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/api/control"
)

func evictCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "evict NODE --config FILE",
		Short: "Permanently remove a node or the witness from the cluster",
		Long: `Permanently remove a node or the witness from the cluster, even if it is down.
The node's groups first move to other nodes, with no time limit; Ctrl-C cancels.
Once the command has succeeded, the cluster does not need the machine. The cluster
rejects its certificate. When the machine learns of that, it stops, renames its
database, and can join a cluster again. The local node must be running and active;
it may be the node to remove.

The machine's disk keeps the cluster's keys. Replace them with clusctl keys rotate.`,
		Args: oneName,
	}
	path := configFlag(cmd.Flags())
	force := cmd.Flags().Bool("force", false, "even if the node has the only current copy of a clone's data")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		e, err := node.Evict(cmd.Context(), c, cmd.ErrOrStderr(), args[0], *force)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "%s is no longer part of cluster %s\n", e.Node, e.Cluster)
		if e.Warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", e.Warning)
		}
		fmt.Fprintln(cmd.ErrOrStderr(), control.AfterEviction)
		return nil
	}
	return cmd
}
