package main

import (
	"github.com/spf13/cobra"

	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func (a *app) checkpointCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "checkpoint",
		Aliases: []string{"checkpoints"},
		Short:   "List and change the files that move with a resource",
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{
		Use: "list RESOURCE", Aliases: []string{"ls"}, Short: "List the checkpoints of a resource",
		Args: takes("RESOURCE"), ValidArgsFunction: a.complete(client.Resources),
	}
	cmd.AddCommand(a.shows(list, func(c *client.Client, args []string) (view, error) {
		t := &table{columns: []column{{"PATH", "path", false}}, empty: "The resource has no checkpoints."}
		return t, c.With(client.Resources, args[0], func(o *client.Object) error {
			paths, err := o.Checkpoints()
			for _, p := range paths {
				t.add(p)
			}
			return err
		})
	}))
	n := noun{class: client.Resources, plain: "resources"}
	cmd.AddCommand(
		a.verbCommand(n, verb{
			use: "add RESOURCE PATH", short: "Make a file or directory move with a resource", args: []string{"PATH"},
			do: ops.AddCheckpoint(),
		}),
		a.verbCommand(n, verb{
			use: "rm RESOURCE PATH", alias: "delete", short: "Remove a checkpoint and the cluster's copy of it; the files stay", args: []string{"PATH"},
			do: ops.Repeatable(win32.ErrFileNotFound, func(_ *client.Client, o *client.Object, args []string) error { return o.RemoveCheckpoint(args[0]) }),
		}),
	)
	return cmd
}
