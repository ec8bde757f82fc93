package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

func joinCommand() *cobra.Command {
	var nodeName, addr string
	var j node.JoinOptions
	cmd := &cobra.Command{
		Use:   "join HOST [--token TOKEN] --config FILE",
		Short: "Make this machine a node of a cluster",
		Long: `Make this machine a node of the cluster that HOST (a name or address, with :PORT
if it is not 3344) is of. The token comes from clusd token create on a node of
that cluster; without --token it is asked for, or the first line of standard
input, so that nobody reads it in the list of processes or in a log. The node
takes part, and receives the database, when it runs.`,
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
	cmd.Flags().BoolVar(&j.Replace, "replace", false, "take the place of the node of this name, which is down and whose database is lost or damaged")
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
	fmt.Fprintf(cmd.ErrOrStderr(), "%s was a link, and has the key itself now: to protect a stolen disk, put it away again as docs/security.md says\n",
		clusdb.SecretsFile(c.DatabaseDir()))
}
