package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/manifest"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/opnums/client"
)

func (a *app) applyCommand() *cobra.Command {
	var path string
	var dry, yes bool
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update groups and resources from a YAML file",
		Long: `Create or update the groups, resources, dependencies, owners and properties that a YAML file
declares. The command prints the required steps and asks for confirmation. Anything that the file
does not mention stays unchanged. Applying the same file again changes nothing.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			m, err := manifest.Read(cmd.InOrStdin(), path)
			if err != nil {
				return err
			}
			var steps []manifest.Step
			if err := a.run(cmd.Context(), func(c *client.Client) (err error) {
				steps, err = manifest.Plan(c, m)
				return err
			}); err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			for _, s := range steps {
				fmt.Fprintln(out, "+", printable.String(s.String()))
			}
			switch {
			case len(steps) == 0:
				fmt.Fprintln(out, "Nothing to do.")
				return nil
			case dry:
				return nil
			case !yes:
				if err := confirm(cmd.Context(), fmt.Sprintf("Do these %d steps?", len(steps))); err != nil {
					return err
				}
			}
			return a.applier(cmd.ErrOrStderr()).Apply(cmd.Context(), steps)
		},
	}
	cmd.Flags().StringVarP(&path, "file", "f", "", "YAML file; - for standard input")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only print the steps")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func (a *app) exportCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "export [GROUP...]",
		Short: "Print the cluster's groups as a YAML file for apply",
		Long:  "Print the named groups as a YAML file for apply. Without names, print all groups except the cluster's core groups.",
		RunE: func(cmd *cobra.Command, args []string) error {
			var m *manifest.Manifest
			err := a.run(cmd.Context(), func(c *client.Client) (err error) {
				m, err = manifest.Export(c, args)
				return err
			})
			if err != nil {
				return err
			}
			text, err := m.Text()
			if err == nil {
				_, err = io.WriteString(cmd.OutOrStdout(), text)
			}
			return err
		},
	}, "yaml")
}

// applier returns an Applier whose workers start at different nodes. A new group is placed on the
// node that its client is connected to, so this spreads the groups.
func (a *app) applier(progress io.Writer) *manifest.Applier {
	return &manifest.Applier{
		Connect: func(ctx context.Context, worker int, fn func(c *client.Client) error) error {
			own := *a
			if n := len(a.hosts); n > 0 {
				own.hosts = slices.Concat(a.hosts[worker%n:], a.hosts[:worker%n])
			}
			return own.run(ctx, fn)
		},
		RetryTimeout: a.retryTimeout,
		Progress:     progress,
	}
}
