package main

import (
	"github.com/spf13/cobra"

	"clusd/opnums"
)

func coverageCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "coverage",
		Short: "List the MS-CMRP methods and whether each is implemented",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return opnums.WriteCoverage(cmd.OutOrStdout()) },
	}
}
