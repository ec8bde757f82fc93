package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"clusd/internal/host/unitgate"
)

func releaseUnitsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "release-units",
		Short: "Let systemd start the clustered units on this machine, without the cluster",
		Long: `Let systemd start the clustered units on this machine, without the cluster.
This is for an emergency, or for a machine that has left its cluster. It needs
neither a running clusd nor quorum. It starts and stops nothing, but an enabled
unit starts at the next boot. Before a unit starts, make sure that it runs on no
other machine.

clusd reserves the units again within a minute while this node is active in its
cluster. To prevent that, stop clusd first.`,
		Args: noArgs,
	}
	keepEvicted := cmd.Flags().Bool("keep-evicted", false, "keep the units that stayed reserved when this machine was evicted, as removing the package does")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		var released, kept []string
		if *keepEvicted {
			released, kept, err = unitgate.ReleaseUnlessEvicted(cmd.Context())
		} else {
			released, err = unitgate.Release(cmd.Context())
		}
		if err != nil {
			return fmt.Errorf("release the units: %w", err)
		}
		printReleased(cmd.OutOrStdout(), released, kept)
		return nil
	}
	return cmd
}

func printReleased(out io.Writer, released, kept []string) {
	if len(released)+len(kept) == 0 {
		fmt.Fprintln(out, "no unit is reserved on this machine")
	}
	for _, unit := range released {
		fmt.Fprintln(out, "released", unit)
	}
	if len(released) > 0 {
		fmt.Fprintln(out, "an enabled unit starts at the next boot: disable each one that a cluster still runs")
	}
	for _, unit := range kept {
		fmt.Fprintf(out, "kept %s from starting, because the cluster may still run it; to take it back, delete %s and run systemctl daemon-reload\n",
			unit, unitgate.DropIn(unit))
	}
}
