package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/opnums/client"
)

// manCommand writes manual pages, for packages.
func (a *app) manCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIRECTORY",
		Short:  "Write the manual pages",
		Hidden: true,
		Args:   takes("DIRECTORY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			return writeMan(cmd.Root(), args[0])
		},
	}
}

// writeMan writes the manual pages of cmd and all its subcommands.
func writeMan(cmd *cobra.Command, dir string) error {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() && sub.Name() != "completion" {
			if err := writeMan(sub, dir); err != nil {
				return err
			}
		}
	}
	var b bytes.Buffer
	page(&b, cmd)
	name := strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1"
	return os.WriteFile(filepath.Join(dir, name), md2man.Render(b.Bytes()), 0o644)
}

// page writes a page in Markdown.
func page(w io.Writer, cmd *cobra.Command) {
	title := strings.ReplaceAll(cmd.CommandPath(), " ", "-")
	fmt.Fprintf(w, "%% %q \"1\" \"\" \"clusd %s\" \"clusd\"\n\n", strings.ToUpper(title), version)
	fmt.Fprintf(w, "# NAME\n%s - %s\n\n# SYNOPSIS\n**%s**\n\n", title, cmd.Short, cmd.UseLine())
	text := cmd.Long
	if text == "" {
		text = cmd.Short + "."
	}
	fmt.Fprintf(w, "# DESCRIPTION\n%s\n\n", text)
	if cmd.Example != "" {
		fmt.Fprintf(w, "# EXAMPLES\n```\n%s\n```\n\n", cmd.Example)
	}
	flags(w, "OPTIONS", cmd.NonInheritedFlags())
	flags(w, "GLOBAL OPTIONS", cmd.InheritedFlags())
	if !cmd.HasParent() {
		fmt.Fprint(w, "# EXIT STATUS\n")
		for code, what := range exitCodes {
			fmt.Fprintf(w, "**%d**\n: %s\n\n", code, what)
		}
		fmt.Fprint(w, "# ENVIRONMENT\n**CLUSCTL_HOST**, **CLUSCTL_USER**, **CLUSCTL_PASSWORD**\n: the hosts and the account; they override the profile\n\n"+
			"**CLUSCTL_WITNESS_SECRET**\n: the password or key for clusctl quorum witness\n\n"+
			"**CLUSCTL_SOCKET**\n: the control socket that is used if no host and no account is named, or none\n\n"+
			"**CLUSCTL_JSON_ERRORS**\n: if 1, an error is also printed as a line of JSON\n\n"+
			"**CLUSCTL_LOGIN**\n: the saved login to use instead of the current one\n\n"+
			"**CLUSCTL_PROFILE**\n: path of the profile\n\n**NO_COLOR**\n: disables colours\n\n# ERRORS\n")
		for _, e := range client.Explanations() {
			fmt.Fprintf(w, "**%s** (%d)\n: %s\n\n", e.Name, e.Code, strings.TrimSuffix(e.Means+": "+e.Next, ": "))
		}
	}
	var also []string
	if cmd.HasParent() {
		also = append(also, strings.ReplaceAll(cmd.Parent().CommandPath(), " ", "-"))
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() && sub.Name() != "completion" {
			also = append(also, strings.ReplaceAll(sub.CommandPath(), " ", "-"))
		}
	}
	if len(also) > 0 {
		fmt.Fprintf(w, "# SEE ALSO\n**%s**(1)\n", strings.Join(also, "**(1), **"))
	}
}

func flags(w io.Writer, title string, set *pflag.FlagSet) {
	if !set.HasAvailableFlags() {
		return
	}
	fmt.Fprintf(w, "# %s\n", title)
	set.VisitAll(func(f *pflag.Flag) {
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + "**, **" + name
		}
		if kind, usage := pflag.UnquoteUsage(f); kind != "" {
			fmt.Fprintf(w, "**%s** *%s*\n: %s\n\n", name, kind, usage)
		} else {
			fmt.Fprintf(w, "**%s**\n: %s\n\n", name, usage)
		}
	})
}
