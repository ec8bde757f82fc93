package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
	"clusd/internal/api/timing"
)

// personaFlag adds --persona to flags.
func personaFlag(flags *pflag.FlagSet, persona *int) {
	flags.IntVar(persona, "persona", schema.DefaultPersona, "Windows version that clients see: "+node.AllowedPersonas())
}

func formCommand() *cobra.Command {
	var name, nodeName, addr, access, profile string
	var persona int
	cmd := &cobra.Command{
		Use:   "form --config FILE --name CLUSTER",
		Short: "Create a new cluster with this node as its only member",
		Args:  noArgs,
	}
	path := configFlag(cmd.Flags())
	cmd.Flags().StringVar(&name, "name", "", "name of the cluster")
	cmd.Flags().StringVar(&access, "ip", "", "address of the cluster with its prefix length, such as 192.0.2.10/24; it fails over with the cluster name")
	nodeFlags(cmd.Flags(), &nodeName, &addr)
	personaFlag(cmd.Flags(), &persona)
	cmd.Flags().StringVar(&profile, "timing", timing.Standard, "how long a node may be unresponsive before its groups fail over: "+strings.Join(timing.Names(), ", "))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withNodeConfig(*path, nodeName, addr, func(c *config.Config) error {
			_, noLink := os.Readlink(registry.SecretsFile(c.DatabaseDir()))
			if err := node.Form(c, name, access, profile, persona); err != nil {
				return err
			}
			if noLink == nil { // a new cluster always has a new key
				warnKeyUnlinked(cmd, c)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "formed cluster %s with node %s in %s; next: %s, clusd user add NAME\n",
				strings.ToUpper(name), c.NodeName, c.Dir, nextSteps(c, *path))
			return nil
		})
	}
	return cmd
}

// nextSteps lists the remaining setup steps of a new node. Fencing is left to the administrator,
// because it resets the machine.
func nextSteps(c *config.Config, path string) string {
	steps := "systemctl enable --now clusd"
	if c.Watchdog == "" {
		steps = "set fence.watchdog in " + path + ", " + steps
	}
	return steps
}
