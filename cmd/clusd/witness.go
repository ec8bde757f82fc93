package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

func witnessCommand() *cobra.Command {
	var nodeName, addr string
	j := node.JoinOptions{Witness: true}
	cmd := &cobra.Command{
		Use:   "witness [HOST [--token TOKEN] [--replace]] --config FILE",
		Short: "Run a witness, which only votes, on a third machine",
		Long: `Run a witness in the foreground. A witness has a vote, so that a two-node cluster
survives the loss of either node. It runs no groups and serves no clients.
On the first start, give HOST to join that host's cluster with a token from
clusd token create; without --token the command prompts for it. Later starts
need no arguments.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 0 && (j.Token != "" || j.Replace) {
				return exit.Errorf(exit.Usage, "witness takes at most one host, and --token and --replace require it; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	path := configFlag(cmd.Flags())
	tokenFlag(cmd.Flags(), &j.Token)
	nodeFlags(cmd.Flags(), &nodeName, &addr)
	cmd.Flags().BoolVar(&j.Replace, "replace", false, "replace a lost witness")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var c *config.Config
		err := withNodeConfig(*path, nodeName, addr, func(entering *config.Config) (err error) {
			if c = entering; len(args) == 0 {
				return nil
			}
			joined, err := joinInteractively(cmd, c, args[0], j)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "%s is the witness of cluster %s\n", c.NodeName, joined.Cluster)
			}
			return err
		})
		if err != nil {
			return err
		}
		if witness, err := clusdb.IsWitness(c.DatabaseDir()); err == nil && !witness {
			return exit.Errorf(exit.Database, "%s holds the database of a node, not of a witness: run it with clusd run", c.DatabaseDir())
		}
		return node.NewService(false, false).Run(cmd.Context(), c)
	}
	return cmd
}
