package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

func tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Manage join tokens", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var life time.Duration
	var count int
	create := &cobra.Command{
		Use:   "create --config FILE",
		Short: "Print a single-use token that lets one node join",
		Long: `Print a single-use token that lets one node join before the token expires. This
node must be running and active. Anyone who has the token can join, so keep it
secret until it is used.`,
		Args: noArgs,
	}
	path := configFlag(create.Flags())
	create.Flags().DurationVar(&life, "life", time.Hour, "how long the token can be used")
	create.Flags().IntVar(&count, "count", 1, "how many tokens to print, one on each line")
	create.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		if life < time.Second || life > 365*24*time.Hour {
			return exit.Errorf(exit.Usage, "--life: %s is not allowed; allowed: 1s to 8760h", life)
		}
		if count < 1 || count > 64 {
			return exit.Errorf(exit.Usage, "--count: %d is not allowed; allowed: 1 to 64", count)
		}
		for range count {
			token, err := node.CreateToken(cmd.Context(), c, life)
			if err != nil {
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), token)
		}
		return nil
	}
	cmd.AddCommand(create)
	return cmd
}

func tokenFlag(f *pflag.FlagSet, token *string) {
	f.StringVar(token, "token", "", "join token from clusd token create (default: prompt for it)")
}

// readToken returns the token from the command line, or prompts for it.
func readToken(cmd *cobra.Command, given string) (string, error) {
	if given != "" {
		return given, nil
	}
	return readSecret(cmd, "token", "token: ")
}
