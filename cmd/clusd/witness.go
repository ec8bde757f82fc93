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
		Short: "Run a witness, which votes and does nothing else, on a third machine",
		Long: `Run a witness in the foreground: a machine that has a vote in the cluster, so that
two nodes survive the loss of either, but runs no groups and answers no clients.
The first time it joins the cluster that HOST is of, with a token from
clusd token create, which is asked for without --token; later it takes no arguments.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 0 && (j.Token != "" || j.Replace) {
				return exit.Errorf(exit.Usage, "witness takes one host, and --token and --replace with it alone; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	path := configFlag(cmd.Flags())
	tokenFlag(cmd.Flags(), &j.Token)
	nodeFlags(cmd.Flags(), &nodeName, &addr)
	cmd.Flags().BoolVar(&j.Replace, "replace", false, "take the place of a witness that is lost")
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
