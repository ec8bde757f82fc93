package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/lifecycle"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func (a *app) clusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Show and change the cluster itself",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	show := &cobra.Command{Use: "show", Aliases: []string{"properties"}, Short: "Show all properties of the cluster", Args: noArgs}
	cmd.AddCommand(
		a.shows(show, func(c *client.Client, _ []string) (view, error) { return properties(c.Cluster()) }),
		a.setCommand(client.Clusters, "Set properties of the cluster, all or none"),
		a.timingCommand(), a.maintenanceCommand(client.Clusters), a.renameClusterCommand(), a.accessCommand(), a.shutdownCommand(),
		a.createClusterCommand(), a.checkMachinesCommand(), a.updateCommand(), a.rebalanceCommand(), a.activeDirectoryCommand(),
	)
	return cmd
}

func (a *app) renameClusterCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "rename NAME", Short: "Rename the cluster; take the resource Cluster Name offline first", Args: takes("NAME")}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			if dry {
				if err := client.Clusters.CheckName(args[0]); err != nil {
					return err
				}
				now, _, err := c.ClusterName()
				fmt.Fprintf(out, "would rename cluster %s to %s\n", now, printable.String(args[0]))
				return err
			}
			return noteLater(out, c.RenameCluster(args[0]))
		})
	}
	return cmd
}

func (a *app) shutdownCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "shutdown",
		Short: "Take all groups offline and stop the cluster service on all nodes",
		Args:  noArgs,
	}
	dryRun(cmd)
	yesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var name string
		var running []string
		err := a.run(cmd.Context(), func(c *client.Client) (err error) {
			if name, _, err = c.ClusterName(); err == nil {
				running = runningNodes(c)
			}
			return err
		})
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Shut down cluster %s and stop all its groups?", name)
		proceed, err := a.preview(cmd, question, described("would shut down cluster "+name, (*client.Client).Shutdown), nil)
		if !proceed {
			return err
		}
		down := ops.Repeatable(win32.ErrShutdownCluster, func(c *client.Client, _ *client.Object, _ []string) error { return c.Shutdown() })
		access, err := a.serviceAccess(cmd)
		if err != nil {
			return err
		}
		awaitStops := lifecycle.WatchShutdown(cmd.Context(), *access, running)
		// The cluster's address goes offline before the response arrives, so the client must know
		// the nodes.
		if err = a.connected(cmd.Context(), true, func(c *client.Client) error { return down(c, nil, nil) }); err == nil {
			awaitStops()
		}
		return err
	}
	return cmd
}

// runningNodes returns the names of the nodes that are not down.
func runningNodes(c *client.Client) (names []string) {
	rows, _ := ops.Rows(c, client.Nodes) // an error must not prevent a shutdown
	for _, row := range rows {
		if name, state := row[0], row[1]; state != "Down" {
			names = append(names, name)
		}
	}
	return names
}

// depCommand shows and changes the dependencies of resources.
func (a *app) depCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dep",
		Short: "Show and change what resources depend on",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	show := &cobra.Command{Use: "show RESOURCE", Short: "Show what a resource depends on", Args: takes("RESOURCE"), ValidArgsFunction: a.complete(client.Resources)}
	cmd.AddCommand(
		a.shows(show, func(c *client.Client, args []string) (view, error) {
			var e string
			err := c.With(client.Resources, args[0], func(o *client.Object) (err error) {
				e, err = o.Dependencies()
				return err
			})
			return &document{map[string]string{"resource": args[0], "dependsOn": e}, e, func(s *screen, _ bool) {
				fmt.Fprintln(s, cmp.Or(printable.String(e), "It depends on nothing."))
			}}, err
		}),
		a.depChange("set", "EXPRESSION", "Set a resource's dependency expression, such as '[A] and ([B] or [C])'", func(_ *client.Client, o *client.Object, args []string) error {
			return o.SetDependencies(args[0])
		}),
		a.depChange("add", "ON", "Add a dependency", ops.WithOther(win32.ErrDependencyAlreadyExists, client.Resources, (*client.Object).AddDependency)),
		a.depChange("rm", "ON", "Remove a dependency", ops.WithOther(win32.ErrDependencyNotFound, client.Resources, (*client.Object).RemoveDependency)),
	)
	return cmd
}

func (a *app) depChange(use, arg, short string, do ops.Action) *cobra.Command {
	cmd := &cobra.Command{
		Use: use + " RESOURCE " + arg, Short: short, Args: takes("RESOURCE", arg), ValidArgsFunction: a.complete(client.Resources, client.Resources),
	}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			return c.With(client.Resources, args[0], func(o *client.Object) error {
				if !dry {
					return do(c, o, args[1:])
				}
				if arg != "EXPRESSION" {
					if err := c.With(client.Resources, args[1], mustExist); err != nil {
						return err
					}
				}
				now, err := o.Dependencies()
				if err == nil {
					fmt.Fprintln(out, printable.String(fmt.Sprintf("would %s %s: %q depends on %q now", use, args[1], args[0], now)))
				}
				return err
			})
		})
	}
	return cmd
}
