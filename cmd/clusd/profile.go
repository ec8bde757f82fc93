package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

func profileCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "profile KIND --config FILE",
		Short: "Save a CPU, memory or goroutine profile of the running node",
		Long: `Save a profile of the running node or witness, for use with go tool pprof.
KIND is one of: ` + strings.Join(node.ProfileKinds, ", ") + `. A CPU profile records for
--duration; the others are snapshots. The node keeps serving meanwhile.`,
		Args: oneName,
	}
	path := configFlag(cmd.Flags())
	out := cmd.Flags().String("out", "", "file to write (default: KIND.pprof)")
	duration := cmd.Flags().Duration("duration", 30*time.Second, "how long a CPU profile records, up to "+node.MaxProfileDuration.String())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		data, err := node.Profile(cmd.Context(), c, args[0], *duration)
		if err != nil {
			return err
		}
		name := cmp.Or(*out, args[0]+".pprof")
		if err := os.WriteFile(name, data, 0o600); err != nil {
			return exit.Errorf(exit.Access, "write the profile: %w", err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "wrote %s\n", name)
		return nil
	}
	return cmd
}
