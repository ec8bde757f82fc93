package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

// maxFreeze limits --timeout. A node that crashes while it is frozen needs a new database.
const maxFreeze = time.Hour

func freezeCommand() *cobra.Command {
	var o node.FreezeOptions
	cmd := &cobra.Command{
		Use:   "freeze [--drain] --config FILE",
		Short: "Prepare this node for a snapshot of its disk",
		Long: `Prepare this node or witness for a snapshot of its disk. Run clusd backup thaw after
the snapshot. The command writes an archive as clusd backup prepare does, waits
until no other node is frozen, hands leadership over, and marks the database.
A node that is restored from the snapshot finds the mark, and gets a new database
from the cluster. The node keeps its groups, even if its file system is frozen.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	cmd.Flags().BoolVar(&o.Drain, "drain", false, "move the groups away until the thaw; use it if the snapshot pauses the machine")
	cmd.Flags().BoolVar(&o.Force, "force", false, "freeze even if another node stays frozen or the drain fails")
	cmd.Flags().DurationVar(&o.Timeout, "timeout", time.Minute, "time after which the freeze ends without a thaw")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.Timeout < time.Second || o.Timeout > maxFreeze {
			return exit.Errorf(exit.Usage, "--timeout: %s is not allowed; allowed: 1s to 1h", o.Timeout)
		}
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		// The snapshot is useful without the archive, but dangerous without the mark.
		if witness, e := clusdb.IsWitness(c.DatabaseDir()); e == nil && !witness {
			if _, e = node.PrepareBackup(cmd.Context(), c, node.BackupOptions{}); e != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: the snapshot will have no current archive: %v\n", e)
			}
		}
		warnings, err := node.Freeze(cmd.Context(), c, o)
		for _, w := range warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", w)
		}
		if err == nil {
			fmt.Fprintf(cmd.OutOrStdout(), "%s is frozen: take the snapshot and run clusd backup thaw within %s\n", c.NodeName, o.Timeout)
		}
		return err
	}
	return cmd
}

func thawCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "thaw --config FILE",
		Short: "End a freeze after the snapshot",
		Long: `End a freeze. Thaw the file system first. The command fails if the freeze has timed
out: the snapshot may then lack the mark, and must be discarded.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		switch wasFrozen, err := node.Thaw(cmd.Context(), c); {
		case err != nil:
			return err
		case wasFrozen:
			fmt.Fprintf(cmd.OutOrStdout(), "%s is thawed\n", c.NodeName)
		default:
			fmt.Fprintf(cmd.OutOrStdout(), "%s was not frozen\n", c.NodeName)
		}
		return nil
	}
	return cmd
}
