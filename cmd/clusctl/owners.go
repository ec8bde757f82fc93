package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// ownersCommand shows and sets the possible or preferred owners of an object.
func (a *app) ownersCommand(class *client.Class) *cobra.Command {
	use, short := "owners NAME", "Show the nodes that can run resources of the type"
	switch class {
	case client.Groups:
		use, short = "owners NAME [NODE...]", "Show or set a group's preferred owners, in order of preference; - clears them"
	case client.Resources:
		use, short = "owners NAME [NODE...]", "Show or set a resource's possible owners"
	}
	cmd := &cobra.Command{Use: use, Short: short, ValidArgsFunction: a.complete(class, client.Nodes, client.Nodes, client.Nodes)}
	a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		t := &table{columns: []column{{"NODE", "node", false}}, empty: "No node may run it."}
		if class == client.Groups {
			t.empty = "No node is preferred."
		}
		names, err := ops.Owners(c, class, args[0])
		for _, n := range names {
			t.add(n)
		}
		return t, err
	})
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || len(args) > 1 && class == client.Types {
			return takes("NAME")(cmd, args)
		}
		return nil
	}
	if class == client.Types {
		return cmd
	}
	dryRun(cmd)
	show := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			return show(cmd, args)
		}
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			if dry {
				return wouldOwn(c, out, class, args[0], args[1:])
			}
			return setOwners(c, class, args[0], args[1:])
		})
	}
	return cmd
}

// mustExist does nothing. Passing it to Client.With checks that an object exists.
func mustExist(*client.Object) error { return nil }

// wouldOwn checks that the object and the nodes exist, and prints what setOwners would do.
func wouldOwn(c *client.Client, out io.Writer, class *client.Class, name string, nodes []string) error {
	err := c.With(class, name, mustExist)
	for _, n := range nodes {
		if err == nil && (n != "-" || class == client.Resources) {
			err = c.With(client.Nodes, n, mustExist)
		}
	}
	if err == nil {
		kind := map[*client.Class]string{client.Groups: "preferred", client.Resources: "possible"}[class]
		list := strings.Join(nodes, ", ")
		if list == "-" {
			list = "none"
		}
		fmt.Fprintln(out, printable.String(fmt.Sprintf("would set the %s owners of %s %q: %s", kind, class.Noun, name, list)))
	}
	return err
}

func setOwners(c *client.Client, class *client.Class, name string, nodes []string) error {
	if class == client.Groups {
		if len(nodes) == 1 && nodes[0] == "-" {
			nodes = nil
		}
		return c.With(class, name, func(o *client.Object) error { return o.SetPreferredOwners(nodes) })
	}
	return ops.SetPossibleOwners(c, name, nodes)
}
