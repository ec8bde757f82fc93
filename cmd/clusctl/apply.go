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
		Short: "Make groups, resources, dependencies, owners and properties as a file declares them",
		Long: `Make groups, resources, dependencies, owners and properties as a YAML file declares them. First it prints the steps that
are missing, then it asks. What the file does not name stays as it is; a second apply has nothing to do.`,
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
	cmd.Flags().StringVarP(&path, "file", "f", "", "the file; - for standard input")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only print the steps")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	return cmd
}

func (a *app) exportCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "export [GROUP...]",
		Short: "Write a file for apply from the running cluster",
		Long:  "Write a file for apply from the running cluster: the groups named, or all but the cluster's own.",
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
