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
		Short: "Replay a leader's failover decisions from its trace and compare the results",
		Long: `Replay the failover decisions that a node made as leader, and compare the results
with the recorded ones. FILE is trace-0.jsonl (newest) or trace-1.jsonl in the
node's directory. Each event is printed with the actions that it caused. The exit
code is 1 if this version decides differently.`,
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
