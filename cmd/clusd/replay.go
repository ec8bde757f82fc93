package main

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/exit"
	"clusd/failover/engine"
)

func replayCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "replay FILE",
		Short: "Decide again what a node that led has decided, from its trace, and compare",
		Long: `Decide again what a node has decided while it led the cluster, and compare. FILE is
trace-0.jsonl or trace-1.jsonl in the directory of the node: the last steps of
failover, newest in trace-0. Each event is printed with the actions that it led to.
The exit code is 1 when this version decides otherwise.`,
		Args: oneName,
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := os.Open(args[0])
			if err != nil {
				return exit.Errorf(exit.Access, "%w", err)
			}
			defer func() { _ = f.Close() }() // read-only
			if err := engine.Replay(f, cmd.OutOrStdout()); err != nil {
				if errors.Is(err, engine.ErrReplay) {
					return err
				}
				return exit.Errorf(exit.Usage, "%s: %w", args[0], err)
			}
			return nil
		},
	}
}
