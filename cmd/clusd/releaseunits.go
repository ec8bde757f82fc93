package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/internal/host/unitgate"
)

func releaseUnitsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "release-units",
		Short: "Let systemd start the clustered units on this machine, without the cluster",
		Long: `Let systemd start the clustered units on this machine, without the cluster.
This is for an emergency, and needs neither a running clusd nor quorum. It starts
and stops nothing. Before you start a unit, make sure that it runs on no other
machine.

clusd reserves the units again within a minute while this node is active in its
cluster. To prevent that, stop clusd first.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			units, err := unitgate.Release(cmd.Context())
			if err != nil {
				return fmt.Errorf("release the units: %w", err)
			}
			if len(units) == 0 {
				fmt.Fprintln(cmd.OutOrStdout(), "no unit is reserved on this machine")
			}
			for _, unit := range units {
				fmt.Fprintln(cmd.OutOrStdout(), "released", unit)
			}
			return nil
		},
	}
}
