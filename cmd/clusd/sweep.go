package main

import (
	"errors"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
	"clusd/resmon"
	"clusd/resmon/guard"
)

// sweepCommand stops leftover resources after all clusd processes were killed. systemd runs it when
// the service has ended.
func sweepCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "sweep", Hidden: true, Args: noArgs}
	path := configFlag(cmd.Flags())
	cmd.RunE = func(*cobra.Command, []string) error {
		c, wrong := config.Load(*path)
		if wrong != nil { // resources must be stopped even with an invalid configuration
			c = config.Salvage(*path)
		}
		options, err := node.MonitorOptions(c)
		options.Log = func(_, text string, _ map[string]string) { cmd.PrintErrln(text) }
		if err == nil {
			err = resmon.Sweep(options, guard.Options{})
		}
		return errors.Join(wrong, err)
	}
	return cmd
}
