package main

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
)

func gossipKeyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "gossip-key", Short: "Change the key by which nodes gossip", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	rotate := &cobra.Command{
		Use:   "rotate --config FILE",
		Short: "Make a new key, which all nodes use within seconds",
		Long: `Make a new key for the gossip of the nodes. They change to it without loss, once
all that are up know it. The cluster does so by itself every week, and when a
node was evicted.`,
		Args: noArgs,
	}
	path := configFlag(rotate.Flags())
	rotate.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		var version uint64
		if err := node.Call(cmd.Context(), c, http.MethodPost, "/gossip-key", nil, &version); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "a new key takes the place of version %d\n", version)
		return nil
	}
	cmd.AddCommand(rotate)
	return cmd
}
