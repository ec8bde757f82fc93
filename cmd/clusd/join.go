package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

func joinCommand() *cobra.Command {
	var nodeName, addr string
	var j node.JoinOptions
	cmd := &cobra.Command{
		Use:   "join HOST [--token TOKEN] --config FILE",
		Short: "Join this machine to a cluster as a node",
		Long: `Join this machine to the cluster that HOST belongs to. HOST is a name or address,
followed by :PORT if the port is not 3344. Get the token from clusd token create
on a node of that cluster. Without --token, the command prompts for it or reads
the first line of standard input, which keeps it out of process lists and logs.
The node receives the database and becomes active when you start it.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return exit.Errorf(exit.Usage, "join takes one host; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	path := configFlag(cmd.Flags())
	tokenFlag(cmd.Flags(), &j.Token)
	nodeFlags(cmd.Flags(), &nodeName, &addr)
	cmd.Flags().BoolVar(&j.Replace, "replace", false, "replace the node with the same name, which must be down, after its database was lost or damaged")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withNodeConfig(*path, nodeName, addr, func(c *config.Config) error {
			joined, err := joinInteractively(cmd, c, args[0], j)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s has joined cluster %s as node %d; next: %s\n", c.NodeName, joined.Cluster, joined.Node, nextSteps(c, *path))
			return nil
		})
	}
	return cmd
}

// joinInteractively joins a cluster, prints progress, and prompts for the token if necessary.
func joinInteractively(cmd *cobra.Command, c *config.Config, host string, j node.JoinOptions) (joined clusdb.Joined, err error) {
	if j.Token, err = readToken(cmd, j.Token); err != nil {
		return joined, err
	}
	who := c.NodeName
	if j.Witness {
		who = "the witness " + who
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "asking %s to let %s in ...\n", host, who)
	joined, err = node.Join(cmd.Context(), c, host, j)
	if joined.Unlinked {
		warnKeyUnlinked(cmd, c)
	}
	return joined, err
}

// warnKeyUnlinked warns that the key of the cluster's secrets has been written to the same disk as
// the database.
func warnKeyUnlinked(cmd *cobra.Command, c *config.Config) {
	fmt.Fprintf(cmd.ErrOrStderr(), "%s was a link and now contains the key itself: to protect against disk theft, move the key off the disk again as docs/explanations/security.md describes\n",
		registry.SecretsFile(c.DatabaseDir()))
}
