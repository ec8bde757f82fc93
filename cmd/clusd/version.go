package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/buildinfo"
)

// version is set by the Makefile.
var version = "unknown"

// versionLine returns the output of clusd version and clusd --version.
func versionLine() string { return buildinfo.Line() + "\n" }

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  noArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprint(cmd.OutOrStdout(), versionLine())
		},
	}
}
