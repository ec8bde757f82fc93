package main

import (
	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/node"
	"clusd/internal/host/hangup"
)

// witnessStoreCommand does the I/O of a witness on a share, a disk or a blob. Only a node starts it.
func witnessStoreCommand() *cobra.Command {
	return &cobra.Command{
		Use: node.WitnessStoreCommand, Hidden: true, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			hangup.Survive()
			return node.ServeWitnessStore()
		},
	}
}
