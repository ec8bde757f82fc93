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
		Use: "gossip-key", Short: "Manage the key that encrypts gossip between nodes", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	rotate := &cobra.Command{
		Use:   "rotate --config FILE",
		Short: "Create a new key, which all nodes adopt within seconds",
		Long: `Create a new key for the gossip between nodes. The nodes switch to it without
losing messages, once all running nodes know it. The cluster also rotates the key
automatically every week and after an eviction.`,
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
		fmt.Fprintf(cmd.OutOrStdout(), "a new key will replace version %d\n", version)
		return nil
	}
	cmd.AddCommand(rotate)
	return cmd
}
