package main

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/exit"
)

// manCommand prints the manual page as Markdown. Packaging converts it, so that the daemon need not
// link a converter.
func manCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man",
		Short:  "Print the manual page in Markdown",
		Hidden: true,
		Args:   noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(manual(cmd.Root()))
			return err
		},
	}
}

// manual returns a Markdown page that describes all commands.
func manual(root *cobra.Command) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%% \"CLUSD\" \"1\" \"\" \"clusd %s\" \"clusd\"\n\n# NAME\nclusd - %s\n\n# SYNOPSIS\n**clusd** *COMMAND*\n\n# COMMANDS\n", version, root.Short)
	var describe func(cmd *cobra.Command)
	describe = func(cmd *cobra.Command) {
		if cmd.Runnable() && cmd != root && !cmd.HasSubCommands() {
			text := cmd.Long
			if text == "" {
				text = cmd.Short + "."
			}
			fmt.Fprintf(&b, "## %s\n%s\n\n", strings.TrimPrefix(cmd.UseLine(), "clusd "), text)
			if flags := cmd.LocalFlags().FlagUsages(); flags != "" {
				fmt.Fprintf(&b, "```\n%s```\n\n", flags)
			}
		}
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				describe(sub)
			}
		}
	}
	describe(root)
	b.WriteString("# EXIT STATUS\n")
	for code, when := range exit.Descriptions {
		fmt.Fprintf(&b, "**%d**\n: %s\n\n", code, when)
	}
	b.WriteString("# FILES\n/etc/clusd/clusd.yaml, /var/lib/clusd, /usr/share/doc/clusd\n\n# SEE ALSO\n**clusctl**(1)\n")
	return b.Bytes()
}
